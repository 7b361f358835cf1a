//! Tracks the DHCP leases and traffic counters of workloads, and the routes to them, across the passes of a rollout.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_fleet::observation::network::{Network, ServiceState};
use domain_fleet::observation::{Link, Nics, Observation, Status, Workload};
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::service::Transport;
use domain_workloads::rollout::{Inputs, to_reach};
use domain_workloads::service::detour::{self, Detour};
use domain_workloads::service::drain::Drain;
use domain_workloads::service::routes::CHECK_PORTS;
use incus::instance::{self, InstanceState};
use tokio::time::Instant;

use super::check::port_conflicts;
use super::concerns;
use super::has_open_connections;
use super::network;
use super::of_app;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::dialer::{CONNECT_TIMEOUT, Dialer, is_unreachable};
use crate::error::Error;
use crate::observe::Listing;
use crate::store;

/// How long a rollout waits at its end for a running workload to get an address.
const LEASE_TIMEOUT: Duration = Duration::from_secs(15);

/// The network state that one rollout keeps between passes.
#[derive(Default)]
pub(crate) struct Tracker {
    network: Option<Arc<Network>>,
    /// The state of each run (start to stop) of a workload, keyed by the workload's name and start time.
    runs: BTreeMap<(String, String), Run>,
    /// How checks reach the workloads to which this process has no route, by member.
    detours: BTreeMap<Option<String>, Detour>,
}

/// One workload, from its start to its stop.
struct Run {
    seen_at: Instant,
    lease: Option<Ipv4Addr>,
    is_route_tested: bool,
    drain: Option<(Instant, Drain)>,
}

impl Tracker {
    /// Reads the app's forwards, leases and routes. `None` if the app needs neither forwards nor fixed addresses.
    ///
    /// # Errors
    /// If no endpoint answers, or if another app has published the same port concurrently and takes precedence.
    pub(crate) async fn observe(
        &mut self,
        context: &Context,
        inputs: &Inputs<'_>,
        facts: &Facts,
        listing: &Listing,
    ) -> Result<Option<ServiceState>, Error> {
        let cluster = &context.cluster;
        let Inputs {
            spec,
            observation,
            rollout_record,
            ..
        } = *inputs;
        let has_forwards = concerns(spec, rollout_record);
        let has_links = observation.nics.values().any(|nics| !nics.links.is_empty());
        let checked_port = spec
            .health
            .check
            .port()
            .filter(|_| has_links && spec.health.address.is_none());
        let keeps_address =
            spec.strategy() == Strategy::StopReplace && (has_links || has_link(spec, facts));
        let drain_times = spec.drain_times();
        if !has_forwards && !keeps_address && drain_times.is_none() && checked_port.is_none() {
            return Ok(None);
        }
        let network = match &self.network {
            Some(network) if !has_forwards && self.unrouted().is_empty() => Arc::clone(network),
            _ => Arc::clone(self.network.insert(network(cluster, listing).await?)),
        };
        let mut service_state = of_app(network, &cluster.project, &spec.name);
        if !spec.ports().iter().all(|port| {
            service_state
                .network
                .forwards_to(&service_state.owner, spec.address(), *port)
        }) {
            let fleet = store::read_fleet(cluster).await?;
            Error::unless_empty(
                &spec.name,
                port_conflicts(cluster, spec, &fleet, &service_state.network),
            )?;
        }
        let running = || {
            observation
                .workloads
                .iter()
                .filter(|one| one.status == Status::Running)
        };
        if spec.service.is_some() || keeps_address {
            service_state.nic =
                service_state
                    .network
                    .nic(spec, &service_state.owner, &facts.profiles);
            service_state.needs_lease =
                service_state.nic.is_some() && (spec.service.is_some() || spec.stack.is_some());
            service_state.neighbours = neighbours(facts, listing, observation);
            service_state.taken = service_state
                .neighbours
                .iter()
                .filter_map(|(_, link)| link.fixed)
                .collect();
            service_state
                .taken
                .extend(recorded(cluster, &spec.name).await?);
            for workload in running() {
                self.lease(cluster, workload, observation, &mut service_state)
                    .await;
            }
        }
        if let Some(times) = drain_times {
            for workload in running() {
                let is_leaving = (rollout_record.is_pending_delete(workload)
                    || rollout_record.must_restart(workload))
                    && !service_state.targets().contains(workload.name.as_str());
                if !is_leaving {
                    self.run(workload).drain = None;
                } else if self
                    .is_drained(cluster, workload, observation, spec, times)
                    .await
                {
                    service_state.drained.insert(workload.name.clone());
                }
            }
        }
        if let Some(port) = checked_port {
            for workload in to_reach(inputs) {
                self.lease(cluster, workload, observation, &mut service_state)
                    .await;
                self.test_route(context, inputs, facts, (workload, port), &service_state)
                    .await?;
            }
        }
        service_state.unrouted = self.unrouted();
        let has_forwards = has_forwards || !service_state.unrouted.is_empty();
        // Wait for a workload's DHCP lease only if a forward or a stack's hosts file needs the address.
        service_state.awaits_lease &= has_forwards || spec.stack.is_some() && keeps_address;
        Ok((has_forwards || keeps_address || drain_times.is_some()).then_some(service_state))
    }

    pub(crate) fn is_checked_from_inside(&self, workload: &Workload) -> bool {
        self.detours.get(&workload.member) == Some(&Detour::Inside)
    }

    /// Returns the members whose workloads are checked through a temporary forward.
    fn unrouted(&self) -> BTreeSet<Option<String>> {
        let detours = self.detours.iter();
        let forwarded = detours.filter(|(_, detour)| **detour == Detour::Forward);
        forwarded.map(|(member, _)| member.clone()).collect()
    }

    fn run(&mut self, workload: &Workload) -> &mut Run {
        let key = (workload.name.clone(), workload.started_at.clone());
        self.runs.entry(key).or_insert_with(|| Run {
            seen_at: Instant::now(),
            lease: None,
            is_route_tested: false,
            drain: None,
        })
    }

    /// Adds the workload's address on its bridge to `service_state`.
    async fn lease(
        &mut self,
        cluster: &Cluster,
        workload: &Workload,
        observation: &Observation,
        service_state: &mut ServiceState,
    ) {
        let Some(link) = service_state.link(observation, &workload.name) else {
            return;
        };
        let run = self.run(workload);
        if run.lease.is_none()
            && let Some(state) = state(cluster, workload).await
        {
            let bridge = &service_state.network.bridges[&link.network];
            let addresses = state.global_addresses(|_, _| true).into_iter();
            let on_bridge = addresses.filter_map(|address| match address {
                IpAddr::V4(address) => bridge.contains(address).then_some(address),
                IpAddr::V6(_) => None,
            });
            run.lease = on_bridge.min_by_key(|address| Some(*address) != link.fixed);
        }
        service_state
            .leases
            .extend(run.lease.map(|lease| (workload.name.clone(), lease)));
        service_state.awaits_lease |= run.lease.is_none() && run.seen_at.elapsed() < LEASE_TIMEOUT;
    }

    async fn is_drained(
        &mut self,
        cluster: &Cluster,
        workload: &Workload,
        observation: &Observation,
        spec: &AppSpec,
        (shortest, longest): (Duration, Duration),
    ) -> bool {
        let nics = observation.nics.get(&workload.name);
        let bytes = state(cluster, workload)
            .await
            .zip(nics)
            .map(|(state, nics)| {
                let own = state
                    .network
                    .iter()
                    .filter(|(name, one)| nics.has(name, &one.hwaddr));
                own.map(|(_, one)| one.counters.bytes_sent + one.counters.bytes_received)
                    .sum()
            });
        let (since, drain) = self
            .run(workload)
            .drain
            .get_or_insert_with(|| (Instant::now(), Drain::default()));
        let has_tcp = !spec.networking.private_networks.is_empty()
            || spec
                .ports()
                .iter()
                .any(|port| port.protocol == Transport::Tcp);
        since.elapsed() >= longest
            || drain.is_quiet(since.elapsed(), bytes)
                && since.elapsed() >= shortest
                && !(has_tcp && has_open_connections(cluster, &workload.name).await)
    }

    /// Records a detour for the checks if this process can reach the workload's member, but not the workload.
    async fn test_route(
        &mut self,
        context: &Context,
        inputs: &Inputs<'_>,
        facts: &Facts,
        (workload, port): (&Workload, u16),
        service_state: &ServiceState,
    ) -> Result<(), Error> {
        let Inputs {
            spec, observation, ..
        } = *inputs;
        let listen = service_state.on_member(observation, workload);
        let Some((listen, lease)) = listen.zip(service_state.leases.get(&workload.name)) else {
            return Ok(());
        };
        if observation
            .nics
            .get(&workload.name)
            .is_some_and(Nics::is_checked_from_inside)
            || self.detours.contains_key(&workload.member)
            || self.run(workload).is_route_tested
        {
            return Ok(());
        }
        let lacks_route = match context.agent() {
            // Each member has its own bridge, so an agent directly reaches only the workloads on its own member.
            Some(acting) => acting.own.member != workload.member,
            None => {
                !has_route(context.dialer(), *lease, port).await
                    && has_route(context.dialer(), listen.address, *CHECK_PORTS.start()).await
            }
        };
        if lacks_route {
            let detour = detour::choose(spec, workload, observation, facts, service_state);
            self.detours.extend(detour.map(|one| (listen.member, one)));
        }
        // An agent closes the ports of a workload without the hook after its start, which ends a route from the LAN.
        let owner = observation
            .nics
            .get(&workload.name)
            .and_then(|nics| nics.port_owner.as_ref());
        self.run(workload).is_route_tested = lacks_route || owner.is_some_and(|one| one.has_hook);
        Ok(())
    }
}

pub(super) async fn has_route(dialer: Dialer<'_>, address: Ipv4Addr, port: u16) -> bool {
    let answer = dialer
        .connect((address, port).into(), CONNECT_TIMEOUT)
        .await;
    !answer.is_err_and(|error| is_unreachable(&error))
}

async fn state(cluster: &Cluster, workload: &Workload) -> Option<InstanceState> {
    cluster
        .client
        .send(instance::state(&cluster.project, &workload.name))
        .await
        .ok()
}

/// Whether a declaration or its profiles have a NIC that may be on a bridge.
fn has_link(spec: &AppSpec, facts: &Facts) -> bool {
    let of_profiles = devices_of_profiles(spec, &facts.profiles);
    let mut devices = spec.workload.devices.iter().chain(&of_profiles);
    devices.any(|(name, device)| Link::of(name, device).is_some())
}

/// Returns the NICs of all instances that aren't workloads of the app, each with its member.
fn neighbours(
    facts: &Facts,
    listing: &Listing,
    observation: &Observation,
) -> Vec<(Option<String>, Link)> {
    let elsewhere = facts
        .instances
        .iter()
        .filter(|one| one.project != facts.project);
    let elsewhere = elsewhere.flat_map(|one| {
        let links = one
            .devices
            .iter()
            .filter_map(|(name, device)| Link::of(name, device));
        links.map(|link| (one.member.clone(), link))
    });
    let here = listing
        .instances
        .iter()
        .filter(|one| !observation.nics.contains_key(&one.name));
    let here = here.flat_map(|one| {
        let links = listing
            .nics
            .get(&one.name)
            .into_iter()
            .flat_map(|nics| &nics.links);
        links.map(|link| (one.member.clone(), link.clone()))
    });
    elsewhere.chain(here).collect()
}

/// Returns the addresses that other apps have reserved in their cached rollout records. A reserved address is taken
/// even while no instance uses it.
async fn recorded(cluster: &Cluster, app: &str) -> Result<Vec<Ipv4Addr>, Error> {
    let fleet = store::known_fleet(cluster).await?;
    let others = fleet.apps.iter().filter(|(name, _)| *name != app);
    let slots = others.flat_map(|(_, record)| record.rollout_record.slots.values());
    Ok(slots
        .filter_map(|slot| Some(slot.address.as_ref()?.ipv4))
        .collect())
}
