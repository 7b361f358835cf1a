//! The process of an OCI container: its command line, user, folder and stop signal.

use core::fmt;
use core::str::FromStr;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::oci::{User, UserName};
use crate::image::ImageConfig;
use crate::value::issue::{Issue, Step};

/// Stands for the address of the member in [`Process::extra_hosts`], as in Docker.
pub const HOST_GATEWAY: &str = "host-gateway";

/// Overrides for the process of an OCI image. An absent field keeps the image's setting.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Process {
    /// Replaces the image's ENTRYPOINT, and drops its CMD.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Vec<String>>,
    /// Replaces the image's CMD.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<Vec<String>>,
    /// Replaces the image's USER.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<User>,
    /// Replaces the image's WORKDIR.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub working_dir: Option<String>,
    /// Replaces the image's STOPSIGNAL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<Signal>,
    /// Whether the program runs under an init, instead of as process 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub init: Option<bool>,
    /// Replaces the name of the instance as the host name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// Further names in the hosts file. Each has an IP address, or `host-gateway` for that of the member.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_hosts: BTreeMap<String, String>,
    /// Further supplementary groups, as names of the image or as numbers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// Whether the program's input is the console, instead of `/dev/null`.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub tty: bool,
}

impl Process {
    /// Whether no field is overridden.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the user if it contains a name, which must be looked up in the image. Returns `None` for numeric ids.
    pub fn user_name(&self) -> Option<&UserName> {
        match self.user.as_ref()? {
            User::Named(name) => Some(name),
            User::Ids(_) => None,
        }
    }

    /// Whether the command line depends on the image's ENTRYPOINT, which only the registry knows.
    pub fn needs_image_config(&self) -> bool {
        self.command.is_some() && self.entrypoint.is_none()
    }

    /// Returns the full command line, or `None` if neither `entrypoint` nor `command` overrides the image.
    pub fn arguments(&self, image: Option<&ImageConfig>) -> Option<Vec<String>> {
        let entrypoint = match (&self.entrypoint, &self.command) {
            (None, None) => return None,
            (Some(entrypoint), _) => entrypoint.as_slice(),
            (None, Some(_)) => image.map_or(&[][..], |image| &image.entrypoint),
        };
        let command = self.command.iter().flatten();
        Some(entrypoint.iter().chain(command).cloned().collect())
    }

    /// Refuses a command line without a program.
    pub fn check_program(&self, image: Option<&ImageConfig>) -> Option<Issue> {
        let arguments = self.arguments(image)?;
        let name = if self.command.is_some() {
            "command"
        } else {
            "entrypoint"
        };
        arguments.first().is_none_or(String::is_empty).then(|| {
            Issue::new(
                [Step::Attribute("workload"), Step::Attribute(name)],
                "The workload has no program to run",
                "The command line from `entrypoint` and `command` is empty or starts with an empty string. Name a program, such as [\"/bin/app\", \"--verbose\"].",
            )
        })
    }
}

/// Returns an error if `argument` can't be written in LXC's command line syntax, which has quotes but no escapes.
pub fn argument_error(argument: &str) -> Option<&'static str> {
    if argument.contains(['\n', '\r', '\0']) {
        return Some("contains a line break or a NUL");
    }
    let needs_quotes =
        argument.contains([' ', '\t', '\x0b', '\x0c']) || argument.starts_with(['"', '\'']);
    (needs_quotes && argument.contains('"') && argument.contains('\''))
        .then_some("contains both single and double quotes")
}

/// The signals that can ask a process to stop, with their numbers on Linux.
const SIGNALS: [(&str, u8); 11] = [
    ("HUP", 1),
    ("INT", 2),
    ("QUIT", 3),
    ("ABRT", 6),
    ("KILL", 9),
    ("USR1", 10),
    ("USR2", 12),
    ("ALRM", 14),
    ("TERM", 15),
    ("WINCH", 28),
    ("PWR", 30),
];

/// The numbers of `SIGRTMIN` and `SIGRTMAX`.
const REALTIME: core::ops::RangeInclusive<u8> = 34..=64;

/// A Linux signal, by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Signal(u8);

impl Signal {
    pub const TERM: Self = Self(15);
    pub(crate) const PWR: Self = Self(30);

    /// Whether a program can handle the signal. It can't handle `SIGKILL` and `SIGSTOP`.
    pub(crate) fn can_be_handled(self) -> bool {
        !matches!(self.0, 9 | 19)
    }

    pub(crate) fn number(self) -> u8 {
        self.0
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "Expected a name such as \"SIGINT\", \"SIGHUP\" or \"SIGRTMIN+3\", or a number from 1 to 64"
)]
pub struct ParseSignalError;

impl FromStr for Signal {
    type Err = ParseSignalError;

    fn from_str(text: &str) -> Result<Self, ParseSignalError> {
        let upper = text.to_ascii_uppercase();
        let name = upper.strip_prefix("SIG").unwrap_or(&upper);
        let named = SIGNALS.iter().find(|(known, _)| *known == name);
        let number = match (named, name.strip_prefix("RTMIN")) {
            (Some((_, number)), _) => Some(*number),
            (None, Some("")) => Some(*REALTIME.start()),
            (None, Some(offset)) => offset
                .strip_prefix('+')
                .and_then(|offset| REALTIME.start().checked_add(offset.parse().ok()?)),
            (None, None) => text.parse().ok(),
        };
        let number = number.filter(|number| (1..=*REALTIME.end()).contains(number));
        number.map(Self).ok_or(ParseSignalError)
    }
}

/// Prints the signal in the format that LXC reads.
impl fmt::Display for Signal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match SIGNALS.iter().find(|(_, number)| *number == self.0) {
            Some((name, _)) => write!(formatter, "SIG{name}"),
            None => write!(formatter, "{}", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_keeps_the_entrypoint_and_entrypoint_drops_the_command() {
        let words =
            |text: &str| -> Vec<String> { text.split_whitespace().map(Into::into).collect() };
        let image = ImageConfig {
            entrypoint: words("entry.sh"),
            cmd: words("serve"),
            ..ImageConfig::default()
        };
        for (entrypoint, command, expected) in [
            (None, None, None),
            (None, Some("migrate -v"), Some("entry.sh migrate -v")),
            (None, Some(""), Some("entry.sh")),
            (Some("sh"), None, Some("sh")),
            (Some(""), Some("migrate"), Some("migrate")),
        ] {
            let process = Process {
                entrypoint: entrypoint.map(words),
                command: command.map(words),
                ..Process::default()
            };
            assert_eq!(process.arguments(Some(&image)), expected.map(words));
        }
    }

    #[test]
    fn only_arguments_that_lxc_cannot_quote_are_faults() {
        for argument in ["", "a b", "$x;*\\", "it's so", "say \"x\"", "a='b'\"c\""] {
            assert_eq!(argument_error(argument), None, "{argument}");
        }
        for argument in ["it's \"x\" y", "'a\"", "a\nb", "a\0"] {
            assert!(argument_error(argument).is_some(), "{argument}");
        }
    }

    #[test]
    fn signals_have_names_and_numbers() {
        for (text, expected) in [
            ("SIGINT", Some("SIGINT")),
            ("quit", Some("SIGQUIT")),
            ("15", Some("SIGTERM")),
            ("SIGRTMIN+3", Some("37")),
            ("SIGRTMIN+31", None),
            ("0", None),
            ("SIGINT\nlxc.init.uid=0", None),
        ] {
            let signal = text.parse::<Signal>().ok().map(|signal| signal.to_string());
            assert_eq!(signal.as_deref(), expected, "{text}");
        }
    }
}
