//! Sets the owner of the folders that apps mount from a shared volume with `subpath`.
//! `domain_workloads::stack::subpath` decides.

use std::collections::BTreeMap;

use domain_spec::app::Owner;
use domain_spec::stack::StackSpec;
use domain_workloads::stack::observed::{ObservedStack, ObservedVolume};
use domain_workloads::stack::subpath;
use incus::file::Content;
use incus::instance::{self, Instance};
use incus::storage::volume;

use super::location;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::store;
use crate::volume::{sftp_location, wait_for_id_map};

/// Tells Incus how to create the `subpath` folders of a stopped workload. Returns whether the workload has any.
pub(super) async fn prepare(
    fence: &Fence<'_>,
    workload: &Instance,
    stack: &StackSpec,
    observed: &ObservedStack,
) -> Result<bool, Error> {
    let Some(devices) = workload
        .devices
        .as_ref()
        .filter(|_| workload.status == "Stopped")
    else {
        return Ok(false);
    };
    let disks = subpath::disks(devices, stack, observed);
    if disks.iter().any(|(name, disk)| devices[name] != *disk) {
        let request =
            instance::patch_devices(&fence.cluster().project, workload, &disks, &BTreeMap::new());
        fence.send(request).await?;
    }
    Ok(!disks.is_empty())
}

/// Gives the `subpath` folders that Incus created as root to the volume's first owner.
pub(super) async fn set_first_owner(
    fence: &Fence<'_>,
    stack: &str,
    shared: &ObservedVolume,
    owner: Owner,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let fleet = store::read_fleet(cluster).await?;
    let folders = subpath::folders(
        fleet.apps_of(stack).filter_map(|(_, app)| app.spec()),
        &shared.volume,
    );
    if folders.is_empty() {
        return Ok(());
    }
    let Some(at) = sftp_location(cluster, location(shared)).await? else {
        return Ok(());
    };
    wait_for_id_map(fence, at).await?;
    for folder in folders {
        let request = volume::folder(&cluster.project, at.pool, at.name, &folder);
        match cluster.client.send(location(shared).aim(request)).await {
            Ok(seen) if seen.owner.user == 0 && matches!(seen.content, Content::Folder(_)) => {
                let request =
                    volume::chown(&cluster.project, at.pool, at.name, &folder, owner.ids());
                fence.send(at.aim(request)).await?;
            }
            Err(error) if !error.is_not_found() => return Err(error.into()),
            _ => {}
        }
    }
    Ok(())
}
