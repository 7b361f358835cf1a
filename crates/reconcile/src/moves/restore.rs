//! The phases in which a restore or a failover differs from a move.

use domain::moves::Restore;
use domain::protection::PointKind;
use domain::volume_copy::Role;
use futures_util::future::try_join_all;

use super::mover::Mover;
use crate::error::Error;
use crate::image::{self, PullContext};
use crate::{observe, protection, volume_copy};

impl Mover<'_> {
    /// Pulls the images, and creates the new volumes, while the apps run.
    pub(super) async fn fetch(&self, restore: &Restore) -> Result<(), Error> {
        let (fence, site, job, point) = (
            &self.fence(),
            &self.site().await?,
            &self.record.copy,
            &restore.point,
        );
        for (app, spec) in restore
            .images
            .keys()
            .filter_map(|app| Some((app, restore.spec(app, site)?)))
        {
            let cluster = site
                .fleet
                .app(app)
                .resume_info()
                .map_or(self.context.cluster.clone(), |info| {
                    self.context.cluster.with_resume_info(info)
                });
            image::ensure(
                &cluster,
                &spec.image,
                &PullContext {
                    app,
                    kind: spec.workload.kind,
                    deadline: &self.context.deadline,
                },
            )
            .await?;
        }
        if point.kind == PointKind::Backup {
            return protection::backup::fetch(fence, site, &self.record, point).await;
        }
        let clone_one = |index: usize| async move {
            let source = &job.volumes[index];
            let holder = point.holder(source, site).ok_or_else(|| {
                Error::refused(format!("the data of volume {} is gone", source.name))
            })?;
            volume_copy::clone_in_place(
                fence,
                job,
                (Role::Clone, index),
                holder,
                point.snapshot.as_deref(),
            )
            .await
        };
        try_join_all((0..job.volumes.len()).map(clone_one))
            .await
            .map(drop)
    }

    /// Locks the entries, and stops the old workloads unless their member is fenced.
    pub(super) async fn give_way(&self, restore: &Restore) -> Result<(), Error> {
        let check = async || {
            let site = self.site().await?;
            let listing = observe::list(&self.context.cluster).await?;
            self.record
                .check_restore(restore, &site, listing.outages.get(&self.record.copy.from))
                .map_err(Error::refused)?;
            Ok::<_, Error>(site)
        };
        self.lock(&check().await?).await?;
        // Nothing starts a locked app. So if the member is still off now, its workloads never run again.
        let locked = check().await?;
        for (app, workload) in self
            .record
            .old_workloads(&locked)
            .into_iter()
            .filter(|_| !self.record.abandons())
        {
            self.stop(&locked, app, workload).await?;
        }
        Ok(())
    }
}
