//! Computes the host names on private networks, and all lines that homelab keeps in a workload's hosts file.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_fleet::observation::attachment::Attachment;
use domain_fleet::observation::{Observation, Status};
use domain_fleet::store::private_network::Lease;
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::view::FleetView;
use domain_spec::app::oci::Config;
use domain_spec::{bridge_name, stack};

use super::hosts_file;
use super::tunnels::{self, Tunnels};
use crate::stack::hosts;

type Names = BTreeMap<String, Vec<Ipv4Addr>>;

/// The names on one private network.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Zone {
    apps: Names,
    aliases: Names,
}

/// The zones by network.
pub type Zones = BTreeMap<String, Zone>;

impl Zone {
    pub fn of(network: &str, view: &FleetView<'_>) -> Self {
        let leases = view
            .fleet
            .networks
            .get(network)
            .into_iter()
            .flat_map(|record| &record.leases);
        let leases = BTreeMap::from_iter(leases.map(|(address, lease)| (lease, *address)));
        let (bridge, mut zone) = (
            bridge_name::of_network(view.project, network),
            Self::default(),
        );
        for (app, record) in view
            .fleet
            .apps
            .iter()
            .filter(|(_, record)| !record.is_destroyed())
        {
            let spec = record
                .live_specs()
                .find(|spec| spec.networking.private_networks.contains(network));
            let Some((spec, seen)) = spec.zip(view.apps.get(app.as_str())) else {
                continue;
            };
            let has_card = seen
                .nics
                .values()
                .any(|nics| nics.links.iter().any(|link| link.network == bridge));
            // The app is leaving the network, and its last old workload is gone.
            if record.spec() != Some(spec) && !has_card {
                continue;
            }
            let addresses = addresses(app, record, seen, &bridge, &leases);
            for alias in spec.networking.aliases_on(network) {
                zone.aliases
                    .entry(alias.clone())
                    .or_insert(addresses.clone());
            }
            zone.apps.insert(app.clone(), addresses);
        }
        // An app that uses the network of another one answers at that app's address.
        for (app, record) in &view.fleet.apps {
            if let Some(addresses) = record.network_of().and_then(|owner| zone.apps.get(owner)) {
                zone.aliases.entry(app.clone()).or_insert(addresses.clone());
            }
        }
        zone
    }
}

/// Returns the addresses of the replicas that serve traffic. If none does, returns the next best ones, so that the name
/// still resolves.
fn addresses(
    app: &str,
    record: &AppRecord,
    observation: &Observation,
    bridge: &str,
    leases: &BTreeMap<&Lease, Ipv4Addr>,
) -> Vec<Ipv4Addr> {
    let running = observation
        .workloads
        .iter()
        .filter(|one| matches!(one.status, Status::Running | Status::Other));
    let is_failing = |name: &String| {
        observation
            .health
            .checks
            .get(name)
            .is_some_and(|one| one.is_failing())
    };
    let up = BTreeSet::from_iter(
        running
            .map(|one| &one.name)
            .filter(|name| !is_failing(name)),
    );
    let mut ranked = BTreeMap::<_, BTreeSet<Ipv4Addr>>::new();
    for (place, slot) in &record.rollout_record.slots {
        let lasting = leases.get(&Lease::of_place(app, place));
        ranked.entry(None).or_default().extend(lasting);
        for workload in &slot.workloads {
            let on_card = observation
                .nics
                .get(&workload.name)
                .and_then(|nics| nics.private_addresses.get(bridge));
            if let Some(address) = on_card
                .or(leases.get(&Lease::of_instance(app, &workload.name)))
                .or(lasting)
            {
                let serves = slot.serving == Some(workload.generation);
                let rank = (
                    up.contains(&workload.name),
                    !workload.pending_delete,
                    serves,
                );
                ranked.entry(Some(rank)).or_default().insert(*address);
            }
        }
    }
    ranked
        .into_values()
        .next_back()
        .into_iter()
        .flatten()
        .collect()
}

/// Returns the private networks whose host names an app or a job can resolve.
pub fn visible_networks<'a>(fleet: &'a Fleet, app: &str) -> BTreeSet<&'a String> {
    let owner = fleet.apps.get(app).and_then(AppRecord::network_of);
    owner
        .into_iter()
        .chain([app])
        .flat_map(|name| fleet.networks_of(name))
        .collect()
}

/// Returns the hosts file lines for a workload of `app` with this `config`. If names collide, the stack's names win,
/// then app names, and then aliases.
pub fn lines(
    fleet: &Fleet,
    zones: &Zones,
    app: &str,
    config: &Config,
) -> Result<Vec<String>, String> {
    let of_stack = config
        .get(stack::KEY)
        .map(|stack| hosts::names(fleet, stack))
        .unwrap_or_default();
    // Take the networks from the workload's own config, because during a change, the generations of an app can be on
    // different networks.
    let (own, is_client) = (
        Tunnels::of(config).unwrap_or_default(),
        Attachment::of(config).is_some(),
    );
    let mut visible = Vec::new();
    for network in visible_networks(fleet, app) {
        let bridge = fleet
            .readable_network(network)?
            .map(|one| bridge_name::of_network(&one.project, network));
        if is_client || bridge.is_some_and(|bridge| own.mtus.contains_key(tunnels::id(&bridge))) {
            visible.extend(zones.get(network));
        }
    }
    let (mut lines, mut taken) = (
        hosts_file::stack_lines(&of_stack),
        BTreeSet::from_iter(of_stack.keys()),
    );
    let apps = visible.iter().flat_map(|zone| &zone.apps);
    for (name, addresses) in apps.chain(visible.iter().flat_map(|zone| &zone.aliases)) {
        if !addresses.is_empty() && taken.insert(name) {
            lines.extend(
                addresses
                    .iter()
                    .map(|address| hosts_file::network_line(name, *address)),
            );
        }
    }
    Ok(lines)
}
