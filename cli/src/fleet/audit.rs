//! Records the commands that change something in the audit trail. A failure never stops a command, because some commands
//! must work without a quorum.

use std::process::ExitCode;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, FromArgMatches as _};
use reconcile::cluster::Cluster;
use reconcile::context::person;
use reconcile::store::audit::{self, Recorded};
use tokio::time::timeout;

use super::connection::Connection;
use super::{Result, logs};
use crate::arguments::CONNECTION;

const AUDITED: &str = "restart stop start exec cp run hold unhold move backup restore delete-rescue allow-image \
                       fence-confirm release-leases evacuate reboot shutdown link revoke";

/// The longest delay of a command, before it and after it.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The same for the commands that are urgent when the cluster has no quorum.
const URGENT_TIMEOUT: Duration = Duration::from_secs(2);

/// What a command line asks for.
pub(crate) struct Intent {
    action: String,
    connection: Connection,
}

impl Intent {
    /// Returns `None` for a command that changes nothing, or that doesn't talk to Incus.
    pub(crate) fn of(mut command: &clap::Command, mut matches: &ArgMatches) -> Option<Self> {
        let mut words = Vec::new();
        while let Some((name, inner)) = matches.subcommand() {
            (command, matches) = (command.find_subcommand(name)?, inner);
            words.push(name.to_owned());
        }
        let is_audited = AUDITED
            .split_whitespace()
            .any(|name| name == command.get_name());
        let is_typed = |arg: &&Arg| {
            matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
        };
        let has_connection = command.get_arguments().any(|arg| arg.get_id() == "remote");
        (is_audited && has_connection).then_some(())?;
        for arg in command.get_arguments().filter(is_typed) {
            let (id, flag) = (
                arg.get_id().as_str(),
                arg.get_long().map(|name| format!("--{name}")),
            );
            match id {
                "dry_run" => return None,
                // The command of `exec` may have a password.
                "command" => continue,
                _ if CONNECTION.contains(&flag.as_deref().unwrap_or_default()) => continue,
                _ => words.extend(flag),
            }
            let values = matches
                .get_raw(id)
                .filter(|_| arg.get_action().takes_values());
            let values = Vec::from_iter(
                values
                    .into_iter()
                    .flatten()
                    .map(|one| one.to_string_lossy()),
            );
            let delimiter = arg.get_value_delimiter().unwrap_or(' ').to_string();
            words.extend((!values.is_empty()).then(|| values.join(&delimiter)));
        }
        Some(Self {
            action: words.join(" "),
            connection: Connection::from_arg_matches(matches).ok()?,
        })
    }

    /// Returns `None` if the fleet has no trail. The first key of the console begins it.
    async fn begin(self) -> Result<Option<(Cluster, Recorded)>> {
        let cluster = self.connection.second_cluster()?;
        if !self.action.starts_with("console link") && audit::read(&cluster).await?.is_none() {
            return Ok(None);
        }
        let recorded = audit::add(&cluster, audit::entry(person(), self.action)).await?;
        Ok(Some((cluster, recorded)))
    }
}

/// Records `intent`, runs `command`, and records its outcome.
pub(super) async fn record(
    intent: Option<Intent>,
    command: impl Future<Output = Result<ExitCode>>,
) -> Result<ExitCode> {
    let limit = match intent.as_ref().and_then(|one| one.action.split(' ').next()) {
        Some("release-leases" | "shutdown") => URGENT_TIMEOUT,
        _ => TIMEOUT,
    };
    let begun = match intent {
        Some(intent) => timeout(limit, Box::pin(intent.begin())).await,
        None => Ok(Ok(None)),
    };
    let result = Box::pin(command).await;
    match begun.unwrap_or_else(|_| Err("the cluster has not answered in time".into())) {
        Ok(Some((cluster, recorded))) => {
            let has_succeeded = result.as_ref().is_ok_and(|code| *code == ExitCode::SUCCESS);
            // Without its outcome, the entry says "no result".
            let _ = timeout(limit, recorded.end(&cluster, has_succeeded)).await;
        }
        // A command that has failed reports the same cause itself.
        Err(error) if result.is_ok() => {
            logs::note(&format!("the audit trail may lack this command: {error}"))
        }
        Ok(None) | Err(_) => {}
    }
    result
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_trail_gets_changes_without_their_connection_and_without_the_command_of_exec() {
        for (line, expected) in [
            (
                "--remote home restart db web --no-wait",
                Some("restart --no-wait db web"),
            ),
            ("exec db -- psql postgres://a:secret@db", Some("exec db")),
            ("console revoke phone", Some("console revoke phone")),
            (
                "console link a --role exec,fence",
                Some("console link a --role exec,fence"),
            ),
            ("move db m2 --dry-run", None),
            ("device exec pi -- id", None),
            ("status", None),
        ] {
            let words = ["homelabctl"].into_iter().chain(line.split(' '));
            let (_, intent) = crate::arguments::parse(words).expect(line);
            assert_eq!(intent.map(|one| one.action).as_deref(), expected, "{line}");
        }
    }
}
