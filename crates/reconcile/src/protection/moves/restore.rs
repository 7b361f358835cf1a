//! The phases in which a restore or a failover differs from a move. All three use the same state machine.

use domain_fleet::moves::restore::Restore;
use domain_fleet::volume_copy::{DATA_OF, Role};

use super::mover::Mover;
use crate::error::Error;
use crate::network_lease::fence::end_lease;
use crate::observe;
use crate::protection::fetch;

impl Mover<'_> {
    /// Pulls the images, and creates the new volumes, while the apps run.
    pub(super) async fn fetch(&self, restore: &Restore) -> Result<(), Error> {
        let (site, unit, job) = (&self.site().await?, &self.record.unit, &self.record.copy);
        for app in restore.images.keys() {
            if let Some(spec) = restore.spec(app, site) {
                fetch::image(&self.context, site, app, &spec).await?;
            }
        }
        let volumes = restore
            .new_volumes(site, unit, job, Role::Clone)
            .map_err(Error::refused)?;
        fetch::volumes(
            &self.fence(),
            (site, unit),
            &restore.point,
            &volumes,
            &job.to,
            (DATA_OF, unit.key()),
        )
        .await
    }

    /// Locks the entries, and stops the old workloads unless their member is fenced.
    pub(super) async fn give_way(&self, restore: &Restore) -> Result<(), Error> {
        let check = async || {
            let site = self.site().await?;
            let machines = observe::machines(&self.context.cluster).await?;
            self.record
                .check_restore(restore, &site, machines.outages.get(&self.record.copy.from))
                .map_err(Error::refused)?;
            Ok::<_, Error>(site)
        };
        self.lock(&check().await?).await?;
        // Nothing starts a locked app. So if the member is still off now, its workloads never run again.
        let locked = check().await?;
        if restore.is_automatic {
            let (unit, from) = (&self.record.unit, &self.record.copy.from);
            end_lease(&self.context, (&locked, unit), from, &restore.point).await?;
        }
        if self.record.abandons() {
            return Ok(());
        }
        self.stop_all(&locked, &self.record.old_workloads(&locked))
            .await
    }
}
