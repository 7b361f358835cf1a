//! The status of a device, which is the only document that it writes to the NATS server. Readers ignore unknown fields,
//! so later versions can add some.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::store::rollout_record::truncate_error;
use serde::{Deserialize, Serialize};

use super::checkpoint::Refused;
use super::document::Revision;
use super::retry::Retry;
use super::unused::UnusedVolume;
use super::volumes::UndeclaredVolume;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// The version of `homelab-device`.
    pub version: String,
    pub architecture: String,
    /// The revision of the document that this status refers to.
    pub revision: Option<Revision>,
    pub apps: BTreeMap<String, Report>,
    /// The state of the agent upgrade that the document requests. Its `revision` is the upgrade's `attempt`.
    pub agent: Option<Report>,
    /// The problems that concern no single app.
    pub problems: Vec<String>,
    pub refused: Refused,
    pub undeclared_volumes: Vec<UndeclaredVolume>,
    pub unused_volumes: BTreeSet<UnusedVolume>,
    /// Whether another machine uses the name of this device.
    pub has_rival: bool,
}

/// The condition of one revision of an app or of the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub revision: u64,
    #[serde(flatten)]
    pub condition: Condition,
}

/// The state of an app or of an agent upgrade. Conditions sort by [`Phase`], so the maximum is the worst one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Condition {
    pub phase: Phase,
    /// Whether the failure has outlasted several attempts, or can't end by itself.
    #[serde(default)]
    pub is_persistent: bool,
    pub last_error: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    Serving,
    Starting,
    /// The device has containers of an app that its document lacks.
    Undeclared,
    Failed,
    /// The device has not reported on this revision. Also stands for a phase that a later version has added.
    #[serde(other)]
    Pending,
}

impl Phase {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Starting => "starting",
            Self::Undeclared => "undeclared",
            Self::Failed => "failed",
            Self::Pending => "pending",
        }
    }
}

impl Condition {
    pub const SERVING: Self = Self::of(Phase::Serving);
    pub const STARTING: Self = Self::of(Phase::Starting);
    pub const UNDECLARED: Self = Self::of(Phase::Undeclared);
    pub const PENDING: Self = Self::of(Phase::Pending);

    const fn of(phase: Phase) -> Self {
        Self {
            phase,
            is_persistent: false,
            last_error: None,
        }
    }

    pub fn failed(error: &str, is_persistent: bool) -> Self {
        Self {
            phase: Phase::Failed,
            is_persistent,
            last_error: Some(truncate_error(error)),
        }
    }

    /// Returns the condition of `revision`, which is pending unless the report is about that revision.
    pub fn at(report: Option<&Report>, revision: u64) -> Self {
        let report = report.filter(|report| report.revision == revision);
        report.map_or(Self::PENDING, |report| report.condition.clone())
    }
}

impl From<&Retry> for Condition {
    fn from(retry: &Retry) -> Self {
        Self::failed(&retry.error, retry.is_persistent())
    }
}
