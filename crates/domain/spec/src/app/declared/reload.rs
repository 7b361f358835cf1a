//! Validates `files.*.reload`: the signal or command that makes a running app read a changed file again.

use serde::Deserialize;

use super::parse::{at, parsed};
use super::{Declared, DeclaredFile};
use crate::app::process::Signal;
use crate::app::reload::Reload;
use crate::image::Image;
use crate::job::declared::is_program;
use crate::value::given::Given;
use crate::value::issue::Issue;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredReload {
    pub signal: Given<String>,
    pub command: Given<Vec<Given<String>>>,
}

impl Declared {
    /// Reports each reload command that is a whole command line in one string. Such an app runs, but its first reload
    /// fails.
    pub fn unsplit_commands(&self) -> Vec<Issue> {
        let files = self.files.known().into_iter().flatten();
        let unsplit = files.filter_map(|(path, file)| {
            let program = file.known()?.reload.known()?.command.known()?.first()?.known()?;
            (!program.is_empty() && !is_program(program)).then(|| {
                Issue::new(
                    at("files", path, "reload"),
                    format!("The reload command of {path} is no program"),
                    "Its first string has spaces, and no shell splits it. So the reload will fail. Write each word as its own \
                     string, such as [\"nginx\", \"-s\", \"reload\"].",
                )
            })
        });
        unsplit.collect()
    }
}

pub(super) fn read(
    (declared, image): (&Declared, Option<&Image>),
    path: &str,
    file: &DeclaredFile,
    issues: &mut Vec<Issue>,
) -> Option<Option<Reload>> {
    file.reload.optional(|reload| {
        let here = || at("files", path, "reload");
        let signal = parsed(&reload.signal, "The signal", here(), issues);
        let mut refuse = |summary: &str, detail: &str| {
            issues.push(Issue::new(here(), summary, detail));
        };
        if file.secret.is_set() {
            refuse(
                "A file from a secret can't reload",
                "A change of the secrets always starts a new generation. Remove `reload`.",
            );
        }
        if declared.r#type.known().is_some_and(|name| name == "agent") {
            refuse("The agent reloads no files", "Remove `reload`.");
        }
        if image.is_some_and(|image| !image.is_oci()) && reload.signal.known().is_some() {
            refuse(
                "`signal` needs an OCI image",
                "Process 1 of a system container is not your program. Write a command, such as `reload = { command = [\"systemctl\", \"reload\", \"nginx\"] }`.",
            );
        }
        let words = |words: &Vec<Given<String>>| {
            let words = words.iter().map(|word| word.known().cloned());
            words.collect::<Option<Vec<String>>>()
        };
        match (signal?, reload.command.optional(words)?) {
            (Some(signal), None) if Signal::can_be_handled(signal) => return Some(Reload::Signal(signal)),
            (Some(_), None) => refuse(
                "No program can reload at this signal",
                "It ends or freezes the program. Most programs reload at \"SIGHUP\".",
            ),
            (None, Some(command)) if command.first().is_some_and(|word| !word.is_empty()) => {
                return Some(Reload::Command(command));
            }
            (None, Some(_)) => refuse(
                "The reload command has no program",
                "Name a program and its arguments, such as [\"nginx\", \"-s\", \"reload\"].",
            ),
            _ => refuse(
                "Set exactly one of `signal` and `command`",
                "Write `reload = { signal = \"SIGHUP\" }` or `reload = { command = [\"nginx\", \"-s\", \"reload\"] }`.",
            ),
        }
        None
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_needs_one_signal_that_programs_can_handle_or_one_command() {
        let refusals = |signal: Option<&str>, command: Option<&str>| {
            let known = |text: &str| Given::Known(text.to_owned());
            let file = DeclaredFile {
                reload: Given::Known(DeclaredReload {
                    signal: signal.map(known).unwrap_or_default(),
                    command: command
                        .map(|word| Given::Known(vec![known(word)]))
                        .unwrap_or_default(),
                }),
                ..DeclaredFile::default()
            };
            let mut issues = Vec::new();
            read((&Declared::default(), None), "/a", &file, &mut issues);
            issues.len()
        };
        assert_eq!(refusals(Some("SIGHUP"), None), 0);
        assert_eq!(refusals(None, Some("reload")), 0);
        for (signal, command) in [
            (Some("SIGKILL"), None),
            (Some("SIGHUP"), Some("reload")),
            (None, Some("")),
            (None, None),
        ] {
            assert_eq!(refusals(signal, command), 1, "{signal:?} {command:?}");
        }
    }
}
