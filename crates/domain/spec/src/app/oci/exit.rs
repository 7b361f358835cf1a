//! Reads a program's exit code from the log of LXC. Incus reports it nowhere else.

use core::fmt;

use super::raw_lxc::LOG_LEVEL;
use crate::hook::{Event, Hook, Script};

/// The name of a link to `lxc.log`, which preserves the log. Incus deletes each `*.log` that is unchanged for 48 hours,
/// even while LXC has it open.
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

/// The exit code of a program that SIGKILL has ended.
const KILLED: u8 = 137;
const EXEC_FAILED: &str = " - Failed to exec ";

/// The exit code of a program. As in a shell, a signal gives 128 plus its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ExitCode {
    pub code: u8,
    /// Whether the program was killed for lack of memory. Known only for a workload whose log mode is `kept`.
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
        // LXC logs no code for a success.
        let has_succeeded = has_started(log)
            && has_stopped(log)
            && !messages(log).any(|line| LOST_TRACK.iter().any(|phrase| line.contains(phrase)));
        Self::of_failure(log).or(has_succeeded.then_some(Self::from(0)))
    }

    /// Returns the exit code if `log` records a failure. That code is never 0.
    pub fn of_failure(log: &str) -> Option<Self> {
        let number_after = |phrase: &str| -> Option<u8> {
            let line = messages(log).rfind(|line| line.contains(phrase))?;
            line.rsplit_once('(')?.1.strip_suffix(')')?.parse().ok()
        };
        let code = number_after("> ended on error")
            .or_else(|| number_after("> ended on signal")?.checked_add(128))?;
        let mut kills = log
            .lines()
            .filter_map(|line| line.strip_prefix("oom_kill "));
        Some(Self {
            code,
            is_out_of_memory: code == KILLED && kills.any(|count| count != "0"),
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

/// Returns the lines of `raw.lxc` that make LXC log the exit code, and that keep this log.
pub fn logging() -> String {
    let hook = |event| {
        Hook::new(event)
            .set("link", LINKED_LOG)
            .run(Script::ENTER_LOG_FOLDER)
    };
    format!(
        "{LOG_LEVEL} = info\n{}\n{}",
        hook(Event::StartHost).run(Script::LINK_LXC_LOG),
        hook(Event::Stop)
            .set("sign", RUNS_HOOK)
            .run(Script::RESTORE_LXC_LOG)
    )
}

/// Whether Incus has replaced an old `lxc.log` with a new file, which records no start.
/// The caller then reads [`LINKED_LOG`].
pub fn has_expired(log: &str) -> bool {
    !log.contains(RUNS_HOOK)
}

/// Whether LXC has given up before the program has started.
pub fn has_failed_to_start(log: &str) -> bool {
    has_stopped(log) && !has_started(log)
}

/// Whether the log says that the program has started. LXC logs the first phrase if the program is PID 1, and the second
/// if it runs under LXC's init.
fn has_started(log: &str) -> bool {
    log.lines().any(|line| {
        level(line) == "NOTICE"
            && (line.contains(" - Started \"") || line.contains("' started with pid '"))
    })
}

/// Whether the stop hook of Incus has run. LXC also runs it after a failed start.
fn has_stopped(log: &str) -> bool {
    log.contains(" stopns\"")
}

/// Returns the lines that don't quote a hook.
fn messages(log: &str) -> impl DoubleEndedIterator<Item = &str> {
    log.lines().filter(|line| !line.contains(RUNS_HOOK))
}

/// Returns the log level of a line. A line begins with `lxc`, then usually the container's name, then the time and the
/// level.
fn level(line: &str) -> &str {
    let mut words = line.split_whitespace().skip(2).take(2);
    words
        .find(|word| word.bytes().all(|byte| byte.is_ascii_uppercase()))
        .unwrap_or_default()
}

/// Says why LXC could not execute the program, if that is why a start has failed.
pub fn exec_error(log: &str) -> Option<String> {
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
    let mut lines = Vec::from_iter(
        log.lines()
            .filter(|line| !matches!(level(line), "INFO" | "NOTICE")),
    );
    // The log of a virtual machine has no levels.
    if lines.iter().any(|line| level(line) == "ERROR") {
        lines.retain(|line| level(line) == "ERROR");
    }
    lines.join("\n")
}
