//! Reads and changes the certificates of the listener that IncusOS starts if Incus fails. IncusOS copies them from the
//! install seed at most once, so a change of Incus's trust store doesn't reach them.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::MemberStatus;
use domain_spec::certificate::Certificate;
use futures_util::future::join_all;
use incus::{Request, certificate_store, os};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::Listing;

const SECTION: &str = "fallback-listener";
const FIELD: &str = "trusted_client_certificates";

/// The timeout for a request to a member. If the member is off, the request would hang until Incus lists it as offline.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the trusted fingerprints of each member. Leaves out members that don't answer or don't run IncusOS.
pub(super) async fn read_all(
    cluster: &Cluster,
    listing: &Listing,
) -> BTreeMap<String, BTreeSet<String>> {
    let is_offline = |name: &String| {
        let mut members = listing.members.iter();
        members.any(|one| one.name == *name && one.status == MemberStatus::Offline)
    };
    let of_member = async |name: String| {
        let config = timeout(MEMBER_TIMEOUT, read(cluster, listing, &name)).await;
        let config = config.ok()?.ok()??;
        let trusted = config[FIELD].as_array().into_iter().flatten();
        Some((name, trusted.filter_map(fingerprint_of).collect()))
    };
    let names = listing.machine_names().into_iter();
    let all = join_all(names.filter(|name| !is_offline(name)).map(of_member)).await;
    all.into_iter().flatten().collect()
}

/// Adds the certificate `pem` to a member's list, or with `None` removes the one with this fingerprint.
pub(super) async fn set(
    cluster: &Cluster,
    listing: &Listing,
    member: &str,
    fingerprint: &str,
    pem: Option<&str>,
) -> Result<(), Error> {
    let Some(Value::Object(mut config)) = read(cluster, listing, member).await? else {
        return Ok(());
    };
    let mut trusted = match config.remove(FIELD) {
        Some(Value::Array(trusted)) => trusted,
        _ => Vec::new(),
    };
    trusted.retain(|one| fingerprint_of(one).as_deref() != Some(fingerprint));
    trusted.extend(pem.map(|pem| json!(pem)));
    config.insert(FIELD.to_owned(), trusted.into());
    let request = os::replace_system(SECTION, &config.into());
    Ok(cluster.client.send(aim(request, listing, member)).await?)
}

/// Adds the client's certificate to the member's list, if that is empty. IncusOS copies the seed's certificates only if
/// it runs the monthly release of Incus.
pub(crate) async fn trust_client(cluster: &Cluster, member: &str) -> Result<(), Error> {
    let (client, listing) = (&cluster.client, &Listing::default());
    let Some(own) = client.identity().map(|own| own.fingerprint().to_string()) else {
        return Ok(());
    };
    let config = read(cluster, listing, member).await?;
    if config.is_none_or(|config| {
        config[FIELD]
            .as_array()
            .is_some_and(|list| !list.is_empty())
    }) {
        return Ok(());
    }
    let store = client.send(certificate_store::list()).await?;
    match store
        .iter()
        .find(|one| one.fingerprint == own && !one.restricted)
    {
        Some(found) => set(cluster, listing, member, &own, Some(&found.certificate)).await,
        None => Ok(()),
    }
}

async fn read(cluster: &Cluster, listing: &Listing, member: &str) -> Result<Option<Value>, Error> {
    let section = cluster
        .client
        .send(aim(os::system(SECTION), listing, member));
    Ok(section.await?.map(|section| section["config"].clone()))
}

fn aim<T>(request: Request<T>, listing: &Listing, member: &str) -> Request<T> {
    match listing.standalone {
        Some(_) => request,
        None => request.target(member),
    }
}

fn fingerprint_of(pem: &Value) -> Option<String> {
    Some(Certificate::parse(pem.as_str()?).ok()?.fingerprint)
}
