//! Takes the address of a virtual machine that migrates to this member. This also covers `incus move` and evacuations.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::SLOW_READ;
use domain_workloads::address::migration::Arrival;
use reconcile::service::migration::{IncomingMigration, incoming};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{Lan, Observed};

/// The time in which Incus records the new member of a machine that has arrived.
const RECORD_TIME: Duration = Duration::from_secs(5);

/// Looks for migrations after an event, and when other machines could come. An idle agent sends no request.
pub(super) async fn follow_all(
    lan: Arc<Lan>,
    mut updates: watch::Receiver<Option<Observed>>,
) -> Option<()> {
    let (mut tasks, mut followed) = (JoinSet::new(), BTreeSet::new());
    let mut known: Vec<Arrival> = Vec::new();
    loop {
        let has_changed = |observed: &Option<Observed>| {
            observed.as_ref().is_some_and(|one| one.arrivals != known)
        };
        tokio::select! {
            biased;
            () = lan.migrations.notified() => {}
            changed = async { updates.wait_for(has_changed).await.map(drop) } => changed.ok()?,
        }
        let Some(observed) = updates.borrow().clone() else {
            continue;
        };
        known = observed.arrivals;
        while let Some(Ok(id)) = tasks.try_join_next() {
            followed.remove(&id);
        }
        match incoming(&observed.cluster, &known).await {
            Ok(found) => {
                for migration in found {
                    if followed.insert(migration.id()) {
                        tasks.spawn(follow(Arc::clone(&lan), migration));
                    }
                }
            }
            Err(error) => tracing::warn!("could not look for migrations: {}", error.describe()),
        }
    }
}

/// Follows one migration to its end, and returns its id.
async fn follow(lan: Arc<Lan>, migration: IncomingMigration) -> String {
    let Arrival {
        workload,
        listen,
        candidacy,
        ..
    } = &migration.arrival;
    let address = listen.address;
    match migration.receive().await {
        Ok(true) => {
            lan.with(|state| state.election.on_arrival(address, candidacy.clone()));
            tracing::info!("{workload} has migrated to this member with {address}");
            if migration.succeeds().await {
                sleep(RECORD_TIME + SLOW_READ).await;
                lan.with(|state| state.election.end_arrival(address));
            } else {
                lan.with(|state| state.election.cancel_arrival(address));
            }
        }
        Ok(false) => {}
        Err(error) => tracing::warn!(
            "{address} will follow {workload} only after its migration: {}",
            error.describe()
        ),
    }
    migration.id()
}
