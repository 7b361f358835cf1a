//! Runs git and OpenTofu without a terminal, and words their failures.

use std::ffi::OsStr;
use std::process::{Output, Stdio};
use std::time::Duration;

use domain_spec::value::duration;
use tokio::process::Command;
use tokio::time::timeout;

/// The result of a step. The error is a reason, such as one for `homelabctl status`.
pub(super) type Outcome<T = ()> = Result<T, String>;

/// Returns a command that reads no input, and doesn't inherit the URL with its password.
pub(super) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command
        .env_remove(super::sync::URL_VARIABLE)
        .env("GIT_TERMINAL_PROMPT", "0")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Runs a command, which messages call `name`. Kills it after `limit`. Any exit code is a result.
pub(super) async fn run(name: &str, command: &mut Command, limit: Duration) -> Outcome<Output> {
    match timeout(limit, command.output()).await {
        Ok(output) => output.map_err(|error| format!("`{name}` can't start: {error}")),
        Err(_) => Err(format!(
            "`{name}` has not ended within {}",
            duration::format(limit)
        )),
    }
}

/// Words a failure so that the status page and notifications leave out `printed`.
pub(super) fn failure(name: &str, output: &Output, printed: &str) -> String {
    let code = output
        .status
        .code()
        .map_or("a signal".to_owned(), |code| code.to_string());
    match printed.trim() {
        "" => format!("`{name}` has ended with {code}"),
        printed => format!("`{name}` has ended with {code}: {printed}"),
    }
}
