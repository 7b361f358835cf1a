//! Sends the holder's requests to Incus, publishes the member's state, and reads the trust store for a release.

use std::time::Duration;

use domain_fleet::view::RESYNC_INTERVAL;
use domain_protection::network_lease::Step;
use incus::certificate_store;
use reconcile::error::Error;
use reconcile::network_lease::{execute, publish};
use reconcile::store::history;
use tokio::time::{Instant, sleep, timeout};

use super::{NetworkLeases, Observed};

/// A request to a member that is cut off can hang for minutes.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before a pass decides again about a request that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Incus answers with this if an instance has changed since its read.
const PRECONDITION_FAILED: u16 = 412;

pub(super) async fn run(leases: &NetworkLeases) -> Option<()> {
    let (mut updates, mut trust_read_at) = (leases.observed.subscribe(), None::<Instant>);
    loop {
        updates.changed().await.ok()?;
        let observed = updates.borrow_and_update().clone();
        let Some(observed) = observed.filter(|one| one.is_used || one.is_leaving) else {
            continue;
        };
        let result = timeout(TIMEOUT, send(leases, &observed)).await;
        if !matches!(result, Ok(Ok(_))) {
            if let Ok(Err(error)) = &result {
                tracing::debug!(
                    "a request for a network lease has failed: {}",
                    error.describe()
                );
            }
            sleep(RETRY_PAUSE).await;
        }
        if !matches!(result, Ok(Ok(false))) {
            // A pass that has ended meanwhile may have read the cluster before these requests.
            updates.mark_unchanged();
            leases.changed.notify_one();
        }
        if observed.is_used && trust_read_at.is_none_or(|at| at.elapsed() >= RESYNC_INTERVAL) {
            let read = observed.cluster.client.send(certificate_store::list());
            if let Ok(Ok(trusted)) = timeout(RETRY_PAUSE * 5, read).await {
                leases.with(|driver| driver.releases.trusted = trusted);
                trust_read_at = Some(Instant::now());
            }
        }
    }
}

/// Returns whether it has changed anything. A step that fails keeps no other one from running.
async fn send(leases: &NetworkLeases, observed: &Observed) -> Result<bool, Error> {
    let (cluster, mut result) = (&observed.cluster, Ok(false));
    for step in &observed.steps {
        match (step, execute(cluster, step).await) {
            (Step::AddHook(workload), Err(error)) if is_lasting(&error) => {
                leases.with(|driver| {
                    driver
                        .setup
                        .unguardable
                        .insert(workload.clone(), error.describe())
                });
            }
            (_, Err(error)) => result = Err(error),
            (_, Ok(())) => {
                log(step);
                if let Step::AddHook(workload) = step {
                    leases.with(|driver| driver.setup.unguardable.remove(workload));
                }
                result = result.map(|_| true);
            }
        }
    }
    for event in leases.with(|driver| core::mem::take(&mut driver.releases.events)) {
        history::add(cluster, event).await;
    }
    let state = leases.with(|driver| driver.state.clone());
    if state.is_some()
        && state != observed.published
        && (observed.is_used || observed.published.is_some())
    {
        publish(cluster, &observed.member, state.as_ref()).await?;
    }
    result
}

fn is_lasting(error: &Error) -> bool {
    let has_raced = matches!(error, Error::Incus(error) if error.is_not_found() || error.status() == Some(PRECONDITION_FAILED));
    !error.is_transient() && !has_raced
}

fn log(step: &Step) {
    match step {
        Step::Write(unit, _, record) if record.is_armed() => {
            tracing::info!("this member holds the lease of {unit}, which can fail over by itself");
        }
        Step::Write(unit, ..) => {
            tracing::info!("this member holds the lease of {unit} without voters");
        }
        Step::AddHook(workload) => tracing::info!("{workload} needs a lease from now on"),
        Step::RemoveHook(workload) => tracing::info!("{workload} needs no lease any more"),
    }
}
