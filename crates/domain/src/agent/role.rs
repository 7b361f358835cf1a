//! Leader election among the agents. The profile `lead.r<N>` with the highest N names the acting agent.
//!
//! In an upgrade, the acting agent hands the role to the first new agent, and takes it back if the new agent doesn't
//! act. The rollout keeps the old agent until the new one has acted.

use core::time::Duration;
use std::collections::BTreeMap;

use super::timers::Timers;
use super::{RESYNC_INTERVAL, RETRY_INTERVAL};
use crate::app::observation::{Observation, Probe, Status, Workload};
use crate::store::AppRecord;
use crate::store::lead::LeadRecord;
use crate::store::run::HEARTBEAT_TIMEOUT;
use crate::value::moment::Moment;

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

/// The agents of a fleet.
#[derive(Debug, Clone, Copy)]
pub struct Agents<'a> {
    /// The stored record of the agent app.
    pub record: &'a AppRecord,
    pub seen: &'a Observation,
    /// The record that names the acting agent.
    pub lead: Option<&'a LeadRecord>,
}

impl<'a> Agents<'a> {
    /// Returns the acting agent. Returns `None` if that agent has stopped or restarted, or if its member is Offline.
    pub fn holder(&self) -> Option<&'a Workload> {
        let lead = self.lead?;
        let holder = self.seen.workload(&lead.instance)?;
        let runs = holder.status == Status::Running && holder.started_at == lead.start;
        ((runs || holder.status == Status::Unknown) && self.may_act(holder)).then_some(holder)
    }

    /// Returns the `primary` machine. If it is set, only the agent on that machine may act.
    pub fn primary(&self) -> Option<&'a str> {
        self.record.spec()?.primary.as_deref()
    }

    /// `rebooting` is the member that a rolling reboot is taking down.
    pub(super) fn role(
        &self,
        own: &Workload,
        rebooting: Option<&str>,
        timers: &mut Timers,
        now: Moment,
    ) -> Role {
        if !own.ever_started || own.status != Status::Running {
            timers.wake_in(RETRY_INTERVAL);
            return Role::Follow;
        }
        if self.record.is_destroyed() || !self.may_act(own) {
            return Role::Follow;
        }
        let claim = |agent: &Workload, rejected| {
            Role::Claim(LeadRecord {
                instance: agent.name.clone(),
                start: agent.started_at.clone(),
                counter: 0,
                at: now,
                rejected,
            })
        };
        let Some(lead) = self.lead else {
            return claim(own, None);
        };
        if let Some(holder) = self.holder() {
            if holder.name == own.name {
                let substitute = || self.substitute(rebooting?);
                return match self.successor(own).or_else(substitute) {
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
        if self.is_new(own)
            && !timers.has_lasted(format!("no agent follows {lead:?}"), 2 * RESYNC_INTERVAL)
        {
            return Role::Follow;
        }
        let before = self.seen.workload(&lead.instance);
        if before.is_some_and(|before| self.is_on_trial(before) && before.spec != own.spec) {
            claim(own, Some(self.record.revision()))
        } else {
            claim(own, lead.rejected)
        }
    }

    /// Returns a failing health check, by instance name, for each new agent that has not yet shown that it can work.
    pub fn health_overrides(&self, probes: &BTreeMap<String, Probe>) -> BTreeMap<String, Probe> {
        let has_counted = self.lead.is_some_and(|lead| lead.counter > 0);
        let proven = self
            .holder()
            .filter(|_| has_counted)
            .map(|holder| &holder.spec);
        let objection = |agent: &Workload| {
            if self.is_rejected(agent) {
                Some(Probe::Unfit(
                    "the new agent became the acting agent, but then stopped or did not complete a pass"
                        .to_owned(),
                ))
            } else if !self.seen.ready.contains(&agent.name) {
                Some(Probe::Unhealthy(
                    "the agent has not read the cluster yet; check `socket` in the agent's `homelab_app`".to_owned(),
                ))
            } else if self.is_new(agent) && self.may_act(agent) && proven != Some(&agent.spec) {
                Some(Probe::Unhealthy(
                    "no agent of the new version has acted yet".to_owned(),
                ))
            } else {
                None
            }
        };
        let asked = self
            .seen
            .workloads
            .iter()
            .filter(|one| probes.contains_key(&one.name));
        asked
            .filter_map(|one| Some((one.name.clone(), objection(one)?)))
            .collect()
    }

    fn may_act(&self, agent: &Workload) -> bool {
        let is_primary = |primary| agent.place.machine() == Some(primary);
        self.primary().is_none_or(is_primary)
            && agent
                .member
                .as_ref()
                .is_none_or(|member| self.seen.is_online(member))
            && !self.record.work.is_pending_delete(agent)
            && !self.is_rejected(agent)
    }

    /// Whether `agent` is the new agent in an upgrade: the older generation that it replaces is still running.
    fn is_new(&self, agent: &Workload) -> bool {
        self.seen.workloads.iter().any(|old| {
            old.place == agent.place
                && old.generation < agent.generation
                && old.status == Status::Running
                && !self.record.work.is_pending_delete(old)
        })
    }

    /// Whether `agent` is the new agent in an upgrade and runs the latest spec. An unreadable spec counts as a match.
    fn is_on_trial(&self, agent: &Workload) -> bool {
        self.is_new(agent)
            && self
                .record
                .spec()
                .is_none_or(|spec| spec.hash() == agent.spec)
    }

    fn is_rejected(&self, agent: &Workload) -> bool {
        self.lead.and_then(|lead| lead.rejected) == Some(self.record.revision())
            && self.is_new(agent)
    }

    /// If the acting agent is on `member`, returns an agent that can act while that member reboots.
    pub fn substitute(&self, member: &str) -> Option<&'a Workload> {
        let is_there = |agent: &Workload| agent.member.as_deref() == Some(member);
        self.holder().filter(|holder| is_there(holder))?;
        self.seen.workloads.iter().find(|agent| {
            !is_there(agent)
                && agent.status == Status::Running
                && self.seen.ready.contains(&agent.name)
                && self.may_act(agent)
        })
    }

    /// Returns the upgraded agent that should replace `own` as the acting agent.
    fn successor(&self, own: &Workload) -> Option<&'a Workload> {
        self.seen.workloads.iter().find(|agent| {
            agent.spec != own.spec
                && self.seen.ready.contains(&agent.name)
                && self.is_on_trial(agent)
                && self.may_act(agent)
        })
    }
}
