//! Runs the launcher without a container. The scenario of the contract tests the change of the user, which needs root.

use std::process::{Command, Output};

/// Runs the launcher as Incus would: with SIGPIPE ignored, and with an input that isn't empty.
fn launch(arguments: &str) -> Output {
    let script = format!("trap '' PIPE; echo typed | TERM=xterm FULL=yes \"$0\" {arguments}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_homelab-launcher")]);
    shell.output().expect("a shell")
}

fn printed(arguments: &str) -> String {
    String::from_utf8(launch(arguments).stdout).expect("text")
}

#[test]
fn a_broken_pipe_ends_the_program() {
    assert_eq!(launch("-- sh -c 'kill -PIPE $$'").status.code(), Some(141));
}

#[test]
fn the_input_is_empty_unless_the_app_wants_a_terminal() {
    assert_eq!(printed("-- cat"), "");
    assert_eq!(printed("--tty -- cat"), "typed\n");
}

#[test]
fn a_default_sets_only_a_missing_variable() {
    let show = "-- sh -c 'echo ${TERM-unset}/${FULL-unset}/${EMPTY-unset}'";
    assert_eq!(printed(show), "xterm/yes/unset\n");
    let options = "--unset=TERM --default=FULL --default=EMPTY";
    assert_eq!(printed(&format!("{options} {show}")), "unset/yes/\n");
}

#[test]
fn the_arguments_of_the_program_stay_as_they_are() {
    assert_eq!(
        printed("-- printf '<%s>' -- --tty '' 'a b'"),
        "<--><--tty><><a b>"
    );
}

#[test]
fn a_program_that_cannot_start_is_named_with_the_code_of_docker() {
    for (program, code, hint) in [
        ("ngnix", 127, "#! line"),
        ("nginx -g", 127, "its own string"),
        ("./Cargo.toml", 126, "0755"),
    ] {
        let output = launch(&format!("-- '{program}'"));
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{message}");
        assert!(message.contains(program) && message.contains(hint));
    }
}

#[test]
fn the_program_never_starts_if_the_user_cannot_be_set() {
    let output = Command::new(env!("CARGO_BIN_EXE_homelab-launcher"))
        .args(["--", "echo", "started"])
        .env("HOMELAB_IDS", "7,www")
        .output()
        .expect("the launcher");
    assert_eq!(
        (output.status.code(), &output.stdout[..]),
        (Some(126), &[][..])
    );
}
