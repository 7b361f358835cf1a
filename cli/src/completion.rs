//! Completion in the shell. The shell's script calls this program, which also offers the names in the cluster.

use std::env;
use std::error::Error;

use clap::{Arg, Command, CommandFactory as _};
use clap_complete::env::Shells;
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate, Shell};

use crate::Cli;
use crate::fleet::Names;

/// The script sets this variable to the name of its shell.
const VARIABLE: &str = "HOMELABCTL_COMPLETE";
const PROGRAM: &str = "homelabctl";

/// Prints the candidates and ends the process, if the shell has asked for them.
pub(crate) fn answer() {
    CompleteEnv::with_factory(|| with_names(Cli::command()))
        .var(VARIABLE)
        .complete();
}

pub(crate) fn script(shell: Shell) -> Result<String, Box<dyn Error>> {
    let (shells, mut script) = (Shells::builtins(), Vec::new());
    let completer = shells
        .completer(&shell.to_string())
        .ok_or("this shell has no completion")?;
    completer.write_registration(VARIABLE, PROGRAM, PROGRAM, PROGRAM, &mut script)?;
    Ok(String::from_utf8(script)?)
}

/// Adds the names to the arguments of each command that talks to a cluster.
fn with_names(cli: Command) -> Command {
    cli.mut_subcommands(|command| {
        if !command.get_arguments().any(|arg| arg.get_id() == "remote") {
            return command;
        }
        let name = command.get_name().to_owned();
        command.mut_args(|arg| match names_of(&name, &arg) {
            Some(choose) => arg.add(ArgValueCandidates::new(move || {
                let names = choose(Names::read(env::args_os()).unwrap_or_default());
                names.into_iter().map(CompletionCandidate::new).collect()
            })),
            None => arg,
        })
    })
}

fn names_of(command: &str, arg: &Arg) -> Option<fn(Names) -> Vec<String>> {
    Some(match arg.get_id().as_str() {
        "app" | "apps" if ["logs", "stop", "hold", "unhold"].contains(&command) => {
            |names| [names.apps, names.jobs].concat()
        }
        "app" | "apps" => |names| names.apps,
        // `--stack` says what this name means.
        "name" if arg.is_positional() => |names| {
            if env::args_os().any(|word| word == "--stack") {
                names.stacks
            } else {
                names.apps
            }
        },
        "job" => |names| names.jobs,
        "stack" if arg.get_action().takes_values() => |names| names.stacks,
        "member" | "members" => |names| names.members,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shell_gets_a_script_that_calls_the_program() {
        for shell in <Shell as clap::ValueEnum>::value_variants() {
            let script = script(*shell).expect("a script");
            assert!(script.contains(VARIABLE), "{shell}");
        }
    }

    #[test]
    fn commands_and_options_are_completed() {
        for (line, expected) in [
            ("fence-", "fence-confirm"),
            ("ps --fleet", "--fleet-project"),
        ] {
            let words =
                Vec::from_iter([PROGRAM].into_iter().chain(line.split(' ')).map(Into::into));
            let last = words.len() - 1;
            let found =
                clap_complete::engine::complete(&mut with_names(Cli::command()), words, last, None);
            assert_eq!(found.expect("candidates")[0].get_value(), expected);
        }
    }
}
