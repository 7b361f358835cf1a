//! Allocates the IP addresses of a private network, which spans all members. Incus detects a duplicate address only
//! within one member.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_fleet::store::Fleet;
use domain_fleet::store::private_network::{Holder, Lease, NetworkRecord};
use domain_spec::app::place::Place;

/// The current use of a network, as Incus reports it.
#[derive(Debug, Default)]
pub struct Usage<'a> {
    /// The names of all instances, including those on offline members.
    pub instances: BTreeSet<&'a str>,
    /// For each address in use, the instance that has it.
    pub addresses: BTreeMap<Ipv4Addr, &'a str>,
}

/// Returns the address of `lease`, and adds it to `record` if it is new. Frees the addresses of deleted workloads.
///
/// `record` must come from the same read as `fleet`. A workload is recorded in `fleet` before it gets its address.
pub fn assign(
    network: &str,
    record: &mut NetworkRecord,
    lease: &Lease,
    fleet: &Fleet,
    usage: &Usage<'_>,
) -> Result<Ipv4Addr, String> {
    if let Some(address) = record.address_of(lease) {
        return Ok(address);
    }
    record.leases.retain(|address, one| {
        usage.addresses.contains_key(address) || is_needed(network, one, fleet, usage)
    });
    // Recover the lease if the instance has an address that the record has lost, for example because a user has deleted
    // a damaged profile.
    if let Some((address, _)) = usage
        .addresses
        .iter()
        .find(|(_, instance)| holds(instance, lease, fleet))
    {
        record.leases.insert(*address, lease.clone());
        return Ok(*address);
    }
    // Skip the first address, because people would mistake it for a router.
    let hosts = || record.cidr.hosts().skip(1);
    let mut in_turn = hosts()
        .filter(|one| Some(*one) > record.last_address)
        .chain(hosts());
    let address = in_turn.find(|one| !record.leases.contains_key(one) && !usage.addresses.contains_key(one)).ok_or_else(|| {
        format!("the private network {network} has no free address in {}. Declare one with another name and a larger `cidr`", record.cidr)
    })?;
    record.leases.insert(address, lease.clone());
    record.last_address = Some(address);
    Ok(address)
}

fn holds(instance: &str, lease: &Lease, fleet: &Fleet) -> bool {
    match &lease.holder {
        Holder::Instance(name) => name == instance,
        Holder::Place(key) => fleet
            .apps
            .get(&lease.app)
            .and_then(|app| app.rollout_record.by_name(instance))
            .is_some_and(|(place, _)| place.key() == *key),
    }
}

fn is_needed(network: &str, lease: &Lease, fleet: &Fleet, usage: &Usage<'_>) -> bool {
    let (app, job) = (fleet.apps.get(&lease.app), fleet.jobs.get(&lease.app));
    match &lease.holder {
        // Keep the lease if the app's revision is unreadable, because its networks are then unknown.
        Holder::Place(_) => {
            app.is_some_and(|app| app.spec().is_none())
                || fleet
                    .networks_of(&lease.app)
                    .iter()
                    .any(|one| *one == network)
        }
        Holder::Instance(name) => {
            usage.instances.contains(name.as_str())
                || app.is_some_and(|app| app.rollout_record.by_name(name).is_some())
                || job
                    .and_then(|job| job.runs.current.as_ref())
                    .is_some_and(|run| run.instance == *name)
        }
    }
}

/// Returns the address of an exclusive app's first replica on each network. It stays the same across generations.
pub fn lasting(fleet: &Fleet, app: &str) -> BTreeMap<String, Ipv4Addr> {
    let lease = Lease::of_place(app, &Place::FIRST);
    let address = |network: &String| {
        Some((
            network.clone(),
            fleet.networks.get(network)?.address_of(&lease)?,
        ))
    };
    fleet
        .networks_of(app)
        .into_iter()
        .filter_map(address)
        .collect()
}
