//! Decides which members can serve an app's own LAN address (`service.address`), and finds the workload behind it.
//! Every member with a healthy replica has an Incus network forward for the address. The agents of those members elect
//! the one that answers ARP for it.

pub mod election;
pub(crate) mod handover;
pub mod lan;
pub mod migration;
pub mod silence;

use core::time::Duration;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use domain_fleet::observation::network::ForwardKey;
use domain_fleet::observation::{Observation, Status, Workload};

/// The program in the agent's image that moves app addresses to other members. It waits for open connections to finish.
pub const HAND_OVER: &str = "/sbin/hand-over";

/// Added to a member's rank while we change its network forward, so that the member waits 10 s longer to take over an
/// address. We write each change twice, and on Incus 7.0 the second write can briefly delete the forward.
const PENDING_RANK_PENALTY: usize = 20;

/// A member's entry in the election that decides which member answers ARP for one `service.address`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidacy {
    /// The takeover order. The member with rank 0 takes over first.
    pub rank: usize,
    /// How long open connections may take to finish.
    pub drain: Duration,
    /// The workloads that the member's forward leads to.
    pub workloads: BTreeSet<String>,
}

/// Returns the addresses of an app that `member` can serve. `agents` is the observation of the agent app.
pub fn candidacies(
    app: &Observation,
    agents: &Observation,
    member: &Option<String>,
    drain: Duration,
) -> Vec<(Ipv4Addr, Candidacy)> {
    let Some(service_state) = &app.service_state else {
        return Vec::new();
    };
    let listens = service_state.rules().map(|(listen, _)| listen);
    let listens: BTreeSet<&ForwardKey> = listens
        .filter(|listen| !service_state.network.is_host(listen.address))
        .collect();
    // Match workloads to a forward by member, not by name: the forward's target may be newer than `app.workloads`.
    let position = |listen: &ForwardKey| {
        app.workloads
            .iter()
            .position(|one| one.member == listen.member && one.status == Status::Running)
    };
    // A member counts as healthy only if it has an agent that could take the address.
    let is_healthy = |listen: &ForwardKey| {
        let mut targets = service_state.rules().filter(|(other, _)| *other == listen);
        agents
            .workloads
            .iter()
            .any(|one| one.member == listen.member && one.status == Status::Running)
            && position(listen).is_some()
            && targets.all(|(_, rule)| app.health.failure(&rule.workload).is_none())
    };
    // Compare health only if a check has failed. While all replicas are healthy, the agents need not know which other
    // agents run.
    let has_failure = app.health.has_failure();
    // Prefer members with a running replica, and then those with a healthy one. If none runs, prefer online members,
    // where the next replica can start.
    let fitness = |listen: &ForwardKey| {
        let is_open = listen
            .member
            .as_ref()
            .is_none_or(|name| app.is_online(name));
        (
            position(listen).is_some(),
            has_failure && is_healthy(listen),
            is_open,
        )
    };
    let best = listens.iter().copied().map(fitness).max();
    let mut fit: Vec<&ForwardKey> = listens
        .into_iter()
        .filter(|listen| Some(fitness(listen)) == best)
        .collect();
    fit.sort_by_key(|listen| position(listen));
    let own = fit
        .into_iter()
        .enumerate()
        .filter(|(_, listen)| listen.member == *member);
    own.map(|(rank, listen)| {
        let mut shares = service_state.network.shares(&service_state.owner);
        let is_pending = shares.any(|(other, share)| other == listen && share.is_pending);
        let rank = if is_pending {
            rank + PENDING_RANK_PENALTY
        } else {
            rank
        };
        let rules = service_state.rules().filter(|(other, _)| *other == listen);
        let workloads = rules.map(|(_, rule)| rule.workload.clone()).collect();
        (
            listen.address,
            Candidacy {
                rank,
                drain,
                workloads,
            },
        )
    })
    .collect()
}

/// Returns the members whose agents answer ARP for `address`. More than one means that the agents don't receive each
/// other's packets.
pub fn holders(address: Ipv4Addr, agents: &Observation) -> BTreeSet<&str> {
    let holds = |agent: &&Workload| {
        agents.ready.contains(&agent.name)
            && agents.announced.contains(&(agent.name.clone(), address))
    };
    agents
        .workloads
        .iter()
        .filter(holds)
        .filter_map(|agent| agent.member.as_deref())
        .collect()
}

/// Returns the workload that currently receives the traffic for `address`.
pub fn target<'a>(
    address: Ipv4Addr,
    app: &'a Observation,
    agents: &Observation,
) -> Option<&'a Workload> {
    let answers = |agent: &&Workload| {
        agent.status == Status::Running && agents.announced.contains(&(agent.name.clone(), address))
    };
    agents.workloads.iter().filter(answers).find_map(|agent| {
        let mut rules = app.service_state.as_ref()?.rules();
        let (_, rule) =
            rules.find(|(listen, _)| listen.address == address && listen.member == agent.member)?;
        app.workload(&rule.workload)
            .filter(|one| one.member == agent.member)
    })
}
