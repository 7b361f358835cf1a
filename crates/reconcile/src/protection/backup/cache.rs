//! Creates and deletes the volume with restic's cache. A backup also works without it, so failures are only logged.

use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::backup::restic;

use crate::context::fence::Fence;
use crate::protection::restic::{Device, disk};
use crate::protection::snapshot::log_leftover;
use crate::volume::copies;

/// Returns the device that mounts the unit's cache on `member`. Deletes its caches on other members.
pub(super) async fn prepare(
    fence: &Fence<'_>,
    site: &Site,
    unit: &Unit,
    member: &str,
) -> Option<Device> {
    let wanted = domain_protection::backup::cache::volume(
        unit,
        &fence.cluster().project,
        restic::root_pool(site)?,
        member,
    );
    let mut exists = false;
    for volume in domain_protection::backup::cache::of_unit(unit, &site.volumes) {
        if (&volume.pool, &volume.name) == (&wanted.pool, &wanted.name) && volume.is_on(member) {
            exists = true;
        } else if site.is_reachable(&volume.member) {
            log_leftover(unit, copies::delete_temporary(fence, volume).await);
        }
    }
    if !exists && let Err(error) = copies::create(fence, &wanted).await {
        tracing::warn!(
            "restic backs up {unit} without a cache: {}",
            error.describe()
        );
        return None;
    }
    Some(disk(&wanted.pool, &wanted.name, restic::CACHE_PATH, false))
}

pub(crate) async fn delete(fence: &Fence<'_>, unit: &Unit, volumes: &[StoredVolume]) {
    for volume in domain_protection::backup::cache::of_unit(unit, volumes) {
        log_leftover(unit, copies::delete_temporary(fence, volume).await);
    }
}
