//! Aborts a move, so that the unit ends up on its original member. `domain_fleet::moves::abort` makes the decisions.

use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::abort::Abort;
use domain_fleet::site::Site;
use domain_fleet::store::history::Author;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;
use futures_util::FutureExt as _;

use super::mover::Mover;
use super::{OnProgress, ignore_rollback, observe};
use crate::clock;
use crate::cluster::Cluster;
use crate::context::{self, Context};
use crate::error::Error;
use crate::protection::{old_workload, record};
use crate::store::run;
use crate::volume::copies;

/// An unfinished move, with its record updated for a takeover by the CLI.
pub struct Unfinished {
    pub site: Site,
    pub record: MoveRecord,
    /// `None` if the takeover alone ends the move.
    pub abort: Option<Abort>,
}

/// Plans the abort of the unit's move, and changes nothing. Returns `None` if no move is unfinished.
pub async fn plan_abort(cluster: &Cluster, unit: &Unit) -> Result<Option<Unfinished>, Error> {
    let site = observe::site(cluster, unit).await?;
    let author = Author {
        name: context::person(),
        at: clock::unique(),
    };
    let resumed = MoveRecord::resume(unit, &site, &author, Some(cluster.run_id.clone()));
    let Some(record) = resumed.map_err(Error::refused)? else {
        return Ok(None);
    };
    let abort = record
        .plan_abort(&site, clock::unique())
        .map_err(Error::refused)?;
    Ok(Some(Unfinished {
        site,
        record,
        abort,
    }))
}

/// Executes a plan of [`plan_abort`].
///
/// # Errors
/// `StoreError::OperationTaken` if the move has advanced since the plan.
pub async fn abort(
    context: &Context,
    planned: Unfinished,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let aborting = async {
        let mut mover = Mover::new(context, planned.record, &planned.site.fleet, on_progress);
        if let Some(abort) = planned.abort {
            mover.store().await?;
            mover.prepare(&abort).await?;
            mover.record = abort.record;
        }
        ignore_rollback(mover.run().await)
    };
    run::with_heartbeat(&context.cluster, aborting.boxed()).await
}

impl Mover<'_> {
    /// Clones the old volumes, and stops the new workloads. If this is interrupted, the move can still be continued
    /// instead of aborted.
    async fn prepare(&self, abort: &Abort) -> Result<(), Error> {
        let (fence, site) = (self.fence(), self.site().await?);
        self.record_switch(&site).await?;
        // If the new member is lost, the standby's copies may still have what the app has written there.
        let MoveRecord { unit, copy, .. } = &abort.record;
        if self.record.restore.is_none()
            && site
                .fleet
                .data_of(unit)
                .is_some_and(|data| data.copies_from(&copy.from))
        {
            record::update(&self.context, unit, |data| {
                data.rescue_last_holders(&site, &[])
            })
            .await?;
        }
        for (app, workload) in abort.old_workloads(&site) {
            old_workload::remove_before_start(&fence, &site, (app, &workload.name)).await?;
        }
        for rename in abort.rescues(&site) {
            copies::rename(&fence, &rename).await?;
        }
        let site = self.site().await?;
        let holders = abort.holders(&site).map_err(Error::refused)?;
        for (index, holder) in holders.into_iter().enumerate() {
            copies::clone_in_place(
                &fence,
                &abort.record.copy,
                (Role::Clone, index),
                holder,
                None,
            )
            .await?;
        }
        self.lock(&self.site().await?).await?;
        let locked = self.site().await?;
        let workloads = abort.new_workloads(&locked).map_err(Error::refused)?;
        self.stop_all(&locked, &workloads).await
    }
}
