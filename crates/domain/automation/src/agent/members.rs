//! Decides which cluster members have failed, and on which members the agent must not change anything.

use core::time::Duration;

use domain_fleet::observation::{Member, MemberStatus, Observation, Workload};
use domain_fleet::store::fence::FenceRecord;
use domain_fleet::store::history::{self, EventKind};
use domain_fleet::view::FleetView;
use domain_workloads::rollout::policy::Limits;
use domain_workloads::rollout::silence::SILENCE_TIMEOUT;

use super::schedule::Schedule;
use super::{Agent, RETRY_INTERVAL};

/// A member counts as failed once the agent has seen it Offline for this long, without a failed read in between.
/// The time of slow reads doesn't count.
const OFFLINE_TIME: Duration = Duration::from_secs(30);

/// After an orderly shutdown, apps without a `service.address` wait this long for their member. Their endpoints would
/// change if they moved.
const REBOOT_TIME: Duration = Duration::from_secs(600);

/// How long the agent stays off a new member, so that the apply that joins it can finish. A workload on the member
/// would block changes to its storage settings.
const SETUP_TIME: Duration = Duration::from_secs(180);

/// Whether an apply may still be setting up `member`. Incus lists a new member before the apply publishes its entry.
fn may_be_joining(view: &FleetView<'_>, agents: &Observation, member: &Member) -> bool {
    let mut created = view.fleet.members.iter();
    let is_here = |one: &Workload| one.member.as_ref() == Some(&member.name);
    let entry = view.fleet.members.get(&member.name);
    entry.is_none_or(|entry| entry.created.is_none())
        && !agents.workloads.iter().any(is_here)
        && created.any(|(_, entry)| entry.created.is_some())
}

impl Agent {
    /// Returns the failures and returns of members that the history doesn't have yet.
    pub(super) fn member_events(
        &self,
        view: &FleetView<'_>,
        limits: &Limits,
    ) -> Vec<history::Event> {
        let event = |member: &Member| {
            let subject = history::of_member(&member.name);
            let mut events = view
                .fleet
                .history
                .values()
                .filter(|event| event.subject == subject);
            let last =
                events.rfind(|event| matches!(event.kind, EventKind::Failure | EventKind::Return));
            let has_failed = last.is_some_and(|event| event.kind == EventKind::Failure);
            let author = self.author(view);
            if has_failed {
                (member.status == MemberStatus::Online)
                    .then(|| author.event(EventKind::Return, subject, "is online again"))
            } else {
                let reason = if self.rebooting.contains(&member.name) {
                    "it has shut down"
                } else {
                    "it doesn't answer"
                };
                (limits.failed.contains(&member.name)
                    && view.fleet.rebooting() != Some(&member.name))
                .then(|| {
                    author
                        .event(EventKind::Failure, subject, "is offline")
                        .because(reason)
                })
            }
        };
        view.members.iter().filter_map(event).collect()
    }

    /// Returns the limits that follow from the members' states. `agents` is the observation of the agent app.
    pub(super) fn member_limits(&mut self, view: &FleetView<'_>, agents: &Observation) -> Limits {
        let mut limits = Limits::default();
        // A running task may see a joining member before the next pass does.
        limits
            .closed
            .extend(view.fleet.pending_members().map(|(name, _)| name.clone()));
        let away = core::mem::take(&mut self.away);
        self.rebooting.clear();
        self.booting.clear();
        // After a power cut of the site, a member that this agent has never seen online may still be booting.
        let has_just_booted = agents
            .workload(&self.instance)
            .is_some_and(|own| own.restarted);
        let online = view
            .members
            .iter()
            .filter(|member| member.status == MemberStatus::Online);
        self.seen_online
            .extend(online.map(|member| member.name.clone()));
        for member @ Member { name, status, .. } in view.members {
            let entry = view.fleet.members.get(name);
            let is_rebooted = view.fleet.rebooting() == Some(name);
            let is_changing = is_rebooted || entry.is_some_and(|entry| entry.deleted.is_some());
            let has_returned = *status == MemberStatus::Online && away.contains(name);
            if has_returned {
                self.timers.wake_in(RETRY_INTERVAL);
            }
            if *status != MemberStatus::Online {
                self.away.insert(name.clone());
            }
            if *status != MemberStatus::Offline
                && (has_returned || is_changing || *status != MemberStatus::Online)
            {
                limits.closed.insert(name.clone());
            }
            if *status == MemberStatus::Online
                && may_be_joining(view, agents, member)
                && !self.timers.has_lasted(format!("{name} is new"), SETUP_TIME)
            {
                limits.closed.insert(name.clone());
            }
            let patience = match status {
                MemberStatus::Offline => OFFLINE_TIME,
                _ if view.is_evacuated_and_silent(member) => SILENCE_TIMEOUT,
                _ => continue,
            };
            let mut is_off_for =
                |time| self.evidence.has_lasted(format!("{name} is offline"), time);
            let evidence =
                domain_protection::recovery::fence(view, name).map(FenceRecord::evidence);
            if is_off_for(patience) || evidence.is_some() {
                limits.failed.insert(name.clone());
            }
            limits
                .fenced
                .extend(evidence.map(|evidence| (name.clone(), evidence)));
            // Incus stops the agent first when its member shuts down. A power cut sends no event.
            let mut here = agents
                .workloads
                .iter()
                .filter(|one| one.member.as_ref() == Some(name));
            if has_just_booted && !self.seen_online.contains(name) && !is_off_for(REBOOT_TIME) {
                self.booting.insert(name.clone());
            }
            if (is_rebooted || here.any(|agent| self.stops.has_no_requestor(&agent.name)))
                && !is_off_for(REBOOT_TIME)
            {
                self.rebooting.insert(name.clone());
            }
        }
        // A member has gone offline or come back. Failed tasks may succeed now, so end their backoff.
        if away != self.away {
            self.schedule = Schedule::default();
        }
        limits
    }
}
