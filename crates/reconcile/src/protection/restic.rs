//! Runs restic in a short-lived container. The secrets reach it as the environment of each command, and as files.

use core::time::Duration;
use std::collections::BTreeMap;

use domain::app::render::{EVACUATE, File, Files};
use domain::app::spec::secret::{Secrets, redact};
use domain::app::spec::{Kind, Owner};
use domain::moves::{Site, Unit};
use domain::protection::{Backup, Point, restic};
use incus::exec::exec_recorded_up_to;
use incus::instance::{self, Command, InstancePost, Source};
use serde::Deserialize;
use tokio::time::timeout;

use crate::app::rollout::execute;
use crate::context::clock;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::image::{self, PullContext};
use crate::volume_copy::on;

/// The longest life of a container, even if the process that has started it is killed.
const LIFETIME: Duration = crate::moves::TIMEOUT;
/// The limit for restic's list of backups, which has about 1 KiB for each.
const MAX_OUTPUT: usize = 16 << 20;
/// The time that restic gets to delete its lock before its container is killed.
const GRACE: Duration = Duration::from_secs(10);
const QUOTED_LINES: usize = 3;

pub(super) type Device = BTreeMap<String, String>;

/// A container that is about to start.
pub(super) struct Container<'a> {
    pub(super) fence: &'a Fence<'a>,
    pub(super) site: &'a Site,
    pub(super) unit: &'a Unit,
    /// The config key by which the next attempt finds a container that was left behind. Its value is the unit.
    pub(super) mark: &'static str,
    pub(super) disks: Vec<Device>,
}

pub(super) struct Restic<'a> {
    fence: &'a Fence<'a>,
    unit: &'a Unit,
    backup: &'a Backup,
    secrets: &'a Secrets,
    name: String,
}

/// The backups of a unit in its repository.
pub(super) struct Stored {
    /// Oldest first.
    pub(super) points: Vec<Point>,
    pub(super) newest_tags: Vec<String>,
}

/// Lets a restic that still runs in this container delete its lock. A lock that stays blocks backups for 30 minutes.
pub(super) async fn interrupt(fence: &Fence<'_>, container: &str) {
    let command = Command {
        command: restic::interrupt(),
        folder: "/".to_owned(),
        ..Command::default()
    };
    let request = instance::exec(&fence.cluster().project, container, &command);
    // The container may be gone, or have no shell. The caller deletes it in any case.
    let _ = timeout(GRACE, Box::pin(fence.finish(request))).await;
}

/// Returns the device that mounts `source` at the path of the live volume `live`.
pub(super) fn disk(pool: &str, source: &str, live: &str, is_read_only: bool) -> Device {
    let settings = [
        ("type", "disk"),
        ("pool", pool),
        ("source", source),
        ("path", &restic::path(live)),
        ("readonly", &is_read_only.to_string()),
    ];
    settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

impl<'a> Container<'a> {
    /// Starts the container. The caller must call [`Restic::end`].
    pub(super) async fn start(self) -> Result<Restic<'a>, Error> {
        let Self {
            fence, site, unit, ..
        } = self;
        let backup = site
            .fleet
            .backup(unit)
            .ok_or_else(|| Error::refused(format!("{unit} has no `backup`")))?;
        let lost = || {
            Error::refused("the secrets of the backup are missing. Raise `backup_secrets_wo_version`, and run `tofu apply`".to_owned())
        };
        let secrets = &site.fleet.backup_secrets.get(unit).ok_or_else(lost)?.values;
        let pull = PullContext {
            app: unit.name(),
            kind: Kind::Container,
            deadline: &fence.context.deadline,
        };
        let image = image::ensure(fence.cluster(), &backup.image, &pull).await?;
        let restic = Restic {
            fence,
            unit,
            backup,
            secrets,
            name: format!("homelab-restic-{}", clock::unique().0),
        };
        let post = self.post(&restic.name, &image.fingerprint);
        let files = secrets
            .shared
            .iter()
            .filter(|(name, _)| name.starts_with('/'));
        let files = Files(
            files
                .map(|(path, secret)| File {
                    path: path.clone(),
                    mode: 0o600,
                    owner: Owner::ROOT,
                    content: secret.expose().into(),
                })
                .collect(),
        );
        let started = async {
            fence
                .finish(on(
                    instance::create(&fence.cluster().project, &post),
                    &restic::member(site, unit),
                ))
                .await?;
            execute::write_files(fence, &restic.name, &files).await
        };
        match started.await {
            Ok(()) => Ok(restic),
            Err(error) => restic.end(Err(error)).await,
        }
    }

    fn post(&self, name: &str, fingerprint: &str) -> InstancePost {
        let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        let pool = restic::root_pool(self.site).unwrap_or(self.fence.cluster().storage_pool());
        let nic = restic::nic(self.site);
        let profiles = nic.is_some().then(Vec::new);
        let mut devices = BTreeMap::from([(
            "root".to_owned(),
            [("type", "disk"), ("path", "/"), ("pool", pool)]
                .map(owned)
                .into(),
        )]);
        devices.extend(nic.map(|nic| ("eth0".to_owned(), nic)));
        devices.extend(
            self.disks
                .iter()
                .enumerate()
                .map(|(index, disk)| (format!("data{index}"), disk.clone())),
        );
        let (entrypoint, owner) = (format!("sleep {}", LIFETIME.as_secs()), self.unit.key());
        InstancePost {
            description: format!("Runs restic for {}, started by homelab.", self.unit),
            config: [
                ("oci.entrypoint", entrypoint.as_str()),
                (self.mark, &owner),
                ("boot.autostart", "false"),
                (EVACUATE, "force-stop"),
            ]
            .map(owned)
            .into(),
            devices,
            profiles,
            start: true,
            ephemeral: true,
            ..InstancePost::new(name, Source::Fingerprint(fingerprint.to_owned()))
        }
    }
}

impl Restic<'_> {
    /// Deletes the container, and returns `result`. If that fails, the next attempt or the container's time limit does it.
    pub(super) async fn end<T>(self, result: Result<T, Error>) -> Result<T, Error> {
        super::snapshot::log_leftover(
            self.unit,
            execute::delete(self.fence, &self.name, Duration::ZERO)
                .await
                .map(drop),
        );
        result
    }

    /// Runs a command, and returns its output.
    pub(super) async fn run(&self, command: restic::Command) -> Result<String, Error> {
        let (cluster, verb) = (
            self.fence.cluster(),
            command
                .iter()
                .skip_while(|word| *word != "restic")
                .nth(1)
                .cloned()
                .unwrap_or_default(),
        );
        let variables = self
            .secrets
            .shared
            .iter()
            .filter(|(name, _)| !name.starts_with('/'));
        let mut environment =
            BTreeMap::from([("RESTIC_CACHE_DIR".to_owned(), "/tmp/cache".to_owned())]);
        environment
            .extend(variables.map(|(name, secret)| (name.clone(), secret.expose().to_owned())));
        environment.insert(
            "RESTIC_REPOSITORY".to_owned(),
            self.backup.repository.clone(),
        );
        let command = Command {
            command,
            environment,
            folder: "/".to_owned(),
            ..Command::default()
        };
        self.fence.check_now().await?;
        let running = exec_recorded_up_to(
            &cluster.client,
            &cluster.project,
            &self.name,
            &command,
            MAX_OUTPUT,
        );
        let deadline = &self.fence.context.deadline;
        let ended = deadline
            .wait_for(self.unit.name(), "waiting for restic", running)
            .await;
        if !matches!(ended, Ok(Ok(_))) {
            interrupt(self.fence, &self.name).await;
        }
        let outcome = ended??;
        match outcome.return_code {
            0 => Ok(outcome.stdout),
            code => Err(RolloutError::Restic {
                command: verb,
                code,
                output: quote(code, &redact(&outcome.stderr, self.secrets)),
            }
            .into()),
        }
    }

    pub(super) async fn list(&self) -> Result<Stored, Error> {
        #[derive(Deserialize)]
        struct Snapshot {
            id: String,
            time: String,
            paths: Vec<String>,
            #[serde(default)]
            tags: Vec<String>,
        }
        let listed: Vec<Snapshot> = serde_json::from_str(&self.run(restic::list(self.unit)).await?)
            .map_err(|error| {
                Error::refused(format!(
                    "restic's list of backups is not valid, or larger than {} MiB: {error}",
                    MAX_OUTPUT >> 20
                ))
            })?;
        let newest = listed.iter().max_by_key(|one| clock::parse(&one.time));
        Ok(Stored {
            newest_tags: newest.map(|one| one.tags.clone()).unwrap_or_default(),
            points: listed
                .iter()
                .filter_map(|one| {
                    restic::point(&one.id, clock::parse(&one.time)?, &one.paths, &one.tags)
                })
                .collect(),
        })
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
    if lines.is_empty() && code > 128 {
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
