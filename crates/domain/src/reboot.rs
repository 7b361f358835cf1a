//! Decides the steps of a rolling reboot: one member at a time, and each only while everything else is healthy.
//!
//! `homelabctl reboot` or the agent runs the round. Its [`RebootRecord`] lets the other one continue.

mod conditions;
mod os_update;
mod owner;
mod switchover;
pub mod window;

use core::time::Duration;

use conditions::is_allowed;
pub use conditions::{blocker, may_begin_by_itself, obstacles};
pub use os_update::{OsUpdate, due_members};
pub use owner::Claim;
use serde::{Deserialize, Serialize};
pub use switchover::leaving;

use crate::agent::FleetView;
use crate::agent::report::Finding;
use crate::app::observation::{MemberStatus, Status};
use crate::moves::Request;
use crate::operation::Kind;
use crate::protection::standby::ROUND_WAIT;
use crate::store::Fleet;
use crate::store::history::{EventKind, of_member};
use crate::store::unreadable::UnknownFields;
use crate::value::moment::Moment;

/// How often the agent asks the members whether they need a reboot, while the window is open.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// How long everything must stay healthy after a reboot. The agents need this time to check a started workload.
const SETTLE_TIME: Duration = Duration::from_secs(20);
/// How long a member may take to come back, and how long its apps may take after that.
pub const PHASE_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// How long the round waits for another agent to take the acting role. Agents of older releases never pass it on.
const ROLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member may take to go down after Ctrl-C. If it still answers then, its reboot was never begun.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2 * 60);
/// How long a failed round keeps the agent from beginning another one.
const FAILURE_RETENTION: Duration = Duration::from_secs(20 * 60 * 60);
/// Why a round stops if no process has worked on it within the time limit.
const STALLED: &str = "it has not advanced for 20 minutes";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebootRecord {
    /// The members that are left. The first one is next, or is rebooting.
    pub members: Vec<String>,
    pub phase: Phase,
    /// When the phase began.
    pub since: Moment,
    /// The start of the agent on the rebooting member, before its reboot. A new start shows a boot on any system.
    pub agent_start: Option<String>,
    /// The member that has rebooted last.
    pub previous: Option<String>,
    /// Whether the agent has begun the round, which then ends with the maintenance window.
    pub is_scheduled: bool,
    pub by: String,
    /// The id of the person's process that runs the round; `None` for the agent.
    pub run: Option<String>,
    /// The project of the workloads.
    pub project: String,
    /// When a person has cancelled the round.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_at: Option<Moment>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Waits until all members are online and all apps are healthy. Moves the units with `failover = "auto"` away.
    Checking,
    Rebooting,
    Failed(String),
}

/// What the running process knows about the first of the record's members.
#[derive(Debug, Clone, Default)]
pub struct Sighting {
    /// The time since its boot. Only IncusOS reports it.
    pub uptime: Option<Duration>,
    /// Whether it answers now.
    pub answers: bool,
    /// Whether it has stopped answering during this phase.
    pub was_down: bool,
    /// Whether this process has sent the reboot, or has asked the person for it.
    pub is_requested: bool,
    pub update: OsUpdate,
    /// How long the fleet has had no [`obstacles`].
    pub healthy_for: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Look again soon. The text says what the round waits for.
    Wait(String),
    /// Move a unit off the member, and store the record again.
    Move(Request),
    /// Hand over the member's addresses, and reboot it.
    Reboot(String),
    /// Store this record.
    Store(RebootRecord),
    /// Delete the record.
    End,
}

impl RebootRecord {
    pub const KEY: &str = "user.homelab-ops.reboot";
    /// The name in `reboot.<name>.r<N>`. A fleet has one round at a time.
    pub const NAME: &str = "members";

    pub fn next(&self, view: &FleetView<'_>, seen: &Sighting) -> Next {
        let next = match (&self.phase, self.members.first()) {
            (Phase::Failed(_), _) => return Next::End,
            (Phase::Rebooting, Some(member)) => self.while_rebooting(view, member, seen),
            (_, member) => self.while_checking(view, member, seen),
        };
        let error = match next {
            next if self.is_recent(view.now) => return next,
            Next::Wait(awaited) => format!("it has waited 20 minutes: {awaited}"),
            // The round has stood still for too long. A further move or reboot would surprise the user.
            Next::Move(_) | Next::Reboot(_) => STALLED.to_owned(),
            Next::Store(record) if record.has_more_to_reboot() => STALLED.to_owned(),
            next => return next,
        };
        Next::Store(self.in_phase(Phase::Failed(error), view.now))
    }

    fn has_more_to_reboot(&self) -> bool {
        !self.members.is_empty() && !matches!(self.phase, Phase::Failed(_))
    }

    fn while_checking(
        &self,
        view: &FleetView<'_>,
        member: Option<&String>,
        seen: &Sighting,
    ) -> Next {
        if let Some(obstacle) = obstacles(view).into_iter().next() {
            return Next::Wait(obstacle);
        }
        if let Some(other) = member.and_then(|_| blocker(view, Kind::MemberReboot)) {
            return Next::Wait(format!("The reboot waits for {other}"));
        }
        match (&self.previous, member) {
            (Some(previous), _) if seen.healthy_for < SETTLE_TIME => Next::Wait(format!(
                "Member {previous} is back, and its apps must stay healthy for 20 seconds"
            )),
            (_, Some(member)) if !self.is_scheduled || is_allowed(view) => self
                .switch_over(view, member)
                .unwrap_or_else(|| self.begin_reboot(view, member, seen)),
            _ => Next::End,
        }
    }

    fn begin_reboot(&self, view: &FleetView<'_>, member: &str, seen: &Sighting) -> Next {
        // The acting agent may lose its role in the next phase. That ends its rounds, and the next ones send all data.
        match switchover::running_round(view, None) {
            Some(round) if seen.healthy_for < SETTLE_TIME + ROUND_WAIT => Next::Wait(round),
            _ => Next::Store(Self {
                agent_start: agent_start(view, member),
                ..self.in_phase(Phase::Rebooting, view.now)
            }),
        }
    }

    fn while_rebooting(&self, view: &FleetView<'_>, member: &str, seen: &Sighting) -> Next {
        let elapsed = view.now.since(self.since);
        let has_booted = match (
            seen.uptime,
            self.agent_start.as_ref().zip(agent_start(view, member)),
        ) {
            // IncusOS rounds its uptime down to seconds.
            (Some(uptime), _) => uptime + Duration::from_secs(1) < elapsed,
            (None, Some((before, now))) => *before != now,
            (None, None) => seen.was_down,
        };
        if seen.answers && has_booted {
            let phase = if let Some(version) = seen.update.failed_version() {
                Phase::Failed(format!(
                    "member {member} could not boot IncusOS {version}, and runs {} again",
                    seen.update.running
                ))
            } else if self.is_scheduled && seen.update.needs_reboot {
                Phase::Failed(format!(
                    "member {member} still needs a reboot after its reboot"
                ))
            } else {
                Phase::Checking
            };
            return Next::Store(Self {
                members: self.members[1..].to_vec(),
                previous: Some(member.to_owned()),
                ..self.in_phase(phase, view.now)
            });
        }
        if !view.members.is_empty() && view.members.iter().all(|one| one.name != member) {
            return Next::Store(self.in_phase(
                Phase::Failed(format!("member {member} was removed")),
                view.now,
            ));
        }
        if seen.answers
            && !seen.was_down
            && self
                .cancelled_at
                .is_some_and(|at| view.now.since(at) > SHUTDOWN_TIMEOUT)
        {
            return Next::End;
        }
        if seen.is_requested || self.cancelled_at.is_some() || !seen.answers {
            return Next::Wait(format!(
                "Member {member} has not come back from its reboot yet"
            ));
        }
        // A process that continues the round may do so minutes after the check.
        if let Some(other) = view
            .members
            .iter()
            .find(|one| one.name != member && one.status != MemberStatus::Online)
        {
            return Next::Store(self.in_phase(
                Phase::Failed(format!("member {} is no longer online", other.name)),
                view.now,
            ));
        }
        // Another operation may have begun between the check and the record of this phase.
        if blocker(view, Kind::MemberReboot).is_some() || !leaving(view, member).is_empty() {
            return Next::Store(self.in_phase(Phase::Checking, view.now));
        }
        if elapsed < ROLE_TIMEOUT
            && view
                .agents()
                .is_some_and(|agents| agents.substitute(member).is_some())
        {
            return Next::Wait(format!("The agent on {member} passes its role on"));
        }
        match switchover::running_round(view, Some(member)) {
            Some(round) if elapsed < ROUND_WAIT => Next::Wait(round),
            _ => Next::Reboot(member.to_owned()),
        }
    }

    #[must_use]
    pub fn in_phase(&self, phase: Phase, now: Moment) -> Self {
        Self {
            phase,
            since: now,
            ..self.clone()
        }
    }

    /// Returns the record that a cancelled process leaves: the agent sees a member that is going down back, and stops.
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

    /// Returns the members that are left, except those whose reboot another process has added to the history.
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

    /// Whether the round has failed so recently that the agent leaves the record, and begins no new round.
    pub(crate) fn blocks_next_round(&self, now: Moment) -> bool {
        matches!(self.phase, Phase::Failed(_)) && now.since(self.since) < FAILURE_RETENTION
    }

    pub fn note(&self, view: &FleetView<'_>) -> Finding {
        let finding = match &self.phase {
            Phase::Failed(error) => Finding {
                reason: Some(error.clone()),
                ..Finding::new(
                    "The rolling reboot has stopped",
                    "Correct the cause, and run `homelabctl reboot`. The agent begins no round for 20 hours.",
                )
            },
            _ if view.fleet.agent().is_none() && !self.is_recent(view.now) => Finding {
                reason: Some(STALLED.to_owned()),
                ..Finding::new(
                    "The rolling reboot has stopped",
                    "To begin a new round, run `homelabctl reboot`.",
                )
            },
            _ if self.members.is_empty() => Finding::new(
                "The rolling reboot waits for the apps of its last member",
                format!("{} has begun it.", self.by),
            ),
            Phase::Checking if let Some(other) = blocker(view, Kind::MemberReboot) => Finding::new(
                format!(
                    "The rolling reboot waits for {other}. Left: {}",
                    self.members.join(", ")
                ),
                format!("{} has begun it.", self.by),
            ),
            _ => Finding::new(
                format!(
                    "A rolling reboot is running. Left: {}",
                    self.members.join(", ")
                ),
                format!("{} has begun it.", self.by),
            ),
        };
        finding.since(self.since)
    }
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

fn agent_start(view: &FleetView<'_>, member: &str) -> Option<String> {
    let mut running = view
        .agents()?
        .seen
        .workloads
        .iter()
        .filter(|one| one.status == Status::Running);
    running
        .find(|one| one.member.as_deref().is_none_or(|name| name == member))
        .map(|agent| agent.started_at.clone())
}
