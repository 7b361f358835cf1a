//! The declared data protection of an app or a stack: snapshots, copies to a standby member, and backups. Changing it
//! never starts a rollout.

pub mod declared;
pub mod schedule;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::share::Share;
use crate::image::Image;
use crate::value::issue::{Issue, Step as PathStep};
use schedule::TimeOfDay;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Protection {
    /// Whether an apply takes a snapshot of the volumes before it starts a new generation. If unset, it takes one
    /// before a new image.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_before_upgrade: Option<bool>,
    /// The scheduled copy to a second member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// The scheduled backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Backup>,
    /// The volumes that backups leave out, by their key in `volumes`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub excluded: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Standby {
    /// The time between two copies.
    pub every_seconds: u64,
    /// The member that gets the copies. If absent, the agent chooses one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// Who decides that the unit restarts from its copy.
    #[serde(default, skip_serializing_if = "Failover::is_manual")]
    pub failover: Failover,
    /// The most time of writes that an automatic failover may lose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_loss_seconds: Option<u64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Failover {
    /// A person confirms that the member is off.
    #[default]
    Manual,
    /// The agents prove that the member's network lease has ended.
    Auto,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// A remote repository of restic, or the share and the folder of `nas`. It identifies the repository.
    pub repository: String,
    /// The place of a repository on a NAS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nas: Option<Box<NasFolder>>,
    /// The time between two backups.
    pub every_seconds: u64,
    /// The time of day of the backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<TimeOfDay>,
    /// The time between two restore tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_every_seconds: Option<u64>,
    /// The time for which all backups stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_within_seconds: Option<u64>,
    /// How many backups to keep, by the suffix of restic's `--keep-*` option.
    pub keep: BTreeMap<String, u64>,
    /// The image that has restic.
    pub image: Image,
    /// The sum of `backup.secrets_wo_version` and `backup_secrets_wo_version`.
    pub secrets_version: u64,
}

/// A folder in a share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NasFolder {
    pub share: Share,
    /// A relative path, or `.` for the whole share.
    pub folder: String,
}

impl Failover {
    pub fn is_manual(&self) -> bool {
        *self == Self::Manual
    }
}

impl Standby {
    /// The default of `max_loss` is at least this long, because copies pause during a rollout.
    const DEFAULT_MAX_LOSS: Duration = Duration::from_secs(5 * 60);

    /// Returns a standby with a manual failover, on a member that the agent chooses.
    pub fn new(every_seconds: u64) -> Self {
        Self {
            every_seconds,
            member: None,
            failover: Failover::Manual,
            max_loss_seconds: None,
        }
    }

    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }

    pub fn max_loss(&self) -> Duration {
        self.max_loss_seconds.map_or_else(
            || self.every().saturating_mul(3).max(Self::DEFAULT_MAX_LOSS),
            Duration::from_secs,
        )
    }
}

impl Backup {
    pub fn share(&self) -> Option<&Share> {
        self.nas.as_ref().map(|nas| &nas.share)
    }

    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }
}

impl Protection {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the declaration asks for snapshots, copies or backups.
    pub fn is_active(&self) -> bool {
        self.asks_for_snapshots() || self.standby.is_some() || self.backup.is_some()
    }

    pub fn asks_for_snapshots(&self) -> bool {
        self.snapshot_before_upgrade == Some(true)
    }

    pub fn declines_snapshots(&self) -> bool {
        self.snapshot_before_upgrade == Some(false)
    }

    pub fn has_auto_failover(&self) -> bool {
        self.standby
            .as_ref()
            .is_some_and(|standby| standby.failover == Failover::Auto)
    }

    /// Whether the copies to the standby are too frequent to freeze the workloads for each one.
    pub fn has_short_interval(&self) -> bool {
        self.standby
            .as_ref()
            .is_some_and(|standby| standby.every() < declared::MIN_INTERVAL)
    }

    /// Copies the digest of restic's image from `published` if the image name is unchanged. The user doesn't declare
    /// the digest.
    #[must_use]
    pub fn with_resolved_of(mut self, published: &Self) -> Self {
        if let (Some(own), Some(theirs)) = (&mut self.backup, &published.backup)
            && own.image.has_same_name(&theirs.image)
        {
            own.image.digest.clone_from(&theirs.image.digest);
        }
        self
    }

    /// Removes the values that the user doesn't declare.
    pub(crate) fn clear_resolved(&mut self) {
        if let Some(backup) = &mut self.backup {
            backup.image.digest = None;
        }
    }
}

pub fn needs_snapshot(stack: Option<&str>) -> Issue {
    let place = stack.map_or("the app".to_owned(), |stack| format!("stack {stack}"));
    Issue::new(
        [PathStep::Attribute("image"), PathStep::Attribute("track")],
        "Automatic updates need `snapshot_before_upgrade`",
        format!(
            "An automatic update can change the data in the volumes. Set `snapshot_before_upgrade = true` on {place}, or remove `track`."
        ),
    )
}
