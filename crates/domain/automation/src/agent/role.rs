//! Leader election among the agents. The profile `lead.r<N>` with the highest N names the acting agent.
//!
//! In an upgrade, the acting agent hands the role to the first new agent, and takes it back if the new agent doesn't
//! act. The rollout keeps the old agent until the new one has acted.

use core::time::Duration;

use domain_fleet::observation::{Status, Workload};
use domain_fleet::store::lead::LeadRecord;
use domain_fleet::store::run::HEARTBEAT_TIMEOUT;
use domain_fleet::view::RESYNC_INTERVAL;
use domain_fleet::view::agents::Agents;
use domain_spec::value::moment::Moment;

use super::RETRY_INTERVAL;
use super::timers::Timers;

/// The time that a new leader has to complete its first pass.
const FIRST_PASS_TIMEOUT: Duration = Duration::from_secs(60);

/// An agent's role in the current pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    /// The agent only reads.
    Follow,
    /// The agent is the leader and changes the cluster. `Some` holds a heartbeat to write after the pass.
    Act(Option<LeadRecord>),
    /// The agent writes this record, to become the leader or to make its successor the leader.
    Claim(LeadRecord),
}

/// Decides this agent's role. `rebooting` is the member that a rolling reboot is taking down. `is_slow` says whether
/// the read was slow.
pub(super) fn role(
    agents: &Agents<'_>,
    own: &Workload,
    rebooting: Option<&str>,
    (timers, is_slow): (&mut Timers, bool),
    now: Moment,
) -> Role {
    if !own.ever_started || own.status != Status::Running {
        timers.wake_in(RETRY_INTERVAL);
        return Role::Follow;
    }
    if agents.record.is_destroyed() || !agents.may_act(own) {
        return Role::Follow;
    }
    let claim = |agent: &Workload, rejected| {
        Role::Claim(LeadRecord {
            instance: agent.name.clone(),
            start: agent.started_at.clone(),
            counter: 0,
            at: now,
            rejected,
            unknown: Default::default(),
        })
    };
    let Some(lead) = agents.lead else {
        return claim(own, None);
    };
    if let Some(holder) = agents.holder() {
        if holder.name == own.name {
            let substitute = || agents.substitute(rebooting?);
            return match agents.successor(own).or_else(substitute) {
                Some(successor) => claim(successor, lead.rejected),
                None => Role::Act(lead.incremented(now)),
            };
        }
        let patience = if lead.counter == 0 {
            FIRST_PASS_TIMEOUT
        } else {
            HEARTBEAT_TIMEOUT
        };
        if !timers.has_lasted(format!("{lead:?}"), patience) {
            return Role::Follow;
        }
    }
    // During an upgrade, a new agent waits, so that an agent of the old version can become the acting agent first.
    if agents.is_new(own)
        && !timers.has_lasted(format!("no agent follows {lead:?}"), 2 * RESYNC_INTERVAL)
    {
        return Role::Follow;
    }
    let before = agents.observation.workload(&lead.instance);
    if is_slow && before.is_some_and(|before| !before.status.is_reachable()) {
        return Role::Follow;
    }
    if before.is_some_and(|before| agents.is_on_trial(before) && before.spec != own.spec) {
        claim(own, Some(agents.record.revision()))
    } else {
        claim(own, lead.rejected)
    }
}
