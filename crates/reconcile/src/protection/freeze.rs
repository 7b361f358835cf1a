//! Freezes a unit's workloads for a snapshot. The freeze is recorded first, so that another process can end it.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::data::{Freeze, Workloads};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_protection::snapshot::{
    FREEZE_HEARTBEAT, FREEZE_TIMEOUT, check_frozen, may_write, writers,
};
use futures_util::future::{BoxFuture, join_all};
use incus::instance::{self, Action};
use tokio::time::{Instant, sleep, timeout};

use super::record;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::{clock, observe, store};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Runs `work` while the workloads that write to the volumes of `site` are frozen. Fails if a workload may have written
/// meanwhile.
pub(super) async fn around(
    context: &Context,
    unit: &Unit,
    holder: &str,
    site: &Site,
    work: BoxFuture<'_, Result<(), Error>>,
) -> Result<(), Error> {
    let writers = &writers(site);
    let before = observe::known_list(&context.cluster).await?;
    let frozen = lock(context, unit, holder, writers).await?;
    let began = Instant::now();
    let paused = async {
        let held = set_all(context, writers, Action::Freeze).await?;
        work.await?;
        // Read only these instances, because in a large fleet listing all of them would keep the app frozen for longer.
        let instances = observe::instances_named(&context.cluster, |name| {
            may_write(site, unit, &before.instances, name)
        })
        .await?;
        check_frozen(site, &held, &instances).map_err(Error::refused)
    };
    let result = tokio::select! {
        biased;
        result = paused => result,
        () = heartbeat(context, unit, holder) => unreachable!("the heartbeat never ends"),
    };
    let took = began.elapsed();
    let thawed = retry_transient(|| set_all(context, &frozen, Action::Unfreeze)).await;
    // Keep the lock if the thaw has failed, or if an unanswered freeze request may still take effect. The agent then
    // thaws again.
    if thawed.is_err() || result.as_ref().is_err_and(Error::is_unanswered) {
        return result.and(thawed.map(drop));
    }
    let was_held = record::update(context, unit, |record| {
        record.record_freeze_time(took, clock::now());
        record.unlock(holder)
    });
    if !was_held.await? && result.is_ok() {
        return Err(Error::refused(
            "another process has ended the freeze".to_owned(),
        ));
    }
    result
}

/// Runs `work` under the freeze lock, so that no other process freezes the unit. If the lock isn't free within
/// `patience`, runs `work` without it.
pub(crate) async fn prevent<T>(
    context: &Context,
    unit: &Unit,
    patience: Duration,
    work: impl Future<Output = T>,
) -> T {
    let holder = &clock::writer();
    let locked = timeout(patience, lock(context, unit, holder, &Workloads::default())).await;
    let Ok(Ok(frozen)) = locked else {
        return work.await;
    };
    let thawed = set_all(context, &frozen, Action::Unfreeze).await;
    let result = tokio::select! {
        biased;
        result = work => result,
        () = heartbeat(context, unit, holder) => unreachable!("the heartbeat never ends"),
    };
    // If the thaw has failed, keep the lock, so that the agent takes it over.
    if thawed.is_ok() {
        let _ = record::update(context, unit, |record| record.unlock(holder)).await;
    }
    result
}

/// Takes over an expired freeze, whose holder process has ended, and thaws its workloads.
pub(super) async fn take_over(
    context: &Context,
    unit: &Unit,
    expired: &Freeze,
) -> Result<(), Error> {
    let holder = &clock::writer();
    if record::update(context, unit, |record| {
        record.lock(
            holder,
            expired.workloads.clone(),
            Some(expired),
            clock::now(),
        )
    })
    .await?
    {
        set_all(context, &expired.workloads, Action::Unfreeze).await?;
        record::update(context, unit, |record| record.unlock(holder)).await?;
    }
    Ok(())
}

/// Thaws those of `workloads` that a freeze lists, without releasing its lock. If the lock's holder is still running,
/// it discards its snapshot.
pub async fn end_early(context: &Context, workloads: &BTreeSet<String>) -> Result<(), Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    set_all(context, &fleet.frozen_among(workloads), Action::Unfreeze)
        .await
        .map(drop)
}

/// Waits for the lock. Returns the workloads to thaw, which include those of a holder that has ended.
async fn lock(
    context: &Context,
    unit: &Unit,
    holder: &str,
    writers: &Workloads,
) -> Result<Workloads, Error> {
    let (mut other, mut since) = (None, Instant::now());
    loop {
        let expired = other.as_ref().filter(|_| since.elapsed() >= FREEZE_TIMEOUT);
        match record::update(context, unit, |record| {
            (
                record.lock(holder, writers.clone(), expired, clock::now()),
                record.freeze.clone(),
            )
        })
        .await?
        {
            (true, own) => return Ok(own.map(|freeze| freeze.workloads).unwrap_or_default()),
            (false, seen) if seen != other => (other, since) = (seen, Instant::now()),
            (false, _) => {}
        }
        context
            .deadline
            .wait_for(
                unit.name(),
                "waiting for another snapshot",
                sleep(POLL_INTERVAL),
            )
            .await?;
    }
}

async fn heartbeat(context: &Context, unit: &Unit, holder: &str) {
    loop {
        sleep(FREEZE_HEARTBEAT).await;
        let count = record::update(context, unit, |record| {
            record
                .freeze
                .iter_mut()
                .filter(|freeze| freeze.holder == holder)
                .for_each(|freeze| freeze.counter += 1)
        });
        // Ignore errors. If the writes keep failing, another process thaws the workloads, and `unlock` reports that.
        let _ = count.await;
    }
}

/// Freezes or thaws workloads. Treats a workload that has stopped, or is in that state already, as success.
/// Returns the names of those that are in that state now.
async fn set_all(
    context: &Context,
    workloads: &Workloads,
    action: Action,
) -> Result<Vec<String>, Error> {
    let (fence, cluster) = (&Fence::new(context), &context.cluster);
    let (wanted, unwanted) = if action == Action::Freeze {
        ("Frozen", "Running")
    } else {
        ("Running", "Frozen")
    };
    let set = |name: String| async move {
        let Err(error) = fence
            .finish(instance::set_state(
                &cluster.project,
                &name,
                action,
                Duration::ZERO,
                false,
            ))
            .await
        else {
            return Ok(Some(name));
        };
        match cluster
            .client
            .send(instance::state(&cluster.project, &name))
            .await
        {
            Ok(state) if state.status != unwanted => Ok((state.status == wanted).then_some(name)),
            Err(gone) if gone.is_not_found() => Ok(None),
            _ => Err(error),
        }
    };
    let names: Vec<String> = workloads.values().flatten().cloned().collect();
    join_all(names.into_iter().map(set))
        .await
        .into_iter()
        .filter_map(Result::transpose)
        .collect()
}
