//! Adds events to the profile `history`.

use domain_fleet::store::history::{Event, MAX_EVENTS};

use super::log;
use crate::clock;
use crate::cluster::Cluster;

/// Stores an event, and deletes the oldest ones. A failure is only logged, because no change depends on the history.
pub async fn add(cluster: &Cluster, event: Event) {
    let write = async {
        let added = event.encode(&clock::writer())?;
        log::append::<Event>(cluster, &added, MAX_EVENTS).await
    };
    if let Err(error) = Box::pin(write).await {
        tracing::warn!(
            "could not add {:?} to the history: {}",
            event.text,
            error.describe()
        );
    }
}
