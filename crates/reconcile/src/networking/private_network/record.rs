//! Updates the record of a private network in the fleet project, and assigns addresses in it.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::store::entry::Kind;
use domain_fleet::store::private_network::{Lease, NetworkRecord};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Replicas, Strategy};
use domain_spec::bridge_name;
use domain_workloads::networking::addresses::{self, Usage};
use domain_workloads::render::PrivateCard;
use ipnet::Ipv4Net;

use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::{self, Listing};
use crate::store::{self, Fleet, series};

/// The maximum number of write attempts. Applies and the agent all write the record, but each write is brief.
const ATTEMPTS: usize = 10;

/// Applies `change` to the latest record, and stores the result. Returns `None` if there is no such network.
pub(super) async fn update<T>(
    context: &Context,
    name: &str,
    change: impl Fn(&mut NetworkRecord, &Fleet) -> T,
) -> Result<Option<T>, Error> {
    let _only_writer = context
        .cluster
        .shared::<crate::networking::Shared>()
        .records
        .lock()
        .await;
    let mut attempts = 1;
    loop {
        let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
        let Some(before) = fleet.readable_network(name).map_err(Error::refused)? else {
            return Ok(None);
        };
        let mut record = before.clone();
        let result = Some(change(&mut record, &fleet));
        if record == *before {
            return Ok(result);
        }
        match series::write(
            context,
            &mut series::latest(&fleet, Kind::Network, name),
            &record,
        )
        .await
        {
            Err(error) if error.is_overtaken() && attempts < ATTEMPTS => attempts += 1,
            written => return written.map(|()| result),
        }
    }
}

/// Assigns an address to `lease`, records it, and returns the settings of the NIC.
pub(crate) async fn assign(
    context: &Context,
    network: &str,
    lease: &Lease,
    listing: &Listing,
) -> Result<PrivateCard, Error> {
    let bridge = bridge_name::of_network(&context.cluster.project, network);
    let usage = Usage {
        instances: listing
            .instances
            .iter()
            .map(|one| one.name.as_str())
            .collect(),
        addresses: listing
            .nics
            .iter()
            .filter_map(|(name, nics)| Some((*nics.private_addresses.get(&bridge)?, name.as_str())))
            .collect(),
    };
    let card = update(context, network, |record, fleet| {
        let address = addresses::assign(network, record, lease, fleet, &usage)?;
        Ok(PrivateCard {
            bridge: bridge.clone(),
            address: Ipv4Net::new_assert(address, record.cidr.prefix_len()),
            mtu: record.mtu,
        })
    });
    let missing = || {
        Err(format!(
            "there is no private network {network}. Declare it, and run `tofu apply`"
        ))
    };
    card.await?.unwrap_or_else(missing).map_err(Error::refused)
}

/// Assigns an exclusive app its permanent addresses before its rollout. A full network then fails the apply before any
/// workload is stopped, and an apply that doesn't wait for the rollout also knows the addresses.
pub(crate) async fn reserve(
    context: &Context,
    spec: &AppSpec,
) -> Result<BTreeMap<String, Ipv4Addr>, Error> {
    let (networks, mut addresses) = (&spec.networking.private_networks, BTreeMap::new());
    if !networks.is_empty()
        && spec.strategy() == Strategy::StopReplace
        && spec.replicas != Replicas::PerNode
    {
        let listing = retry_transient(|| observe::list(&context.cluster)).await?;
        for network in networks {
            let card = assign(
                context,
                network,
                &Lease::of_place(&spec.name, &Place::FIRST),
                &listing,
            )
            .await?;
            addresses.insert(network.clone(), card.address.addr());
        }
    }
    Ok(addresses)
}
