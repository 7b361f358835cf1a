//! Tests which workloads get the launcher, and which arguments it gets.

use domain_fleet::store::AppRecord;
use domain_fleet::store::entry::{Entry, Executor};
use domain_spec::app::Process;

use super::*;
use crate::{compatibility, process_model};

fn launched(command: &str) -> AppSpec {
    let mut spec = app(command, ProcessModel::Docker);
    spec.image.has_launcher = true;
    spec
}

fn container(spec: &AppSpec, target: Target) -> Container {
    let mut keys = rendered(spec, target);
    keys.extend(config([("oci.entrypoint", "x"), ("oci.uid", "7")]));
    Container::of(&keys, "").expect("a container")
}

/// Returns the words of the command, without the quotes of LXC.
fn command(spec: &AppSpec, key: &str) -> String {
    let keys = rendered(spec, Target::default());
    let value = raw_lxc::get(&keys["raw.lxc"], key).expect("a command");
    value.replace(['"', '\''], "")
}

#[test]
fn the_launcher_removes_only_the_variables_that_nobody_has_asked_for() {
    let mut spec = launched("run it");
    assert_eq!(
        command(&spec, raw_lxc::INIT_COMMAND),
        "/.homelab-launcher --unset=TERM --unset=container --unset=CREDENTIALS_DIRECTORY -- run it"
    );
    spec.workload.process.tty = true;
    spec.workload.config = config([("systemd.credential.key", "value")]);
    spec.workload.environment = config([("container", "")]);
    assert_eq!(
        command(&spec, raw_lxc::INIT_COMMAND),
        "/.homelab-launcher --tty -- run it"
    );
}

#[test]
fn each_variable_of_the_image_is_at_least_empty() {
    let mut spec = launched("run");
    let names = ["S3_PREFIX", "TERM", "two\nlines"].map(str::to_owned);
    spec.image.config.as_mut().expect("a config").variables = Some(names.into());
    let line = command(&spec, raw_lxc::INIT_COMMAND);
    assert!(line.ends_with("DIRECTORY --default=S3_PREFIX --default=TERM -- run"));
    assert!(!line.contains("--unset=TERM"), "{line}");
}

#[test]
fn the_launcher_also_runs_under_an_init() {
    let mut spec = launched("run");
    spec.workload.process.init = Some(true);
    assert!(command(&spec, raw_lxc::EXECUTE_COMMAND).starts_with("/.homelab-launcher "));
    let seen = container(&spec, Target::default());
    assert_eq!((seen.init, seen.has_launcher), (Init::Lxc, true));
}

#[test]
fn a_declared_check_runs_as_the_user_once_the_workload_has_the_launcher() {
    let restricted = Target {
        forbids_low_level: true,
        ..Target::default()
    };
    for (spec, target, expected) in [
        (launched("run"), Target::default(), Some(7)),
        (app("run", ProcessModel::Docker), Target::default(), None),
        (launched("run"), restricted, None),
        (launched("/sbin/init"), Target::default(), None),
    ] {
        let options = spec.exec_options(Some(&container(&spec, target)));
        assert_eq!(
            options.run_as.command(Vec::new()).1.0,
            expected.unwrap_or(0)
        );
    }
}

#[test]
fn a_new_app_gets_the_launcher_if_each_member_can_run_it() {
    let choose = |model, architectures| {
        let (spec, launchers) = (app("run", model), [("x86_64", true), ("aarch64", false)]);
        process_model::has_launcher(
            &spec,
            &AppRecord::default(),
            &words(architectures),
            &launchers,
        )
    };
    assert_eq!(choose(ProcessModel::Docker, "x86_64 x86_64"), Ok(true));
    assert_eq!(choose(ProcessModel::Docker, "x86_64 riscv64"), Ok(false));
    assert_eq!(choose(ProcessModel::Incus, "aarch64"), Ok(false));
    let issue = choose(ProcessModel::Docker, "x86_64 aarch64").expect_err("a refusal");
    assert!(
        issue
            .to_string()
            .contains("rustup target add aarch64-unknown-linux-musl")
    );
}

#[test]
fn new_settings_of_the_process_wait_for_agents_that_read_them() {
    let edits: [fn(&mut Process); 3] = [
        |process| process.tty = true,
        |process| process.groups = words("video"),
        |process| process.extra_hosts = config([("nas", "192.0.2.1")]),
    ];
    for edit in edits {
        let mut spec = launched("run");
        assert_eq!(compatibility::needed_by(&spec), "0.4.0");
        edit(&mut spec.workload.process);
        assert_eq!(compatibility::needed_by(&spec), "0.5.0");
    }
}

#[test]
fn an_existing_app_gets_the_launcher_only_with_its_next_generation() {
    let mut spec = app("run", ProcessModel::Docker);
    let entry = Entry {
        revision: 1,
        spec: Some(spec.clone()),
        unread: None,
        resume_info: None,
        owner: "me".to_owned(),
        created: None,
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: None,
    };
    let before = AppRecord {
        entry: Some(entry),
        ..AppRecord::default()
    };
    let choose = |spec: &AppSpec| {
        process_model::has_launcher(spec, &before, &words("x86_64"), &[("x86_64", true)])
    };
    assert_eq!(choose(&spec), Ok(false));
    spec.workload.environment = config([("MODE", "new")]);
    assert_eq!(choose(&spec), Ok(true));
}

#[test]
fn a_check_gets_the_supplementary_groups_through_the_launcher() {
    let spec = launched("run");
    let mut keys = rendered(&spec, Target::default());
    let lines = format!("{}\nlxc.environment = HOMELAB_IDS=7,7,44", keys["raw.lxc"]);
    keys.extend(config([
        ("raw.lxc", &lines),
        ("oci.entrypoint", "run"),
        ("oci.uid", "7"),
        ("environment.HOME", "/"),
    ]));
    let options = spec.exec_options(Container::of(&keys, "").as_ref());
    let expected = words("/.homelab-launcher --tty --ids=7,7,44 --unset=USER -- id");
    assert_eq!(options.run_as.command(words("id")), (expected, (0, 0)));
}
