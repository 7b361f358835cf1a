//! Lets a move reuse the copies on the unit's standby, so that it doesn't have to send all data again. The move first
//! waits for a running copy round to end.

use core::time::Duration;

use domain_fleet::data::standby::loan::{ROUND_WAIT, StandbyLoan};
use domain_fleet::moves::MoveRecord;
use domain_fleet::unit::Unit;
use tokio::time::{Instant, sleep};

use super::{match_snapshots, resize, snapshot_lists};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::{moves, record, snapshot};
use crate::store;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the standby's set of copies, if the move can reuse it. The move's record must already be stored, because
/// that keeps a new copy round from starting.
pub(crate) async fn borrow(
    fence: &Fence<'_>,
    moving: &MoveRecord,
) -> Result<Option<StandbyLoan>, Error> {
    let (context, unit) = (fence.context, &moving.unit);
    wait_for_round(context, unit).await?;
    let site = moves::site(&context.cluster, unit).await?;
    let Some(set) = moving.standby_set(&site) else {
        return Ok(None);
    };
    // The last round may still be deleting snapshots, and a refresh must not overlap that.
    let volumes = site.data_volumes(unit);
    let lists = async {
        snapshot::prune(context, unit, &volumes).await?;
        match_snapshots(context, unit, set).await?;
        snapshot_lists(&context.cluster, set).await
    };
    let lists = match lists.await {
        Ok(lists) => lists,
        Err(error) => {
            tracing::warn!("the move sends all data again: {}", error.describe());
            return Ok(None);
        }
    };
    fence.check_now().await?;
    let loan = record::update(context, unit, |record| record.lend(moving, set, &lists)).await?;
    if loan.is_some() {
        resize(context, &site, &volumes, set).await?;
    }
    Ok(loan)
}

async fn wait_for_round(context: &Context, unit: &Unit) -> Result<(), Error> {
    let began = Instant::now();
    while began.elapsed() < ROUND_WAIT {
        let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
        if fleet.running_round(unit).is_none() {
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
