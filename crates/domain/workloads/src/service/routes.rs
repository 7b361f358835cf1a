//! Decides which workload each member's network forward should target, and which forwards must change.
//! Each member forwards to one of its own healthy replicas, because a forward can't leave its bridge.

mod arrival;
mod targets;

use core::ops::RangeInclusive;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::health::Verdict;
use domain_fleet::observation::network::{ForwardKey, Rule, ServiceState};
use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::service::{Port, Service, Transport, stable_hash};
use domain_spec::value::moment::Moment;

use crate::rollout::Inputs;

/// The listen ports of temporary forwards for health checks. They lie above Linux's range of ephemeral ports.
pub const CHECK_PORTS: RangeInclusive<u16> = 61_000..=65_535;

/// A change of the app's rules in one network forward.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The forward to change.
    pub listen: ForwardKey,
    /// All of the app's rules in this forward after the change.
    pub rules: Vec<Rule>,
    /// The new workload that takes over from a running one. The new workload must accept connections on every port on
    /// which the old workload did.
    pub successor: Option<String>,
    /// Whether the listen address is the member's own, so that programs on the member may already use the ports.
    pub is_on_host: bool,
    /// Whether this change removes the forward of a `service.address`. If so, another member must take over first.
    pub hands_over: bool,
}

/// The inputs for computing an app's routes.
pub(crate) struct Router<'a> {
    pub(crate) inputs: &'a Inputs<'a>,
    pub(crate) service_state: &'a ServiceState,
    /// The rollout record as it will be after the next steps.
    pub(crate) rollout_record: &'a RolloutRecord,
    /// The workloads that the next steps delete or restart.
    pub(crate) leaving: BTreeSet<&'a str>,
}

type Wanted = BTreeMap<ForwardKey, Vec<Rule>>;

impl Router<'_> {
    /// Returns the forwards that must change. `on_trial` lists the workloads whose health is being checked.
    pub(crate) fn changes(&self, on_trial: &[&Workload], now: Moment) -> Vec<Route> {
        let mut wanted = Wanted::new();
        // A stopped app leaves the member's ports to other programs, as a stopped container of Docker does.
        let is_served = |service: &&Service| {
            !self.inputs.rollout_record.is_stopped || service.address.is_some()
        };
        if let Some(service) = self.inputs.spec.service.as_ref().filter(is_served) {
            let targets = self.targets(service, on_trial).into_values();
            wanted.extend(targets.filter_map(|target| self.rules(service, target)));
        }
        for workload in on_trial {
            self.add_check(&mut wanted, workload, now);
        }
        let served: BTreeSet<_> = wanted.keys().map(|listen| listen.address).collect();
        let shares: BTreeMap<_, _> = self
            .service_state
            .network
            .shares(&self.service_state.owner)
            .collect();
        for listen in shares.keys() {
            wanted.entry((*listen).clone()).or_default();
        }
        wanted.retain(|listen, rules| {
            let share = shares.get(listen);
            let is_right = share.is_some_and(|share| !share.is_pending && share.rules == *rules);
            (!is_right || rules.iter().any(|rule| self.unrepaired(rule).is_some()))
                && is_reachable(self.inputs.observation, listen)
                && listen
                    .member
                    .iter()
                    .all(|member| self.inputs.is_open(member))
        });
        // If an address moves to another bridge on the same member, remove it from the old bridge first. A later pass
        // adds it to the new one.
        let bridges = |listen: &ForwardKey| {
            let same = |other: &&ForwardKey| {
                (&other.member, other.address) == (&listen.member, listen.address)
            };
            wanted.keys().filter(same).count()
        };
        let changing: BTreeSet<_> = wanted
            .keys()
            .filter(|listen| {
                bridges(listen) > 1 && !self.service_state.network.is_host(listen.address)
            })
            .cloned()
            .collect();
        wanted.retain(|listen, rules| rules.is_empty() || !changing.contains(listen));
        let route = |(listen, rules): (ForwardKey, Vec<Rule>)| {
            let target = rules.iter().find(|rule| !rule.is_check);
            let takes_over = |rule: &&Rule| {
                let mut before = shares
                    .get(&listen)
                    .into_iter()
                    .flat_map(|share| &share.rules);
                on_trial.iter().any(|one| one.name == rule.workload)
                    && before.any(|rule| self.leaving.contains(rule.workload.as_str()))
            };
            let successor = target.filter(takes_over).map(|rule| rule.workload.clone());
            let is_on_host = self.service_state.network.is_host(listen.address);
            Route {
                is_on_host,
                hands_over: !is_on_host
                    && rules.is_empty()
                    && served.contains(&listen.address)
                    && !changing.contains(&listen),
                listen,
                rules,
                successor,
            }
        };
        wanted.into_iter().map(route).collect()
    }

    /// Returns the verdict and start time of a misrouted or blocked endpoint of `rule`, unless the forward was already
    /// rewritten for that failure.
    pub(crate) fn unrepaired(&self, rule: &Rule) -> Option<(Verdict, Moment)> {
        let condition = self
            .inputs
            .observation
            .health
            .endpoints
            .get(&rule.workload)?;
        let failure = (condition.verdict, condition.since);
        let is_lost = matches!(condition.verdict, Verdict::Misrouted | Verdict::Blocked);
        (is_lost && self.inputs.rollout_record.rewrites.get(&rule.workload) != Some(&failure))
            .then_some(failure)
    }

    /// Returns a workload that should get traffic but can't, because the workload or its member has no IP address.
    pub(crate) fn without_address(&self) -> Option<&Workload> {
        let service = self.inputs.spec.service.as_ref()?;
        let mut targets = self.targets(service, &[]).into_values();
        targets.find(|one| one.status == Status::Running && self.rules(service, one).is_none())
    }

    fn rules(&self, service: &Service, workload: &Workload) -> Option<(ForwardKey, Vec<Rule>)> {
        let ServiceState { network, owner, .. } = self.service_state;
        // Incus forwards an address to one bridge only. So a workload on the app's former bridge keeps its former
        // endpoint, and the next generation gets the new one. In an isolated stack, the same address moves to the new
        // bridge instead.
        let is_isolated =
            self.inputs.spec.is_isolated || self.inputs.observation.is_isolated(&workload.name);
        if !is_isolated
            && self
                .service_state
                .is_on_own_bridge(self.inputs.observation, &workload.name)
                != network.uses_own_bridge(self.inputs.spec, owner)
        {
            return network.shares(owner).find_map(|(listen, share)| {
                let its = share
                    .rules
                    .iter()
                    .filter(|rule| rule.workload == workload.name && !rule.is_check);
                let its: Vec<Rule> = its.cloned().collect();
                (listen.member == workload.member && !its.is_empty()).then(|| (listen.clone(), its))
            });
        }
        let mut listen = self
            .service_state
            .on_member(self.inputs.observation, workload)?;
        listen.address = service.address.unwrap_or(listen.address);
        let fixed = self
            .service_state
            .link(self.inputs.observation, &workload.name)?
            .fixed;
        let target = fixed.or(self.service_state.leases.get(&workload.name).copied())?;
        let before = self.service_state.rules().map(|(_, rule)| rule);
        let before = before.filter(|rule| rule.workload == workload.name && !rule.is_check);
        let mut ports: Vec<Port> = before.map(|rule| rule.port).collect();
        // While `service.address` changes, two forwards list the same ports for this workload. Keep each port once.
        let mut listed = BTreeSet::new();
        ports.retain(|port| listed.insert((port.listen, port.protocol)));
        // A workload of an older spec keeps its forwarded ports, because it may not listen on the newly declared ports.
        if ports.is_empty() || self.inputs.is_up_to_date(workload) {
            ports.clone_from(&service.ports);
        }
        let rule = |port| Rule {
            port,
            workload: workload.name.clone(),
            target,
            is_check: false,
        };
        Some((listen, ports.into_iter().map(rule).collect()))
    }

    /// If this process has no route to `workload`, forwards a temporary port of the member to the health check's port.
    fn add_check(&self, wanted: &mut Wanted, workload: &Workload, now: Moment) -> Option<()> {
        self.service_state.unrouted.get(&workload.member)?;
        let is_shared = !self
            .service_state
            .is_on_own_bridge(self.inputs.observation, &workload.name);
        let checked = self.inputs.spec.health.check.port().filter(|_| is_shared)?;
        let target = *self.service_state.leases.get(&workload.name)?;
        let listen = self
            .service_state
            .on_member(self.inputs.observation, workload)?;
        let forward = self.service_state.network.forwards.get(&listen);
        let mut before = self.service_state.rules().map(|(_, rule)| rule);
        let before = before.find(|rule| rule.is_check && rule.workload == workload.name);
        // Derive the port from the current time, so that the next pass tries a different port if this port is in use.
        let start =
            stable_hash(&format!("{} {}", workload.name, now.0)) as usize % CHECK_PORTS.len();
        let numbers = before.map(|rule| rule.port.listen).into_iter();
        let port = numbers
            .chain(CHECK_PORTS.skip(start))
            .map(|listen| Port {
                listen,
                target: checked,
                protocol: Transport::Tcp,
            })
            .find(|port| {
                let mut own = wanted.get(&listen).into_iter().flatten();
                !own.any(|rule| rule.port.collides(*port))
                    && forward
                        .is_none_or(|one| one.holder(*port, &self.service_state.owner).is_none())
            })?;
        let rule = Rule {
            port,
            workload: workload.name.clone(),
            target,
            is_check: true,
        };
        wanted.entry(listen).or_default().push(rule);
        Some(())
    }
}

/// Whether the member that has this forward is online. Evacuated doesn't count: such a member may be switched off.
fn is_reachable(observation: &Observation, ForwardKey { member, .. }: &ForwardKey) -> bool {
    let mut workloads = observation.workloads.iter();
    member
        .as_ref()
        .is_none_or(|member| observation.is_online(member))
        && !workloads.any(|one| one.member == *member && !one.status.is_reachable())
}

/// Returns the changes that remove a destroyed app's ports from all forwards. Skips members that may be unreachable,
/// as long as the app still has workloads.
pub fn removals(observation: &Observation) -> Vec<Route> {
    let shares = observation
        .service_state
        .iter()
        .flat_map(|service_state| service_state.network.shares(&service_state.owner));
    shares
        .filter(|(listen, _)| observation.workloads.is_empty() || is_reachable(observation, listen))
        .map(|(listen, _)| Route {
            listen: listen.clone(),
            rules: Vec::new(),
            successor: None,
            is_on_host: false,
            hands_over: false,
        })
        .collect()
}

/// Whether a forward of an app is missing, leads to the wrong workload, or is left over.
pub fn need_repair(inputs: &Inputs<'_>) -> bool {
    inputs
        .observation
        .service_state
        .as_ref()
        .is_some_and(|service_state| {
            let leaving = BTreeSet::new();
            let router = Router {
                inputs,
                service_state,
                rollout_record: inputs.rollout_record,
                leaving,
            };
            let has_check_proxy = inputs
                .observation
                .nics
                .values()
                .any(|nics| nics.check_port.is_some());
            has_check_proxy
                || !router.changes(&[], Moment(0)).is_empty()
                || router.without_address().is_some()
        })
}

/// Returns the addresses that users connect to, such as `192.168.1.10:80`, ordered by replica and then by port.
///
/// An offline member is left out only if another one serves the app. Otherwise an apply during the outage would take
/// the app out of its clients' configuration, and they would miss its return.
pub fn endpoints(observation: &Observation) -> Vec<String> {
    let serving = endpoints_of(observation, |one| one.status != Status::Lost);
    if serving.is_empty() {
        endpoints_of(observation, |_| true)
    } else {
        serving
    }
}

/// Returns the endpoints on the members of the workloads that match.
fn endpoints_of(observation: &Observation, matches: fn(&Workload) -> bool) -> Vec<String> {
    let rules = observation
        .service_state
        .iter()
        .flat_map(ServiceState::rules);
    let located = rules
        .filter(|(_, rule)| !rule.is_check)
        .filter_map(|(listen, rule)| {
            let mut workloads = observation.workloads.iter();
            let first = workloads.position(|one| one.member == listen.member && matches(one))?;
            Some((first, format!("{}:{}", listen.address, rule.port)))
        });
    let mut located: Vec<_> = located.collect();
    located.sort_by_key(|(first, _)| *first);
    located.into_iter().map(|(_, endpoint)| endpoint).collect()
}
