//! Parses the command line. The options of the connection may also stand before the command, as they do for `incus`.

use std::ffi::OsString;

use clap::{Command, FromArgMatches as _};

use crate::fleet::Intent;
use crate::{Cli, help};

/// Each of these takes one value.
pub(crate) const CONNECTION: [&str; 4] = ["--remote", "--endpoint", "--project", "--fleet-project"];

/// `words` begins with the name of the program.
pub(crate) fn parse(
    words: impl IntoIterator<Item = impl Into<OsString>>,
) -> Result<(Cli, Option<Intent>), clap::Error> {
    let (mut command, mut words) = (
        help::command(),
        Vec::from_iter(words.into_iter().map(Into::into)),
    );
    if let Some((_, arguments)) = words.split_first_mut() {
        move_connection(&command, arguments);
    }
    let matches = command.try_get_matches_from_mut(words)?;
    Ok((
        Cli::from_arg_matches(&matches)?,
        Intent::of(&command, &matches),
    ))
}

/// Moves leading options of the connection behind the command and its subcommand.
fn move_connection(mut command: &Command, words: &mut [OsString]) {
    let mut options = 0;
    while let Some(word) = words.get(options).and_then(|word| word.to_str()) {
        options += match word.split_once('=') {
            Some((name, _)) if CONNECTION.contains(&name) => 1,
            None if CONNECTION.contains(&word) => 2,
            _ => break,
        };
    }
    let mut end = options;
    while let Some(inner) = words
        .get(end)
        .and_then(|word| command.find_subcommand(word))
    {
        (command, end) = (inner, end + 1);
    }
    if end > options {
        words[..end].rotate_left(options);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_line(line: &str) -> Result<Cli, clap::Error> {
        parse(["homelabctl"].into_iter().chain(line.split(' '))).map(|(cli, _)| cli)
    }

    #[test]
    fn the_habits_of_other_tools_are_accepted() {
        for line in [
            "exec db sh",
            "exec -it db sh -c id",
            "exec -u 0 db id",
            "restart db web",
            "move db m2 -y",
            "convert -f compose.yaml -f more.yaml",
            "convert -f=compose.yaml -fmore.yaml",
            "convert - --json",
            "--remote home status",
            "--project=apps --remote home agent deploy",
        ] {
            assert!(parse_line(line).is_ok(), "{line}");
        }
        for line in [
            "--remote",
            "--remote home",
            "restart db --stack feeds",
            "restart",
        ] {
            assert!(parse_line(line).is_err(), "{line}");
        }
    }

    #[test]
    fn the_connection_does_not_become_a_part_of_a_remote_command() {
        let mut words = ["--remote", "home", "exec", "db", "ls"].map(OsString::from);
        move_connection(&help::command(), &mut words);
        assert_eq!(words, ["exec", "--remote", "home", "db", "ls"]);
    }

    #[test]
    fn a_misspelled_command_gets_a_suggestion() {
        let error = parse_line("stauts").err().expect("a refusal").to_string();
        assert!(error.contains("'status'"), "{error}");
    }
}
