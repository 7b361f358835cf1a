//! Decides which addresses follow a virtual machine through a live migration.
//!
//! The virtual machine keeps its open connections, so no draining is needed. The agent of the new member copies the
//! Incus network forward before the guest runs there, and takes over the address when the guest sends its first packet.

use std::collections::BTreeSet;

use domain_fleet::observation::network::{ForwardKey, Rule};
use domain_fleet::observation::{Observation, Status};
use domain_spec::app::AppSpec;

use super::Candidacy;

/// What a member needs to take over the address of a virtual machine that migrates to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrival {
    pub workload: String,
    /// The name of the NIC to which the forward leads.
    pub device: String,
    /// The marker that identifies the app as the owner in a network forward.
    pub owner: String,
    /// The forward on the new member.
    pub listen: ForwardKey,
    pub rules: Vec<Rule>,
    pub candidacy: Candidacy,
}

/// Whether the agents move the app's address in a live migration.
pub fn is_followed(spec: &AppSpec) -> bool {
    spec.live_migration && spec.address().is_some()
}

/// Returns what `member` must set up if the virtual machine that gets the app's traffic migrates to it. Returns `None`
/// for a member that forwards to another replica, because a forward has only one target.
pub fn arrival(
    spec: &AppSpec,
    app: &Observation,
    agents: &Observation,
    member: &Option<String>,
) -> Option<Arrival> {
    let service = spec.service.as_ref().filter(|_| is_followed(spec))?;
    let (address, state) = (service.address?, app.service_state.as_ref()?);
    let rules = || {
        state
            .rules()
            .filter(|(listen, _)| listen.address == address)
    };
    let targets = BTreeSet::from_iter(rules().map(|(_, rule)| &rule.workload));
    // If there is only one target, don't rely on the agent that announced the address, because an evacuation stops that
    // agent.
    let machine = match Vec::from_iter(targets)[..] {
        [only] => app.workload(only)?,
        _ => super::target(address, app, agents)?,
    };
    let is_taken =
        rules().any(|(listen, rule)| listen.member == *member && rule.workload != machine.name);
    if is_taken || machine.member == *member || machine.status != Status::Running {
        return None;
    }
    let current = Vec::from_iter(rules().filter(|(listen, _)| listen.member == machine.member));
    Some(Arrival {
        workload: machine.name.clone(),
        device: state.link(app, &machine.name)?.device.clone(),
        owner: state.owner.clone(),
        listen: ForwardKey {
            member: member.clone(),
            ..current.first()?.0.clone()
        },
        rules: current.into_iter().map(|(_, rule)| rule.clone()).collect(),
        candidacy: Candidacy {
            rank: 0,
            drain: service.drain,
            workloads: [machine.name.clone()].into(),
        },
    })
}

/// Whether Incus is migrating a virtual machine to which two members forward. A rollout must then leave both forwards
/// alone.
pub(crate) fn is_under_way(spec: &AppSpec, app: &Observation) -> bool {
    let mut rules = app.service_state.iter().flat_map(|state| state.rules());
    is_followed(spec)
        && rules.any(|(listen, rule)| {
            app.pending.contains(&rule.workload)
                && app
                    .workload(&rule.workload)
                    .is_some_and(|one| one.member != listen.member)
        })
}
