//! Defines the record of a rolling reboot, and decides which process runs it. A *round* is one rolling reboot of the
//! members, one member at a time.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::entry::Kind;
use crate::store::history::{EventKind, of_member};
use crate::store::record::{IfUnreadable, Record, UnknownFields};

/// How long a member may take to come back, and how long its apps may take after that.
pub const PHASE_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// How long the agent waits after a failed round before it may begin another one.
const FAILURE_RETENTION: Duration = Duration::from_secs(20 * 60 * 60);
/// The error of a round that no process has advanced within the time limit.
pub const STALLED: &str = "it has not advanced for 20 minutes";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Claim {
    /// The round belongs to the caller.
    Own,
    /// Store this record, which gives the round to the caller.
    Take(Box<RebootRecord>),
    /// Leave the round to the other process.
    Yield,
}

impl RebootRecord {
    /// Decides whether the process `run` (`None` for the agent) runs the round. `has_worked` says whether it has run
    /// this round before.
    pub fn claim(&self, run: Option<String>, has_worked: bool, now: Moment) -> Claim {
        if self.run == run {
            Claim::Own
        } else if run.is_none() && has_worked {
            // The CLI has taken its round back, for example after the member that it connects to has rebooted.
            Claim::Yield
        } else {
            // Clamp `since`: if it were in the future, the phase would never time out.
            Claim::Take(Box::new(Self {
                run,
                since: self.since.min(now),
                ..self.clone()
            }))
        }
    }

    /// Whether some process will finish the round. Without an agent, the round of a killed process waits until the next
    /// command continues it.
    pub(crate) fn is_attended(&self, fleet: &Fleet, now: Moment) -> bool {
        let is_alive = self
            .run
            .as_ref()
            .is_some_and(|run| fleet.runs.contains_key(run));
        !matches!(self.phase, Phase::Failed(_))
            && (fleet.agent().is_some() || is_alive && self.is_recent(now))
    }

    /// Whether the phase is within its timeout. After that, an orphaned record blocks nothing.
    pub fn is_recent(&self, now: Moment) -> bool {
        now.since(self.since) < PHASE_TIMEOUT
    }

    /// Whether other operations wait for the rebooting member. A wrong clock can date the phase far ahead. A process
    /// that takes the round corrects that date, but an orphaned record would block until then.
    pub(crate) fn blocks_member(&self, fleet: &Fleet, now: Moment) -> bool {
        let is_far_ahead = self.since.since(now) >= PHASE_TIMEOUT;
        self.is_recent(now) && (!is_far_ahead || self.is_attended(fleet, now))
    }

    /// The name in `reboot.<name>.r<N>`. A fleet has one round at a time.
    pub const NAME: &str = "members";

    pub fn has_more_to_reboot(&self) -> bool {
        !self.members.is_empty() && !matches!(self.phase, Phase::Failed(_))
    }

    #[must_use]
    pub fn in_phase(&self, phase: Phase, now: Moment) -> Self {
        Self {
            phase,
            since: now,
            ..self.clone()
        }
    }

    /// Returns the record to store when the CLI is cancelled; `None` if no member is rebooting. The agent then waits
    /// for the rebooting member to return, and ends the round.
    pub fn cancelled(&self, now: Moment) -> Option<Self> {
        let member = self
            .members
            .first()
            .filter(|_| self.phase == Phase::Rebooting)?;
        Some(Self {
            members: vec![member.clone()],
            run: None,
            cancelled_at: Some(now),
            ..self.clone()
        })
    }

    /// Returns the remaining members, except those whose reboot another process has already added to the history.
    pub fn unconfirmed(&self, fleet: &Fleet) -> Vec<String> {
        let has_rebooted = |member: &str| {
            fleet.history.values().any(|event| {
                event.kind == EventKind::Reboot
                    && event.subject == of_member(member)
                    && event.at >= self.since
            })
        };
        let left = self.members.iter().filter(|member| !has_rebooted(member));
        left.cloned().collect()
    }

    /// Whether the round has failed so recently that the agent keeps the record and begins no new round.
    pub fn blocks_next_round(&self, now: Moment) -> bool {
        matches!(self.phase, Phase::Failed(_)) && now.since(self.since) < FAILURE_RETENTION
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebootRecord {
    /// The members that remain to be rebooted. The first one is next, or is rebooting.
    pub members: Vec<String>,
    pub phase: Phase,
    /// When the phase began.
    pub since: Moment,
    /// The start time of the agent on the rebooting member, before the reboot. A new start time shows that the member
    /// has booted, on any operating system.
    pub agent_start: Option<String>,
    /// The member that has rebooted last.
    pub previous: Option<String>,
    /// Whether the agent has begun the round, which then ends with the maintenance window.
    pub is_scheduled: bool,
    pub by: String,
    /// The run id of the CLI process that runs the round; `None` for the agent.
    pub run: Option<String>,
    /// The project of the workloads.
    pub project: String,
    /// When a person has cancelled the round.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_at: Option<Moment>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for RebootRecord {
    const PROFILE: &'static str = Kind::Reboot.prefix();
    const KEY: &'static str = "user.homelab-ops.reboot";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockReboots;
    type Subject = str;
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Waits until all members are online and all apps are healthy. Moves the units with `failover = "auto"` away.
    Checking,
    Rebooting,
    Failed(String),
}

impl Fleet {
    /// Returns the member that a rolling reboot has taken down, or is about to.
    pub fn rebooting(&self) -> Option<&str> {
        let (_, record) = self
            .reboot
            .as_ref()
            .filter(|(_, record)| record.phase == Phase::Rebooting)?;
        record.members.first().map(String::as_str)
    }
}
