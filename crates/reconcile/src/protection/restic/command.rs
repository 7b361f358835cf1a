//! Runs commands in restic's container, and reports their failures without the secrets.

use std::collections::BTreeMap;

use bytes::Bytes;
use domain_fleet::data::backup::stored::{ResticSnapshot, StoredBackup};
use domain_fleet::unit::Unit;
use domain_protection::backup::{location, restic};
use domain_spec::app::secret::redact;
use incus::exec::{ExecOutcome, exec_recorded, exec_recorded_up_to, exec_streamed};
use incus::instance::Command;
use tokio::sync::mpsc::Sender;

use super::{Restic, interrupt};
use crate::clock;
use crate::cluster::Cluster;
use crate::error::{Error, RolloutError};

/// The maximum size of restic's output. Its list of backups has about 1 KiB per backup.
const MAX_OUTPUT: usize = 32 << 20;
const QUOTED_LINES: usize = 3;

impl Restic<'_> {
    /// Runs restic, and returns its output.
    pub(crate) async fn run(&self, words: restic::Command) -> Result<String, Error> {
        let (cluster, command) = (self.fence.cluster(), self.with_secrets(words));
        let (client, project) = (&cluster.client, &cluster.project);
        self.finish(
            &command,
            exec_recorded_up_to(client, project, &self.name, &command, MAX_OUTPUT),
        )
        .await
    }

    /// Like [`run`](Self::run), for output of any length.
    pub async fn stream(&self, words: restic::Command, output: Sender<Bytes>) -> Result<(), Error> {
        let (cluster, command) = (self.fence.cluster(), self.with_secrets(words));
        let (client, project) = (&cluster.client, &cluster.project);
        self.finish(
            &command,
            exec_streamed(client, project, &self.name, &command, output),
        )
        .await
        .map(drop)
    }

    /// Runs another program of the image. A non-zero exit code is not an error.
    pub(crate) async fn run_tool(&self, words: restic::Command) -> Result<ExecOutcome, Error> {
        let Cluster {
            client, project, ..
        } = self.fence.cluster();
        Ok(exec_recorded(client, project, &self.name, &plain(words)).await?)
    }

    fn with_secrets(&self, words: restic::Command) -> Command {
        let variables = self
            .secrets
            .shared
            .iter()
            .filter(|(name, _)| !name.starts_with('/'));
        let mut environment =
            BTreeMap::from([("RESTIC_CACHE_DIR".to_owned(), restic::CACHE_PATH.to_owned())]);
        environment
            .extend(variables.map(|(name, secret)| (name.clone(), secret.expose().to_owned())));
        environment.insert(
            "RESTIC_REPOSITORY".to_owned(),
            location::in_container(self.backup),
        );
        Command {
            environment,
            ..plain(words)
        }
    }

    async fn finish(
        &self,
        command: &Command,
        running: impl Future<Output = Result<ExecOutcome, incus::Error>>,
    ) -> Result<String, Error> {
        self.fence.check_now().await?;
        let ended = self
            .fence
            .context
            .deadline
            .wait_for(self.unit.name(), "waiting for restic", Box::pin(running))
            .await;
        if !matches!(ended, Ok(Ok(_))) {
            interrupt(self.fence, &self.name).await;
        }
        let (outcome, verb) = (
            ended??,
            command
                .command
                .iter()
                .skip_while(|word| *word != "restic")
                .nth(1),
        );
        match outcome.return_code {
            0 => Ok(outcome.stdout),
            code => Err(RolloutError::Restic {
                command: verb.cloned().unwrap_or_default(),
                code,
                output: self.explain(code, &outcome.stderr),
            }
            .into()),
        }
    }

    fn explain(&self, code: i64, stderr: &str) -> String {
        let cause = quote(code, &redact(stderr, self.secrets));
        match location::advise(self.backup, &cause) {
            Some(remedy) => format!("{cause}. {remedy}"),
            None => cause,
        }
    }

    /// Like [`list`](Self::list), but treats a missing repository as empty. If it `has_existed`, fails instead.
    pub(crate) async fn list_existing(
        &self,
        unit: Option<&Unit>,
        has_existed: bool,
    ) -> Result<Vec<StoredBackup>, Error> {
        match self.list(unit).await {
            Err(Error::Rollout(RolloutError::Restic {
                code: restic::NO_REPOSITORY,
                ..
            })) => {
                let loss = || Error::refused(location::describe_loss(self.unit, self.backup));
                (!has_existed).then(Vec::new).ok_or_else(loss)
            }
            listed => listed,
        }
    }

    /// Lists the backups of `unit`, or with `None` all backups, oldest first.
    pub(crate) async fn list(&self, unit: Option<&Unit>) -> Result<Vec<StoredBackup>, Error> {
        let listed: Vec<ResticSnapshot> =
            serde_json::from_str(&self.run(restic::list(unit)).await?).map_err(|error| {
                Error::refused(format!(
                    "restic's list of backups is not valid, or larger than {} MiB: {error}",
                    MAX_OUTPUT >> 20
                ))
            })?;
        let mut stored = Vec::from_iter(
            listed
                .iter()
                .filter_map(|one| StoredBackup::parse(one, clock::parse(&one.time)?)),
        );
        stored.sort_by_key(|one| one.point.at);
        Ok(stored)
    }
}

pub(super) fn plain(words: restic::Command) -> Command {
    Command {
        command: words,
        folder: "/".to_owned(),
        ..Command::default()
    }
}

/// Returns the lines of restic's errors that name the cause. After retries, that is the first line and not the last.
fn quote(code: i64, stderr: &str) -> String {
    let message = |line: &str| {
        let json: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
        json["message"]
            .as_str()
            .or(json["error"]["message"].as_str())
            .unwrap_or(line)
            .replace(char::is_control, " ")
            .trim()
            .to_owned()
    };
    let mut lines: Vec<String> = stderr
        .lines()
        .map(message)
        .filter(|line| !line.is_empty())
        .collect();
    if lines.len() > QUOTED_LINES {
        lines.drain(1..=lines.len() - QUOTED_LINES);
    }
    if code == restic::WRONG_PASSWORD {
        "wrong password or no key found. Correct RESTIC_PASSWORD with `homelabctl secret set NAME --force`, or change it and the `secrets_wo_version` of the backup. Then run `tofu apply`".to_owned()
    } else if lines.is_empty() && code > 128 {
        format!("signal {} has killed it", code - 128)
    } else if lines.is_empty() {
        "no output. The image needs the programs restic, sleep and timeout".to_owned()
    } else {
        lines.join("; ")
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_error_keeps_its_first_cause_and_its_end() {
        let stderr = "retrying: connection refused\nretrying 2\nretrying 3\n\nsignal received\n{\"message\":\"Fatal: context canceled\"}\n";
        assert_eq!(
            super::quote(1, stderr),
            "retrying: connection refused; signal received; Fatal: context canceled"
        );
    }
}
