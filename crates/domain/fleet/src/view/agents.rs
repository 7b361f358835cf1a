//! Looks up the agents, which are the workloads of the agent app, and decides which of them may be the *acting agent*:
//! the only one that changes apps.

use std::collections::BTreeMap;

use crate::observation::{Observation, Probe, Status, Workload};
use crate::store::AppRecord;
use crate::store::lead::LeadRecord;

/// The agents of a fleet.
#[derive(Debug, Clone, Copy)]
pub struct Agents<'a> {
    /// The stored record of the agent app.
    pub record: &'a AppRecord,
    pub observation: &'a Observation,
    /// The record that names the acting agent.
    pub lead: Option<&'a LeadRecord>,
}

impl<'a> Agents<'a> {
    /// Returns the acting agent. Returns `None` if that agent has stopped or restarted, or if its member is Offline.
    pub fn holder(&self) -> Option<&'a Workload> {
        let lead = self.lead?;
        let holder = self.observation.workload(&lead.instance)?;
        let runs = holder.status == Status::Running && holder.started_at == lead.start;
        ((runs || holder.status == Status::Unknown) && self.may_act(holder)).then_some(holder)
    }

    /// Returns the `primary` machine. If it is set, only the agent on that machine may act.
    pub fn primary(&self) -> Option<&'a str> {
        self.record.spec()?.primary.as_deref()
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
            } else if !self.observation.ready.contains(&agent.name) {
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
            .observation
            .workloads
            .iter()
            .filter(|one| probes.contains_key(&one.name));
        asked
            .filter_map(|one| Some((one.name.clone(), objection(one)?)))
            .collect()
    }

    pub fn may_act(&self, agent: &Workload) -> bool {
        let is_primary = |primary| agent.place.machine() == Some(primary);
        self.primary().is_none_or(is_primary)
            && agent
                .member
                .as_ref()
                .is_none_or(|member| self.observation.is_online(member))
            && !self.record.rollout_record.is_pending_delete(agent)
            && !self.is_rejected(agent)
    }

    /// Whether `agent` is the new agent in an upgrade: the older generation that it replaces is still running.
    pub fn is_new(&self, agent: &Workload) -> bool {
        self.observation.workloads.iter().any(|old| {
            old.place == agent.place
                && old.generation < agent.generation
                && old.status == Status::Running
                && !self.record.rollout_record.is_pending_delete(old)
        })
    }

    /// Whether `agent` is the new agent in an upgrade and runs the latest spec. An unreadable spec counts as a match.
    pub fn is_on_trial(&self, agent: &Workload) -> bool {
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
        self.observation.workloads.iter().find(|agent| {
            !is_there(agent)
                && agent.status == Status::Running
                && self.observation.ready.contains(&agent.name)
                && self.may_act(agent)
        })
    }

    /// Returns the upgraded agent that should replace `own` as the acting agent.
    pub fn successor(&self, own: &Workload) -> Option<&'a Workload> {
        self.observation.workloads.iter().find(|agent| {
            agent.spec != own.spec
                && self.observation.ready.contains(&agent.name)
                && self.is_on_trial(agent)
                && self.may_act(agent)
        })
    }
}
