//! What `homelabctl console` and the agents share: the keys, the certificates and the addresses of the console.

pub mod certificates;
pub mod keys;

use std::net::Ipv4Addr;

use domain_fleet::store::history::{Author, EventKind};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::networking::uplink::own_address;
use crate::store::history;
use crate::{clock, observe};

/// Returns the name and the address of each member that has one. Those that are online come first.
pub async fn addresses(cluster: &Cluster) -> Result<Vec<(String, Ipv4Addr)>, Error> {
    let listing = observe::list(cluster).await?;
    let members = listing.urls.keys().map(|name| (name, Some(name.clone())));
    let mut all = Vec::new();
    for (name, member) in members.chain(listing.standalone.iter().map(|name| (name, None))) {
        let address = Box::pin(own_address(cluster, &listing, &member)).await?;
        all.extend(address.map(|address| (name.clone(), address)));
    }
    all.sort_by_key(|(name, _)| listing.outages.contains_key(name));
    Ok(all)
}

/// Adds an event about a key to the history. The acting agent sends it as a notification.
pub async fn announce(cluster: &Cluster, key_name: &str, text: String) {
    let author = Author {
        name: key_name.to_owned(),
        at: clock::unique(),
    };
    let event = author.event(EventKind::Console, format!("console key {key_name}"), text);
    history::add(cluster, event).await;
}
