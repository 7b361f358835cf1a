//! Deletes the temporary containers and volumes of a backup, including those of an interrupted one.

use core::time::Duration;

use domain_fleet::store::upload::Upload;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, Role};

use super::cache;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves;
use crate::protection::restic::interrupt;
use crate::protection::snapshot::log_leftover;
use crate::store::note;
use crate::volume::copies;
use crate::{observe, store, workload};

/// The config key on the containers of the agent's backups.
pub(super) const BACKUP_OF: &str = "user.homelab-ops.backup-of";

/// Cleans up the backups that were in progress when the agents were destroyed.
pub(crate) async fn end_abandoned(context: &Context) -> Result<(), Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    for unit in fleet.uploads.keys() {
        let end = async {
            clean_up(context, unit).await?;
            note::delete::<Upload>(&context.cluster, unit).await
        };
        log_leftover(unit, end.await);
    }
    Ok(())
}

/// Deletes the containers and the clones of the unit's backups.
pub(super) async fn clean_up(context: &Context, unit: &Unit) -> Result<(), Error> {
    let (cluster, owner) = (&context.cluster, unit.key());
    let fence = &Fence::new(context);
    let site = moves::site(cluster, unit).await?;
    for instance in &observe::list(cluster).await?.instances {
        if instance
            .config
            .as_ref()
            .and_then(|config| config.get(BACKUP_OF))
            == Some(&owner)
        {
            interrupt(fence, &instance.name).await;
            workload::delete(fence, &instance.name, Duration::ZERO).await?;
        }
    }
    // Delete the cache here, because a destroy can't delete it while a backup is running.
    if site.fleet.backup(unit).is_none() {
        cache::delete(fence, unit, &site.volumes).await;
    }
    for volume in &site.volumes {
        if Role::Backup.set_of(volume).is_some()
            && volume.config.get(DATA_OF) == Some(&owner)
            && site.is_reachable(&volume.member)
        {
            copies::delete_temporary(fence, volume).await?;
        }
    }
    Ok(())
}
