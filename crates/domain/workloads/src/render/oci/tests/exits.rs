//! Tests what the log of LXC says about a run, and the hooks that keep it.

use domain_fleet::job::exec::Progress;
use domain_fleet::job::record::Outcome;
use domain_spec::app::oci::exit::{ExitCode, start_errors};
use domain_spec::logs::LogId;

use super::*;

const STARTS: [&str; 2] = [
    r#"lxc a 1 NOTICE   start - start.c:post_start:1 - Started "/bin/sh" with pid "7""#,
    "lxc a 1 NOTICE   execute - execute.c:execute_post_start:1 - '/bin/sh' started with pid '7'",
];
const STOP: &str = r#"lxc a 2 INFO utils - Executing script "incusd callhook /x 'default' 'a' stopns" for container "a""#;

#[test]
fn the_log_of_lxc_gives_the_exit_code() {
    for start in STARTS {
        for (line, expected) in [
            ("INFO error - Child <7> ended on error (78)", Some(78)),
            (
                "INFO error - Child <7> ended on signal Killed(9)",
                Some(137),
            ),
            ("ERROR commands - Failed to receive response", Some(0)),
            ("ERROR start - Failed to spawn container \"a\"", None),
            ("ERROR start - LXC mainloop exited with error: -1", None),
        ] {
            let log = format!("{start}\nlxc a 1 {line}\n{STOP}");
            assert_eq!(
                ExitCode::from_log(&log),
                expected.map(ExitCode::from),
                "{log}"
            );
        }
        assert_eq!(ExitCode::from_log(start), None);
    }
    assert_eq!(ExitCode::from_log(""), None);
}

#[test]
fn a_program_that_never_started_has_not_succeeded() {
    for cause in [
        "Failed to run lxc.hook.pre-start for container \"a\"",
        "Failed to create monitor cgroup",
        "Failed to spawn container \"a\"",
    ] {
        let error = format!("lxc a 1 ERROR start - {cause}");
        let log = format!("{error}\n{STOP}\noom_kill 0");
        assert_eq!(ExitCode::from_log(&log), None, "{cause}");
        assert_eq!(start_errors(&log), error);
        let reason = format!("LXC has failed to start its container\n{error}");
        assert_eq!(
            Progress::from_log(&log),
            Progress::NotStarted(reason.clone())
        );
        assert_eq!(
            Outcome::of_failed_start("exit status 1", &log),
            Some(Outcome::NotStarted(reason))
        );
    }
}

#[test]
fn no_hook_uses_the_path_of_the_app() {
    let context = RenderContext {
        log_id: Some(LogId::new("db", "owner")),
        ..RenderContext::default()
    };
    let spec = app("x", ProcessModel::Docker).with_share();
    let config = render(&spec, &Place::FIRST, 0, &[], None, &context).config;
    let hooks = Vec::from_iter(
        config["raw.lxc"]
            .lines()
            .filter(|line| line.starts_with("lxc.hook")),
    );
    assert_eq!(hooks.len(), 7);
    for hook in hooks {
        assert!(
            hook.contains("-c 'export PATH=/") && !hook.contains("$PATH"),
            "{hook}"
        );
    }
}
