//! Helpers for running tools, polling a condition, and killing processes by pid.

use std::collections::BTreeMap;
use std::fs;
use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use rustix::process::{Pid, Signal};
use rustix::thread::LinkNameSpaceType;

/// The shortest and the longest pause between two polls. Between these limits, the pause lasts four times as long as
/// the previous poll took, so that polling doesn't overload a busy server.
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_millis(200);

/// The path of this program. It stays valid when a rebuild replaces the file.
pub const THIS_PROGRAM: &str = "/proc/self/exe";

/// A prerequisite that this machine lacks. The runner prints it and exits with code 2.
#[derive(Debug, thiserror::Error)]
#[error("missing prerequisite: {0}")]
pub struct Missing(pub String);

/// Runs a command and returns its stdout. If it fails, the error includes its output.
pub fn run(command: &mut Command) -> Result<String> {
    let output = command.output();
    succeeded(command, output)
}

/// Like [`run`], with `input` on stdin. The error never includes the input, which may be a private key.
pub fn run_with_input(command: &mut Command, input: &str) -> Result<String> {
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let output = piped.stderr(Stdio::piped()).spawn().and_then(|mut child| {
        // Ignore a broken pipe. A tool that stops reading explains why in its own output.
        let _ = child
            .stdin
            .take()
            .map(|mut to| to.write_all(input.as_bytes()));
        child.wait_with_output()
    });
    succeeded(command, output)
}

fn succeeded(command: &Command, output: std::io::Result<Output>) -> Result<String> {
    let output = output.with_context(|| format!("running {}", command_line(command)))?;
    if !output.status.success() {
        bail!(
            "{} failed ({}): {}",
            command_line(command),
            output.status,
            combined_output(&output)
        );
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Starts a background process that writes its stdout and stderr to `log`. The process gets its own process group, so
/// that the terminal's Ctrl-C doesn't reach it.
pub fn spawn_logged(command: &mut Command, log: File) -> std::io::Result<Child> {
    command.stdin(Stdio::null()).stdout(log.try_clone()?);
    command.stderr(log).process_group(0).spawn()
}

/// Runs `work` on a temporary thread in another network namespace. `network` is a file in `/run/netns`, or
/// `/proc/<pid>/ns/net`.
pub fn in_network<T: Send>(network: &Path, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    let entered = || {
        let file = File::open(network).context("opening a network namespace")?;
        rustix::thread::move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))
            .context("entering a network namespace")?;
        work()
    };
    let worked = thread::scope(|scope| scope.spawn(entered).join());
    worked.map_err(|_| anyhow!("the thread in {} panicked", network.display()))?
}

/// Whether the cause of an error is a refused TCP connection.
pub fn is_refused(error: &anyhow::Error) -> bool {
    error
        .chain()
        .filter_map(|cause| cause.downcast_ref::<std::io::Error>())
        .any(|cause| cause.kind() == std::io::ErrorKind::ConnectionRefused)
}

pub fn tool(program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments);
    command
}

fn command_line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns stdout followed by stderr, trimmed.
pub fn combined_output(output: &Output) -> String {
    let text = [&output.stdout[..], &output.stderr[..]].concat();
    String::from_utf8_lossy(&text).trim().to_owned()
}

/// Polls until `holds` returns true, for at most `most`. An error from `holds` ends the wait.
pub fn wait_until(
    what: &str,
    most: Duration,
    mut holds: impl FnMut() -> Result<bool>,
) -> Result<()> {
    let give_up_at = Instant::now() + most;
    loop {
        let looked = Instant::now();
        if holds().with_context(|| format!("waiting until {what}"))? {
            return Ok(());
        }
        if Instant::now() >= give_up_at {
            bail!("timed out after {most:?} waiting until {what}");
        }
        thread::sleep((looked.elapsed() * 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}

/// Returns the fields of `/proc/PID/stat` from the third on, or `None` if the process doesn't exist.
fn stat(pid: u32) -> Option<Vec<String>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The command name is in parentheses, and may itself contain spaces and parentheses.
    let fields = stat.rsplit_once(')')?.1.split_whitespace();
    Some(fields.map(str::to_owned).collect())
}

/// Returns the state letter and the parent of a process, or `None` if it doesn't exist.
fn status(pid: u32) -> Option<(char, u32)> {
    let stat = stat(pid)?;
    Some((stat.first()?.chars().next()?, stat.get(1)?.parse().ok()?))
}

/// Returns the processor time of a process and of the children that it has waited for, in hundredths of a second.
fn ticks(pid: u32) -> u64 {
    let times = stat(pid).into_iter().flatten().skip(11).take(4);
    times.filter_map(|ticks| ticks.parse::<u64>().ok()).sum()
}

/// The [`ticks`] of the killed processes that were no children of this process.
static KILLED_TICKS: AtomicU64 = AtomicU64::new(0);

/// Returns the processor time of this process, of its ended children, and of the processes that it has killed. A workload
/// that Incus has stopped is none of these.
pub fn processor_time() -> Duration {
    Duration::from_millis(10 * (ticks(std::process::id()) + KILLED_TICKS.load(Ordering::Relaxed)))
}

/// Whether a process exists and is not a zombie.
pub fn is_alive(pid: u32) -> bool {
    status(pid).is_some_and(|(state, _)| state != 'Z' && state != 'X')
}

pub fn parent(pid: u32) -> Option<u32> {
    status(pid).map(|(_, parent)| parent)
}

/// Returns the start time of a process in clock ticks since boot. Together with the pid, it identifies the process.
pub fn started_at(pid: u32) -> Option<u64> {
    stat(pid)?.get(19)?.parse().ok()
}

pub fn all() -> Vec<u32> {
    let Ok(entries) = fs::read_dir("/proc") else {
        return Vec::new();
    };
    entries
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .collect()
}

/// Returns these processes and all their descendants.
pub fn with_descendants(roots: &[u32]) -> Vec<u32> {
    let mut children: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for pid in all() {
        if let Some((_, parent)) = status(pid) {
            children.entry(parent).or_default().push(pid);
        }
    }
    let mut found: Vec<u32> = Vec::new();
    let mut next = roots.to_vec();
    while let Some(pid) = next.pop() {
        if !found.contains(&pid) {
            found.push(pid);
            next.extend(children.get(&pid).into_iter().flatten());
        }
    }
    found
}

/// Sends a signal. Ignores a process that no longer exists.
pub fn signal(pid: u32, signal: Signal) {
    // Never signal init or this process, even if a stale record names them.
    if pid <= 1 || pid == std::process::id() {
        return;
    }
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = rustix::process::kill_process(pid, signal);
    }
}

/// Kills processes with SIGKILL and waits until they have exited.
pub fn kill_and_wait(pids: &[u32]) -> Result<()> {
    let others = pids
        .iter()
        .filter(|pid| parent(**pid) != Some(std::process::id()));
    KILLED_TICKS.fetch_add(others.map(|pid| ticks(*pid)).sum(), Ordering::Relaxed);
    for pid in pids {
        signal(*pid, Signal::KILL);
    }
    wait_until(
        "the killed processes are gone",
        Duration::from_secs(20),
        || Ok(!pids.iter().any(|pid| is_alive(*pid))),
    )
}

/// Reads the number after `label` in a file.
pub fn read_number(path: &str, label: &str) -> Result<u64> {
    let text = std::fs::read_to_string(path)?;
    let number = text
        .lines()
        .find_map(|line| line.strip_prefix(label)?.split_whitespace().next());
    Ok(number
        .with_context(|| format!("{path} has no {label}"))?
        .parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descendants_are_found_and_only_they_are_ended() {
        let mut parent = tool("sh", &["-c", "sleep 1000 & sleep 1000"])
            .spawn()
            .expect("a shell");
        let mut other = tool("sleep", &["1000"]).spawn().expect("a bystander");
        wait_until("both sleeps run", Duration::from_secs(5), || {
            Ok(with_descendants(&[parent.id()]).len() == 3)
        })
        .expect("a tree of three");
        let tree = with_descendants(&[parent.id()]);
        kill_and_wait(&tree).expect("ended");
        assert!(is_alive(other.id()));
        parent.wait().expect("collected");
        other.kill().and_then(|()| other.wait()).expect("ended");
        assert!(tree.iter().all(|pid| !is_alive(*pid)));
    }

    #[test]
    fn a_timeout_names_the_condition() {
        let error = wait_until("pigs fly", Duration::ZERO, || Ok(false)).expect_err("a timeout");
        assert!(error.to_string().contains("pigs fly"), "{error}");
    }
}
