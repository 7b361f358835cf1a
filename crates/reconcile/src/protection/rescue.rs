//! Deletes rescue volumes (which were live before a move, a restore or a failover) and retired volumes at the user's
//! request. `domain_protection::rescue` decides which may be deleted.

use domain_fleet::store::history::EventKind;
use domain_fleet::volume_copy::{StoredVolume, is_retired};
use domain_protection::rescue::{Request, Rescue, VolumeInventory};

use super::disposal;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe;
use crate::protection::moves;
use crate::snapshot::read_basic;
use crate::store::history;
use crate::volume::copies;

/// Returns the volumes that [`delete`] would delete, and changes nothing.
pub async fn plan(cluster: &Cluster, request: &Request) -> Result<Vec<Rescue>, Error> {
    with_inventory(cluster, |inventory| inventory.plan(request))
        .await?
        .map_err(|reasons| Error::refused(format!("{}. Nothing was deleted", reasons.join("; "))))
}

/// Returns the volumes that outages have left on `member` and that may be deleted, and the reason for each one that
/// must stay.
pub async fn plan_outage(
    cluster: &Cluster,
    member: &str,
    is_forced: bool,
) -> Result<(Vec<Rescue>, Vec<String>), Error> {
    with_inventory(cluster, |inventory| {
        inventory.plan_outage(member, is_forced)
    })
    .await
}

/// Reads the volumes, the records and the members, and lets `decide` choose from them.
pub(crate) async fn with_inventory<T>(
    cluster: &Cluster,
    decide: impl FnOnce(&VolumeInventory<'_>) -> T,
) -> Result<T, Error> {
    // Listing the instances first detects whether there are kept root disks to read too.
    observe::list(cluster).await?;
    // Read the volumes before the records, because a move is recorded before it renames a volume.
    let volumes = observe::stored::read(cluster).await?;
    let snapshot = read_basic(cluster).await?;
    let inventory = VolumeInventory {
        fleet: &snapshot.fleet,
        members: &snapshot.listing.members,
        volumes: &volumes,
    };
    Ok(decide(&inventory))
}

/// Returns the names of the snapshots that would be deleted with a volume.
pub async fn snapshots(cluster: &Cluster, volume: &StoredVolume) -> Result<Vec<String>, Error> {
    copies::snapshots(cluster, copies::location(volume)).await
}

/// Deletes the volumes. Plans again first, because the user may have taken a long time to confirm.
pub async fn delete(context: &Context, request: &Request) -> Result<(), Error> {
    let fence = &Fence::new(context);
    for Rescue { volume, unit, .. } in plan(&context.cluster, request).await? {
        let site = moves::site_with(&context.cluster, &unit, moves::Further::Retired).await?;
        disposal::release_predecessors(fence, &site.fleet, &site.volumes, &volume).await?;
        #[expect(clippy::disallowed_methods, reason = "the user has named it")]
        copies::delete(fence, &volume).await?;
        let kind = if is_retired(&volume.name) {
            "retired"
        } else {
            "rescue"
        };
        let text = format!("no longer has the {kind} volume {}", volume.name);
        let event = context
            .author()
            .event(EventKind::Confirmation, unit.to_string(), text);
        history::add(&context.cluster, event).await;
    }
    Ok(())
}
