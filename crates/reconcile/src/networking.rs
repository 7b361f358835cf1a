//! Reads and prepares what the network interfaces (cards) of a workload need. `domain_workloads::networking` makes the
//! decisions.

pub(crate) mod docker;
pub mod hooks;
pub(crate) mod isolation;
pub mod private_network;
pub mod uplink;

use domain_fleet::facts::Facts;
use domain_fleet::store::private_network::Lease;
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::Config;
use domain_spec::value::issue::Issue;
use domain_workloads::networking::{self as domain, tunnels};
use domain_workloads::render::Cards;
use incus::instance::{self, Instance};
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::cluster::locks::Locks;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::{self, Listing};
use crate::store;

/// The maximum number of attempts to edit an instance's config. Edits can conflict, because Incus changes the volatile
/// keys of a workload that has just started, and the agent adds its hook.
const ATTEMPTS: usize = 5;

/// What the concurrent apps of one process share.
#[derive(Default)]
pub(crate) struct Shared {
    uplinks: uplink::Cache,
    /// One lock per member for its hook runner.
    runners: Locks<Mutex<()>>,
    /// Held during each change of a private network's record, or of its bridge.
    pub(crate) records: Mutex<()>,
}

/// Returns the issues that prevent applying the networks of `spec`.
pub(crate) async fn check(
    cluster: &Cluster,
    spec: &AppSpec,
    facts: &Facts,
    listing: &Listing,
) -> Result<Vec<Issue>, Error> {
    let fleet = store::known_fleet(cluster).await?;
    let mut issues = domain::check::in_fleet(spec, &fleet, facts);
    if let Some(lan) = &spec.networking.lan {
        let is_automatic = spec.protection.has_auto_failover()
            || spec.stack.is_some() && fleet.has_auto_failover(&Unit::of(spec));
        let uplinks = uplink::all(cluster, listing, lan.parent.as_deref()).await?;
        issues.extend(domain::uplink::check(
            &spec.name,
            lan,
            is_automatic,
            &uplinks,
        ));
    }
    Ok(issues)
}

/// Returns the cards for a new workload on `member`. Records its private addresses first.
pub(crate) async fn cards(
    fence: &Fence<'_>,
    spec: &AppSpec,
    lease: &Lease,
    member: &Option<String>,
) -> Result<Cards, Error> {
    let (cluster, mut cards) = (fence.cluster(), Cards::default());
    if !spec.networking.adds_cards() {
        return Ok(cards);
    }
    let listing = observe::list(cluster).await?;
    cards.members = tunnels::members(&listing.urls);
    for network in &spec.networking.private_networks {
        cards
            .private
            .push(private_network::assign(fence.context, network, lease, &listing).await?);
        private_network::keep_tunnel(fence, network, member).await?;
    }
    if let Some(lan) = &spec.networking.lan {
        let found = uplink::of(cluster, &listing, member, lan.parent.as_deref()).await?;
        cards.uplink = Some(
            found.ok_or_else(|| Error::refused(domain::uplink::missing(machine(member), lan)))?,
        );
    }
    Ok(cards)
}

fn machine(member: &Option<String>) -> &str {
    member.as_deref().unwrap_or("the server")
}

/// Sets the keys that `edit` computes from an instance and its config, unless the instance has changed since the read.
pub(crate) async fn edit_config(
    fence: &Fence<'_>,
    name: &str,
    edit: impl Fn(&Instance, &Config) -> Config,
) -> Result<(), Error> {
    let (cluster, mut attempts) = (fence.cluster(), 1);
    loop {
        let read = cluster
            .client
            .send(instance::get_with_etag(&cluster.project, name))
            .await?;
        let keys = edit(
            &read.instance,
            &read.instance.config.clone().unwrap_or_default(),
        );
        if keys.is_empty() {
            return Ok(());
        }
        let request =
            instance::patch_config(&cluster.project, name, &keys, &read.instance.description);
        match fence.send(read.unless_changed(request)).await {
            Err(Error::Incus(error)) if error.status() == Some(412) && attempts < ATTEMPTS => {
                attempts += 1
            }
            result => return result,
        }
    }
}
