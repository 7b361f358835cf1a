//! The phases of a move that copy the data, stop the workloads, and give the new volumes their live names.

use domain_fleet::observation::Workload;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;
use domain_protection::disposal::copies_at_risk;
use futures_util::FutureExt as _;
use futures_util::future::join_all;

use super::mover::Mover;
use crate::context::retry::{RetryBudget, retry_transient};
use crate::error::{Error, RolloutError};
use crate::protection::snapshot::log_leftover;
use crate::protection::standby::loan;
use crate::protection::{old_workload, record};
use crate::rollout::stop::record_stop;
use crate::rollout::{Rollout, execute};
use crate::sequencer::Sequencer;
use crate::volume::copies;
use crate::{clock, image, store, workload};

impl Mover<'_> {
    pub(super) async fn copy(&mut self) -> Result<(), Error> {
        if let Some(restore) = &self.record.restore {
            return Box::pin(self.fetch(restore)).await;
        }
        if self.record.copy.rounds == 0 {
            // Preload the images now, so that their download doesn't add to the downtime.
            image::preload(
                &self.fence(),
                &self.site().await?,
                (&self.record.copy, Role::Copy),
                &Default::default(),
            )
            .await?;
            self.loan = Box::pin(loan::borrow(&self.fence(), &self.record)).await?;
        }
        match self.run_round().await {
            // Stop using the standby's copies, because every further refresh of them would fail too.
            Err(Error::Incus(error)) if error.lacks_parent_snapshot() && self.loan.is_some() => {
                self.loan = None;
                self.run_round().await
            }
            result => result,
        }
    }

    async fn run_round(&self) -> Result<(), Error> {
        let round = self.record.next_round(self.loan.as_ref());
        copies::run_round(&self.fence(), &round).await
    }

    pub(super) async fn switch(&mut self) -> Result<(), Error> {
        if let Some(restore) = &self.record.restore {
            return Box::pin(self.give_way(restore)).await;
        }
        // Take the loan, so that a move back to the old member can't use the standby's copies.
        let loan = self.loan.take();
        let (fence, round) = (self.fence(), self.record.next_round(loan.as_ref()));
        let site = self.site().await?;
        self.record.check_lock(&site).map_err(Error::refused)?;
        self.lock(&site).await?;
        let locked = self.site().await?;
        self.stop_all(&locked, &self.record.old_workloads(&locked))
            .await?;
        copies::run_round(&fence, &round).await?;
        copies::clone(&fence, &self.record.copy, &round).await?;
        let site = self.site().await?;
        self.record
            .check_commit(&locked, &site)
            .map_err(Error::refused)?;
        self.checked = Some(site);
        Ok(())
    }

    pub(super) async fn lock(&self, site: &Site) -> Result<(), Error> {
        let cluster = &self.context.cluster;
        self.fence().check_now().await?;
        if let Unit::Stack(name) = &self.record.unit
            && let Some(entry) = site.fleet.stack(name)
        {
            store::publish(cluster, name, &entry.locked()).await?;
        }
        for (app, _) in &site.apps {
            if let Some(entry) = site.fleet.app(app).entry {
                store::publish(cluster, app, &entry.locked_app()).await?;
            }
        }
        Ok(())
    }

    /// Stops `workloads`. Each app stops once those that need it have stopped.
    pub(super) async fn stop_all(
        &self,
        site: &Site,
        workloads: &[(&str, &Workload)],
    ) -> Result<(), Error> {
        let order = site.fleet.start_order([&self.record.unit]).reversed();
        let (sequencer, mut stops) = (Sequencer::new(&order), Vec::new());
        for app in order.items() {
            let stopping = async move {
                for index in (0..workloads.len()).filter(|index| workloads[*index].0 == app) {
                    self.stop(site, app, workloads[index].1).await?;
                }
                Ok(())
            };
            stops.push(sequencer.run_unless_failed(app, stopping).boxed());
        }
        join_all(stops).await.into_iter().flatten().collect()
    }

    /// Stops the workload, and detaches its volumes, so that a manual start can't write to them.
    async fn stop(&self, site: &Site, app: &str, workload: &Workload) -> Result<(), Error> {
        let record = retry_transient(|| store::read_fleet(&self.context.cluster))
            .await?
            .app(app);
        let (Some(spec), Some((_, seen))) = (
            record.spec(),
            site.apps.iter().find(|(name, _)| name == app),
        ) else {
            return Ok(());
        };
        let mut rollout = Rollout::new(&self.context, spec, &record);
        let grace = record_stop(&mut rollout, &record, seen, workload).await?;
        workload::stop(&self.fence(), &workload.name, grace).await?;
        execute::detach_volumes(&self.fence(), &workload.name).await
    }

    pub(super) async fn activate(&mut self, mut checked: Option<Site>) -> Result<(), Error> {
        let mut retries = RetryBudget::default();
        while let Err(error) = self.activate_once(checked.take()).await {
            retries.backoff(error).await?;
        }
        let site = self.site().await?;
        self.record.check_start(&site).map_err(Error::refused)?;
        self.checked = Some(site);
        Ok(())
    }

    /// Notes a restore in the record of the unit's data. Does nothing for a move.
    pub(super) async fn record_switch(&self, site: &Site) -> Result<(), Error> {
        if self.record.restore.is_none() {
            return Ok(());
        }
        let (fence, unit) = (self.fence(), &self.record.unit);
        fence.check_now().await?;
        let renames = record::update(&self.context, unit, |data| {
            data.record_switch(&self.record, site, clock::unique());
            copies_at_risk(data, &self.record, site)
        })
        .await?;
        // Only log a failure, because a fault on the standby's member must not keep the app down. The next copy round
        // renames what is left.
        let rename = |one| copies::rename(&fence, one);
        log_leftover(unit, all(renames.iter().map(rename).collect()).await);
        Ok(())
    }

    async fn activate_once(&mut self, checked: Option<Site>) -> Result<(), Error> {
        let site = self.site_unless(checked).await?;
        self.record
            .check_not_lost(&site)
            .map_err(RolloutError::MoveLost)?;
        self.record.check_clones(&site).map_err(Error::refused)?;
        if let Some(failover) = self.record.as_failover(&site) {
            self.replace_record(failover).await?;
        }
        self.record_switch(&site).await?;
        let fence = self.fence();
        if self.record.skips_old_member(&site) {
            fence.check_now().await?;
            Box::pin(record::note_leftovers(&self.context, &self.record, &site)).await?;
        }
        let old = self.record.workloads_to_remove(&site);
        let deletions =
            Vec::from_iter(old.iter().map(|(app, one)| {
                old_workload::remove_before_start(&fence, &site, (app, &one.name))
            }));
        let renaming = async {
            for renames in self.record.renames(&site) {
                let rename = |one| copies::rename(&fence, one);
                all(renames.iter().map(rename).collect()).await?;
            }
            Ok(())
        };
        // A root disk is in use until its workload is deleted.
        if self
            .record
            .copy
            .volumes
            .iter()
            .any(|one| is_root_disk(&one.name))
        {
            all(deletions).await?;
            return renaming.await;
        }
        // Delete and rename concurrently. That is safe, because the stop has detached the volumes, and no new workload
        // starts before this phase has ended.
        let (deleted, renamed) = tokio::join!(all(deletions), renaming);
        deleted.and(renamed)
    }
}

/// Runs the changes concurrently. Waits for all of them even after a failure, so that a retry overlaps none of them.
async fn all<T>(changes: Vec<impl Future<Output = Result<T, Error>>>) -> Result<(), Error> {
    let mut results = join_all(changes).await.into_iter();
    results.try_for_each(|result| result.map(drop))
}
