//! Keeps the network forwards between passes. Reading them takes one request for each bridge, each app or stack may have
//! a bridge of its own, and each copy causes passes.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use domain_fleet::observation::Power;
use domain_fleet::observation::network::Network;
use domain_fleet::view::RESYNC_INTERVAL;
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::snapshot::Snapshot;
use tokio::time::Instant;

#[derive(Clone)]
pub(super) struct ForwardCache {
    network: Arc<Network>,
    /// `None` if only an event ends their use.
    expires_at: Option<Instant>,
    /// The [`fingerprint`] of the snapshot that was read before them.
    fingerprint: u64,
}

impl ForwardCache {
    /// Adds the forwards to `snapshot`, and returns them for the next pass. `last` is `None` after an event about them.
    ///
    /// An event can be late or lost. So an agent that acts or answers for an address also reads them when a member, an
    /// instance or a rollout has changed, and once in each [`RESYNC_INTERVAL`]. The others need them only for checks.
    pub(super) async fn add(
        last: Option<&Self>,
        cluster: &Cluster,
        snapshot: Snapshot,
        needs_current: bool,
    ) -> Result<(Snapshot, Option<Self>), Error> {
        let (now, fingerprint) = (Instant::now(), fingerprint(&snapshot));
        let is_current = |last: &Self| {
            last.fingerprint == fingerprint && last.expires_at.is_some_and(|at| now < at)
        };
        if let Some(last) = last.filter(|last| !needs_current || is_current(last)) {
            let kept = Self {
                expires_at: last.expires_at.filter(|_| needs_current),
                ..last.clone()
            };
            return Ok((
                snapshot.with_network(&last.network, &cluster.project),
                Some(kept),
            ));
        }
        let snapshot = snapshot.with_forwards(cluster).await?;
        let read = snapshot.network().map(|network| Self {
            network,
            expires_at: needs_current.then_some(Instant::now() + RESYNC_INTERVAL),
            fingerprint,
        });
        Ok((snapshot, read))
    }

    /// Returns the time until a pass must read them again.
    pub(super) fn time_left(&self) -> Option<Duration> {
        Some(self.expires_at?.saturating_duration_since(Instant::now()))
    }
}

/// Hashes what changes together with a forward. A freeze for a snapshot doesn't.
fn fingerprint(snapshot: &Snapshot) -> u64 {
    let mut hasher = DefaultHasher::new();
    for member in &snapshot.listing.members {
        (&member.name, discriminant(&member.status)).hash(&mut hasher);
    }
    for instance in &snapshot.listing.instances {
        let runs = matches!(instance.power, Power::Running | Power::Other);
        (&instance.name, &instance.member, &instance.started_at, runs).hash(&mut hasher);
    }
    for (app, record) in &snapshot.fleet.apps {
        let revision = record.entry.as_ref().map(|entry| entry.revision);
        (app, revision, record.record_number).hash(&mut hasher);
    }
    hasher.finish()
}
