//! Verifies that a client key works on every member, by connecting to each one directly. Each member checks
//! certificates against its own cache, so a request that another member forwards would prove nothing.

use core::time::Duration;
use std::collections::BTreeSet;

use futures_util::future::join_all;
use incus::{Endpoint, Fingerprint, Identity, Limits, server};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::Listing;

const TIMEOUT: Duration = Duration::from_secs(15);

/// Fails unless each member accepts a connection with `identity`. If that is `None`, uses the provider's own
/// certificate.
pub(super) async fn on_every_member(
    cluster: &Cluster,
    listing: &Listing,
    identity: Option<&Identity>,
) -> Result<(), Error> {
    let own = cluster.server().await?;
    let client = identity.map_or_else(
        || cluster.client.clone(),
        |identity| cluster.client.with_identity(identity.clone()),
    );
    // Also try the provider's endpoints, because a tunnel reaches the members only there.
    let alone = own.environment.addresses.iter();
    let alone = alone.filter(|_| listing.standalone.is_some());
    let urls = alone.map(|address| format!("https://{address}"));
    let urls = urls.chain(listing.urls.values().cloned());
    let endpoints = urls.filter_map(|url| Endpoint::parse(&url).ok());
    let endpoints = endpoints.chain(cluster.client.endpoints().cloned());
    let pinned = Fingerprint::parse(&own.environment.certificate_fingerprint).ok();
    let limits = Limits {
        health_check: TIMEOUT,
        ..Limits::default()
    };
    let ask = async |endpoint| {
        let client = client.for_server(endpoint, pinned, limits);
        let server = client.send(server::get()).await.ok()?;
        (server.auth == "trusted").then_some(server.environment.server_name)
    };
    // Skip Unix sockets, because Incus trusts every client there.
    let https = endpoints.filter(|one| matches!(one, Endpoint::Https { .. }));
    let answers = join_all(Vec::from_iter(https).into_iter().map(ask)).await;
    let accepting = BTreeSet::from_iter(answers.into_iter().flatten());
    let mut others = listing.machine_names();
    others.retain(|name| !accepting.contains(name));
    if others.is_empty() {
        return Ok(());
    }
    Err(Error::refused(format!(
        "the new break-glass key has not worked on {}, so the old certificate stays trusted. Check that this computer \
         reaches each member over HTTPS, and that the new certificate is valid by the members' clocks. Then apply again",
        others.join(", ")
    )))
}
