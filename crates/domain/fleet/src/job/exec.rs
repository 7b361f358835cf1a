//! Builds the commands that run a job inside an app's workload, and that stop it. The user's command is passed as
//! arguments, and never becomes part of a script.
//!
//! Incus forgets an exit code seconds after the command has ended, but keeps its output. So a wrapper shell writes the
//! run's id and the exit code to stderr, where any process can read them later.

use domain_spec::app::oci::exit::ExitCode;
use domain_spec::job::Exec;

use super::record::Run;

pub const SHELL: &str = "/bin/sh";

/// The variable that marks all processes of a run. Its value is the run's id.
pub const MARK: &str = "HOMELAB_RUN";

/// The trap lets the shell outlive the signal that stops the command.
const WRAPPER: &str = r#"trap : TERM; echo "$1" >&2; shift; "$@" 2>&1; echo "exit $?" >&2"#;

const SIGNAL: &str = r#"cd /proc && for file in $(grep -ls "$0" [0-9]*/environ); do kill -s "$1" "${file%/*}"; done"#;

/// How far a run has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Progress {
    #[default]
    Unknown,
    /// LXC has failed to start the container, for this reason.
    NotStarted(String),
    Begun,
    Exited(ExitCode),
}

impl Progress {
    /// Parses the stderr of a command in the workload of `run`. The output of any other command yields `Unknown`.
    pub fn from_stderr(stderr: &str, run: &Run) -> Self {
        let mut lines = stderr.lines();
        if lines.next() != Some(&run.id) {
            return Self::Unknown;
        }
        let code = lines.find_map(|line| line.strip_prefix("exit ")?.parse::<u8>().ok());
        code.map_or(Self::Begun, |code| Self::Exited(code.into()))
    }
}

pub fn command(exec: &Exec, run: &Run) -> Vec<String> {
    let wrapper = [SHELL, "-c", WRAPPER, "sh", &run.id].map(str::to_owned);
    [&wrapper[..], &exec.command].concat()
}

/// Returns the command that sends a signal, such as `TERM`, to all processes of a run.
pub fn signal(run: &Run, name: &str) -> Vec<String> {
    let mark = format!("{MARK}={}", run.id);
    [SHELL, "-c", SIGNAL, &mark, name].map(str::to_owned).into()
}
