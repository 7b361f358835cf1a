//! Validates `health.check`, which must set exactly one kind of [`Check`].

use core::time::Duration;

use super::health::{attribute_path, read_duration};
use super::workload::read_list;
use super::{DeclaredCheck, DeclaredExec, DeclaredHeartbeatFile, DeclaredHttp, DeclaredTcp};
use crate::app::{CHECK_TIMEOUT, Check};
use crate::value::given::Given;
use crate::value::issue::Issue;

/// The punctuation that a URL's path and query may contain without percent-encoding.
const URL_PUNCTUATION: &str = "/?-._~!$&'()*+,;=:@%";

pub(super) fn read(given: &Given<DeclaredCheck>, issues: &mut Vec<Issue>) -> Option<Check> {
    let check = match given {
        Given::Absent => return Some(Check::Running {}),
        Given::Unknown => return None,
        Given::Known(check) => check,
    };
    let ways = [
        ("running", state(&check.running)),
        ("image", state(&check.image)),
        ("exec", state(&check.exec)),
        ("http", state(&check.http)),
        ("tcp", state(&check.tcp)),
        ("heartbeat_file", state(&check.heartbeat_file)),
    ];
    let set: Vec<&str> = ways
        .iter()
        .filter(|(_, state)| state.known().is_some())
        .map(|(name, _)| *name)
        .collect();
    // Don't report a missing check while an attribute such as `http` is unknown, because it may turn out to be set.
    let is_unclear = ways.iter().any(|(_, state)| state.is_unknown());
    if set.len() > 1 || (set.is_empty() && !is_unclear) {
        issues.push(not_exactly_one(&set));
        return None;
    }
    let check = read_one(check, issues);
    check.filter(|_| !is_unclear)
}

fn state<T>(given: &Given<T>) -> Given<()> {
    match given {
        Given::Absent => Given::Absent,
        Given::Unknown => Given::Unknown,
        Given::Known(_) => Given::Known(()),
    }
}

fn not_exactly_one(set: &[&str]) -> Issue {
    let seen = match set {
        [] => "None is set".to_owned(),
        set => format!("`{}` are set", set.join("` and `")),
    };
    Issue::new(
        attribute_path(&["health", "check"]),
        "Choose exactly one health check",
        format!(
            "{seen}. Expected one of them: `running = {{}}` (the instance runs), `exec = {{ command = [\"…\"] }}` (a command \
             inside it ends with 0), `http = {{ port = 80 }}` (a web server answers), `tcp = {{ port = 22 }}` (a port accepts \
             connections), `image = {{}}` (the HEALTHCHECK of the image passes), or `heartbeat_file = {{ path = \"/…\" }}` (a file is updated regularly)."
        ),
    )
}

/// Reads the check that is set.
fn read_one(check: &DeclaredCheck, issues: &mut Vec<Issue>) -> Option<Check> {
    let DeclaredCheck {
        running,
        image,
        exec,
        http,
        tcp,
        heartbeat_file,
    } = check;
    if running.known().is_some() {
        return Some(Check::Running {});
    }
    if image.known().is_some() {
        return Some(Check::Image {});
    }
    if let Given::Known(exec) = exec {
        return read_exec(exec, issues);
    }
    if let Given::Known(http) = http {
        return read_http(http, issues);
    }
    if let Given::Known(DeclaredTcp { port }) = tcp {
        let port = read_port(port, &["health", "check", "tcp", "port"], issues)?;
        return Some(Check::Tcp { port });
    }
    let heartbeat_file = heartbeat_file.known()?;
    read_heartbeat_file(heartbeat_file, issues)
}

fn read_exec(exec: &DeclaredExec, issues: &mut Vec<Issue>) -> Option<Check> {
    let timeout = read_duration(
        &exec.timeout,
        CHECK_TIMEOUT,
        &["health", "check", "exec", "timeout"],
        issues,
    );
    let command = exec.command.known().and_then(|command| read_list(command));
    let is_empty = |command: &Vec<String>| command.first().is_none_or(String::is_empty);
    if command.as_ref().is_some_and(is_empty) {
        issues.push(Issue::new(
            attribute_path(&["health", "check", "exec", "command"]),
            "A health command is empty",
            "Expected a program and its arguments, such as [\"/bin/check\", \"--fast\"].",
        ));
    }
    if timeout.is_some_and(|timeout| timeout < Duration::from_secs(1)) {
        issues.push(Issue::new(
            attribute_path(&["health", "check", "exec", "timeout"]),
            "The timeout of the health command is too short",
            "Set `timeout` to at least 1s.",
        ));
    }
    Some(Check::Exec {
        command: command?,
        timeout: timeout?,
    })
}

fn read_http(http: &DeclaredHttp, issues: &mut Vec<Issue>) -> Option<Check> {
    let port = read_port(&http.port, &["health", "check", "http", "port"], issues);
    let root = || Given::Known("/".to_owned());
    let path = http.path.clone().or(root).known().cloned();
    let is_plain =
        |letter: char| letter.is_ascii_alphanumeric() || URL_PUNCTUATION.contains(letter);
    if let Some(path) = &path
        && !(path.starts_with('/') && path.chars().all(is_plain))
    {
        issues.push(Issue::new(
            attribute_path(&["health", "check", "http", "path"]),
            "The path of the HTTP check is not valid",
            format!(
                "The path is {path:?}. Expected a path that starts with a slash, such as \"/health?full=1\". Percent-encode \
                 special characters, and leave out any #."
            ),
        ));
    }
    Some(Check::Http {
        port: port?,
        path: path?,
    })
}

fn read_port(given: &Given<u64>, path: &[&'static str], issues: &mut Vec<Issue>) -> Option<u16> {
    let port = u16::try_from(*given.known()?).ok().filter(|port| *port > 0);
    if port.is_none() {
        issues.push(Issue::new(
            attribute_path(path),
            "The port is not valid",
            "Expected a whole number from 1 to 65535.",
        ));
    }
    port
}

fn read_heartbeat_file(file: &DeclaredHeartbeatFile, issues: &mut Vec<Issue>) -> Option<Check> {
    let path = file.path.known()?;
    if !path.starts_with('/') || path.ends_with('/') || path.contains(char::is_control) {
        issues.push(Issue::new(
            attribute_path(&["health", "check", "heartbeat_file", "path"]),
            "The path of the heartbeat file is not valid",
            format!(
                "The path is {path:?}. Expected the absolute path of a file in the workload, such as \"/run/heartbeat\"."
            ),
        ));
    }
    Some(Check::HeartbeatFile { path: path.clone() })
}
