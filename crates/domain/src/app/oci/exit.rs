//! Reads a program's exit code from the log of LXC. Incus reports it nowhere else.

use core::fmt;

use super::raw_lxc::{self, ENTER_LOG_FOLDER, LOG_LEVEL};

/// A second name of `lxc.log`. Incus deletes each `*.log` that is unchanged for 48 hours, even while LXC has it open.
pub const LINKED_LOG: &str = "snapshot_homelab.lxc";

/// LXC logs the whole text of each hook after these words.
const RUNS_HOOK: &str = "Executing script";

/// LXC logs one of these if it doesn't learn how the program has ended.
const LOST_TRACK: [&str; 5] = [
    "Failed to spawn container",
    "LXC mainloop exited with error",
    "Child process is not killed",
    "Failed to retrieve status",
    "Invalid exit status",
];

/// The code after SIGKILL.
const KILLED: u8 = 137;
const EXEC_FAILED: &str = " - Failed to exec ";

/// The exit code of a program. As in a shell, a signal gives 128 plus its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ExitCode {
    pub code: u8,
    /// Known only for a workload with a kept log.
    pub is_out_of_memory: bool,
}

impl From<u8> for ExitCode {
    fn from(code: u8) -> Self {
        Self {
            code,
            is_out_of_memory: false,
        }
    }
}

impl ExitCode {
    /// Returns `None` if the program has not started, or if the log lacks its end, as after a power cut.
    pub fn from_log(log: &str) -> Option<Self> {
        let number_after = |phrase: &str| -> Option<u8> {
            let line = log.lines().rfind(|line| line.contains(phrase))?;
            line.rsplit_once('(')?.1.strip_suffix(')')?.parse().ok()
        };
        // LXC logs no code for a success. It only runs the stop hook of Incus.
        let has_ended = log.contains(" stopns\"")
            && !log.contains("Failed to spawn container")
            && !crate::app::share::failure::has_failed(log);
        number_after("> ended on error")
            .or_else(|| number_after("> ended on signal")?.checked_add(128))
            .or(has_ended.then_some(0))
            .map(|code| Self {
                code,
                is_out_of_memory: code == KILLED
                    && log.lines().any(|line| {
                        line.strip_prefix("oom_kill ")
                            .is_some_and(|count| count != "0")
                    }),
            })
    }
}

impl fmt::Display for ExitCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = if self.is_out_of_memory {
            " (killed for lack of memory)"
        } else {
            ""
        };
        write!(formatter, "exit code {}{cause}", self.code)
    }
}

/// Says why LXC could not execute the program, if that is why a start has failed.
pub(crate) fn exec_error(log: &str) -> Option<String> {
    let (before, program) = log.lines().find_map(|line| line.split_once(EXEC_FAILED))?;
    let (_, cause) = before.rsplit_once(" - ")?;
    let hint = if program.trim().contains(' ') {
        "write each word as its own string"
    } else {
        "a script in `files` needs `mode = \"0755\"`"
    };
    Some(format!(
        "its program {program} can't be executed: {cause}. Check `entrypoint` and `command`; {hint}"
    ))
}

/// Returns the lines that explain a failed start.
pub fn start_errors(log: &str) -> String {
    if let Some(cause) = log.lines().find(|line| line.contains(EXEC_FAILED)) {
        return cause.to_owned();
    }
    let is_info = |line: &str| matches!(line.split_whitespace().nth(3), Some("INFO" | "NOTICE"));
    Vec::from_iter(log.lines().filter(|line| !is_info(line))).join("\n")
}
