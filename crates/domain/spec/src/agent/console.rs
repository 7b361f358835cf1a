//! The attribute `console`, with which every agent serves the console.

use serde::{Deserialize, Serialize};

use super::{WebPage, read_hosts, read_port};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

const DEFAULT_PORT: u16 = 9441;

const CONSOLE: WebPage = ("console", "the console");

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsoleSettings {
    pub port: u16,
    /// The host names that a request may have, besides addresses and the names of the members.
    pub hosts: Vec<String>,
    /// Whether keys with the role `exec` may run commands.
    pub exec: bool,
}

/// The attribute as the user wrote it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredConsole {
    pub port: Given<u64>,
    pub hosts: Given<Vec<Given<String>>>,
    pub exec: Given<bool>,
}

impl DeclaredConsole {
    /// Returns `None` if a value is unknown or invalid.
    pub(super) fn read(
        &self,
        status_port: Option<u16>,
        issues: &mut Vec<Issue>,
    ) -> Option<ConsoleSettings> {
        let port = read_port(CONSOLE, &self.port, DEFAULT_PORT, issues);
        let hosts = (self.hosts).optional(|hosts| read_hosts(CONSOLE, hosts, issues));
        if let Some(port) = port.filter(|port| Some(*port) == status_port) {
            issues.push(Issue::new(
                ["console", "port"].map(Step::Attribute),
                "The console and the status page have the same port",
                format!("Both use {port}. Choose another port for one of them."),
            ));
        }
        Some(ConsoleSettings {
            port: port?,
            hosts: hosts?.unwrap_or_default(),
            exec: self.exec.optional(|exec| Some(*exec))?.unwrap_or(false),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_allows_no_commands_by_default_and_needs_its_own_port() {
        let (declared, mut issues) = (DeclaredConsole::default(), Vec::new());
        let settings = declared.read(Some(9440), &mut issues).expect("settings");
        assert_eq!(
            (settings.port, settings.exec, issues.len()),
            (9441, false, 0)
        );
        declared.read(Some(9441), &mut issues);
        assert!(issues[0].summary.contains("the same port"));
    }
}
