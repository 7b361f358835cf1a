//! Decides which members have failed, and on which members the agent changes nothing.

use core::time::Duration;

use super::schedule::Schedule;
use super::{Agent, FleetView, RETRY_INTERVAL};
use crate::app::observation::{Member, MemberStatus, Observation};
use crate::app::rollout::policy::Limits;
use crate::app::rollout::silence::SILENCE_TIMEOUT;

/// A member counts as failed once the agent has seen it Offline for this long, without a failed read in between.
const OFFLINE_TIME: Duration = Duration::from_secs(30);

/// After an orderly shutdown, apps without a `service.address` wait this long for their member. Their endpoints would
/// change if they moved.
const REBOOT_TIME: Duration = Duration::from_secs(600);

impl Agent {
    /// Returns the limits that follow from the members' states. `agents` is the observation of the agent app.
    pub(super) fn member_limits(&mut self, view: &FleetView<'_>, agents: &Observation) -> Limits {
        let mut limits = Limits::default();
        let away = core::mem::take(&mut self.away);
        self.rebooting.clear();
        for member @ Member { name, status, .. } in view.members {
            let entry = view.fleet.members.get(name);
            let leaves = entry.is_some_and(|entry| entry.deleted.is_some());
            let has_returned = *status == MemberStatus::Online && away.contains(name);
            if has_returned {
                self.timers.wake_in(RETRY_INTERVAL);
            }
            if *status != MemberStatus::Online {
                self.away.insert(name.clone());
            }
            if *status != MemberStatus::Offline
                && (has_returned || leaves || *status != MemberStatus::Online)
            {
                limits.closed.insert(name.clone());
            }
            let patience = match status {
                MemberStatus::Offline => OFFLINE_TIME,
                _ if view.is_evacuated_and_silent(member) => SILENCE_TIMEOUT,
                _ => continue,
            };
            let mut is_off_for = |time| self.timers.has_lasted(format!("{name} is offline"), time);
            if is_off_for(patience) {
                limits.failed.insert(name.clone());
            }
            // Incus stops the agent first when its member shuts down. A power cut sends no event.
            let mut here = agents
                .workloads
                .iter()
                .filter(|one| one.member.as_ref() == Some(name));
            if here.any(|agent| self.stops.has_no_requestor(&agent.name))
                && !is_off_for(REBOOT_TIME)
            {
                self.rebooting.insert(name.clone());
            }
        }
        // A member has gone offline or come back. Failed jobs may succeed now, so end their backoff.
        if away != self.away {
            self.schedule = Schedule::default();
        }
        limits
    }
}
