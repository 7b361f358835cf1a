//! Fences a member, which means storing the evidence that it is off. The acting agent then recovers the member's
//! workloads.

use core::time::Duration;
use std::io::ErrorKind;

use domain_fleet::store::fence::FenceRecord;
use domain_fleet::store::history::{Author, Event, EventKind, of_member};
use domain_fleet::store::sanlock::LeaseRecord;
use domain_fleet::unit::Unit;
use domain_protection::recovery::StackRecovery;
use domain_protection::recovery::lease::Suspect;
use incus::error::TransportError;
use incus::instance;
use incus::service::{self, Via};

use crate::clock;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::snapshot::{self, Snapshot};
use crate::store::{self, history, note};

/// The timeout for a connection attempt that tests whether a machine is running.
const PROBE_TIME: Duration = Duration::from_secs(3);

/// Why a member can't be fenced.
#[derive(Debug, thiserror::Error)]
pub enum FenceError {
    #[error(
        "Incus doesn't list {0} as Offline. A member is listed so about 20 seconds after it has failed"
    )]
    NotOffline(String),
    #[error(
        "{member} still answers at {address}, so its workloads may be running. Switch the machine off, or start Incus on it"
    )]
    Answers { member: String, address: String },
    #[error(transparent)]
    Cluster(#[from] Error),
}

/// The result of a connection attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Accepted,
    /// The connection was refused. So the kernel is running, and its containers may be too.
    Refused,
    Nothing,
}

/// Tries to connect to `address`, which is `host:port`.
pub async fn probe(address: String) -> Answer {
    for address in service::resolve(&address).await {
        match service::connect(address, &Via::Direct, PROBE_TIME).await {
            Ok(()) => return Answer::Accepted,
            Err(TransportError::Connect(cause)) if cause.kind() == ErrorKind::ConnectionRefused => {
                return Answer::Refused;
            }
            Err(_) => {}
        }
    }
    Answer::Nothing
}

/// Whether `probe` reaches any online member. If not, a failed probe doesn't show that another member is off.
pub async fn reaches_members(snapshot: &Snapshot, probe: impl AsyncFn(String) -> Answer) -> bool {
    let listing = &snapshot.listing;
    let online = listing.urls.iter();
    let online = online.filter(|(member, _)| !listing.outages.contains_key(*member));
    let probes = online.map(|(_, url)| probe(url.trim_start_matches("https://").to_owned()));
    let answers = futures_util::future::join_all(probes).await;
    answers.contains(&Answer::Accepted)
}

/// Checks that a member seems to be off, with a `probe` such as [`probe`]. Returns the member's last heartbeat.
pub async fn check(
    snapshot: &Snapshot,
    member: &str,
    probe: impl AsyncFn(String) -> Answer,
) -> Result<String, FenceError> {
    let listing = &snapshot.listing;
    let outage = listing
        .outages
        .get(member)
        .ok_or_else(|| FenceError::NotOffline(member.to_owned()))?;
    let address = listing
        .urls
        .get(member)
        .map_or("", |url| url.trim_start_matches("https://"));
    // At an app's address, only an accepted connection counts. A refusal may come from another member that now holds
    // the address.
    let endpoints = domain_protection::recovery::endpoints(&snapshot.fleet, member)
        .into_iter()
        .map(|endpoint| (endpoint.to_string(), false));
    let probe = &probe;
    let answering = |(address, counts_refusal): (String, bool)| async move {
        let answer = probe(address.clone()).await;
        (answer == Answer::Accepted || counts_refusal && answer == Answer::Refused)
            .then_some(address)
    };
    let all = [(address.to_owned(), true)].into_iter().chain(endpoints);
    if let Some(address) = futures_util::future::join_all(all.map(answering))
        .await
        .into_iter()
        .flatten()
        .next()
    {
        return Err(FenceError::Answers {
            member: member.to_owned(),
            address,
        });
    }
    Ok(outage.clone())
}

/// Fences a member. Checks it again first, because the user may have taken minutes to confirm.
pub async fn confirm(
    context: &Context,
    member: &str,
    probe: impl AsyncFn(String) -> Answer,
) -> Result<(), FenceError> {
    let (cluster, author) = (&context.cluster, context.author());
    let outage = check(&snapshot::read_basic(cluster).await?, member, probe).await?;
    Ok(store_fence(cluster, member, outage, author, None).await?)
}

/// Fences a member whose sanlock leases are dead. Any agent may do this, because the record only states a fact.
pub async fn fence_by_lease(cluster: &Cluster, suspect: &Suspect) -> Result<(), Error> {
    let author = Author {
        name: domain_fleet::store::fence::SANLOCK.to_owned(),
        at: clock::now(),
    };
    store_fence(
        cluster,
        &suspect.member,
        suspect.outage.clone(),
        author,
        Some("its lease on the shared disk is dead"),
    )
    .await
}

pub(crate) async fn recover_stack(
    context: &Context,
    recovery: &StackRecovery,
) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, Fence::new(context));
    let StackRecovery { stack, to, .. } = recovery;
    fence.check_now().await?;
    if let Some(entry) = &recovery.entry {
        store::publish(cluster, stack, entry).await?;
        let (unit, text) = (Unit::Stack(stack.clone()), format!("move to {to}"));
        let event = context
            .author()
            .event(EventKind::Move, unit.to_string(), text);
        history::add(cluster, event.because("its member is confirmed to be off")).await;
    }
    for workload in &recovery.workloads {
        let request = instance::migrate(&cluster.project, workload, false).target(to);
        let result = fence.finish(request).await;
        context.count_recovery(result.is_ok());
        result?;
    }
    for (app, entry) in &recovery.apps {
        store::publish(cluster, app, entry).await?;
    }
    Ok(())
}

pub async fn store_leases(
    cluster: &Cluster,
    member: &str,
    leases: &LeaseRecord,
) -> Result<(), Error> {
    note::write(cluster, member, leases).await
}

async fn store_fence(
    cluster: &Cluster,
    member: &str,
    outage: String,
    author: Author,
    reason: Option<&str>,
) -> Result<(), Error> {
    let record = FenceRecord {
        by: author.name.clone(),
        at: author.at,
        outage,
    };
    note::write(cluster, member, &record).await?;
    let event = author.event(
        EventKind::Confirmation,
        of_member(member),
        "is confirmed to be off",
    );
    history::add(cluster, reason.into_iter().fold(event, Event::because)).await;
    Ok(())
}
