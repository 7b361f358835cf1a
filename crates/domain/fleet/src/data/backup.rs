//! Tracks the state of a unit's restic repository, and decides whether a backup may be made.

pub mod runs;
pub mod stored;

use core::time::Duration;

use domain_spec::app::secret::Secrets;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::point::Point;
use super::{Activity, DataRecord};
use crate::store::entry::keys::secret_keys;
use crate::store::record::{self, EncodeError, IfUnreadable, Keys, Record, UnknownFields};
use crate::unit::Unit;
use stored::StoredBackup;

const CHECK_INTERVAL: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The state of the declared repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupState {
    pub repository: String,
    /// Whether the repository was ever opened. If it is missing after that, it was lost, and `restic init` would hide
    /// the loss.
    pub is_initialized: bool,
    pub last: Option<Point>,
    pub checked_at: Option<Moment>,
    /// When a user last requested an immediate backup.
    pub request: Option<Moment>,
    /// The time of the last request that the agent has handled.
    pub answered: Option<Moment>,
    /// Whether a user has allowed the next backup to start a new series, with `--start-again`.
    pub starts_again: bool,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// The profile `backup.<unit>`: the values of `backup_secrets_wo`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupSecrets {
    pub version: u64,
    pub values: Secrets,
}

impl BackupSecrets {
    pub fn encode(&self) -> Result<Keys, EncodeError> {
        let mut keys = secret_keys(&self.values);
        keys.extend(record::encode(&SecretsVersion(self.version))?);
        Ok(keys)
    }
}

/// The JSON part of [`BackupSecrets`]. The values have a key of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SecretsVersion(pub u64);

impl Record for SecretsVersion {
    const PROFILE: &'static str = "backup";
    const KEY: &'static str = "user.homelab-ops.version";
    /// While it is unreadable, no backup is made, and none expires.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = Unit;
}

impl DataRecord {
    /// Returns the state of `repository`, unless the record is about another one.
    pub fn backup_in(&self, repository: &str) -> Option<&BackupState> {
        Some(&self.backup).filter(|state| state.repository == repository)
    }

    /// Like [`backup_in`](Self::backup_in), but resets the state if it belongs to another repository.
    pub fn backup_mut(&mut self, repository: &str) -> &mut BackupState {
        if self.backup.repository != repository {
            self.backup = BackupState {
                repository: repository.to_owned(),
                ..BackupState::default()
            };
            self.failures.remove(&Activity::Maintenance);
        }
        &mut self.backup
    }

    pub fn add_backup(&mut self, repository: &str, point: Point) {
        // A restore may have replaced the data while this backup ran.
        let is_current = self.is_after_switch(&point);
        self.add_backup_run(&point);
        let state = self.backup_mut(repository);
        state.starts_again &= !is_current;
        state.last = Some(point);
        self.failures.remove(&Activity::Backup);
    }
}

impl BackupState {
    pub fn is_check_due(&self, now: Moment) -> bool {
        self.checked_at
            .is_none_or(|at| now.since(at) >= CHECK_INTERVAL)
    }

    /// Refuses to back up the data with the id `data_id` if the repository has only backups of other data. Otherwise
    /// the backups of an app that has started empty would hide those of its real data.
    pub fn check_series(
        &self,
        unit: &Unit,
        data_id: &str,
        stored: &[StoredBackup],
    ) -> Result<(), String> {
        if stored.is_empty() || self.starts_again || stored.iter().any(|one| one.data_id == data_id)
        {
            return Ok(());
        }
        let name = unit.argument();
        Err(format!(
            "the repository has only backups of other data of {unit}. To bring that data back, run `homelabctl restore {name}`. \
             To back up the current data instead, run `homelabctl backup {name} --start-again`"
        ))
    }
}
