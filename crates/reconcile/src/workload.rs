//! Starts, stops and deletes workloads.

pub(crate) mod unguarded;

use core::time::Duration;

use domain_workloads::rollout::PROBE_INTERVAL;
use domain_workloads::rollout::grace::Grace;
use domain_workloads::rollout::step::StepOutput;
use incus::instance::{self, Action};
use tokio::time::sleep;

use crate::context::fence::Fence;
use crate::context::retry::RetryBudget;
use crate::error::Error;
use crate::observe;
use crate::volume::root_disk;
use crate::workload::unguarded::Termination;

pub(crate) async fn start(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let (project, no_limit) = (&fence.cluster().project, Duration::ZERO);
    fence
        .finish(instance::set_state(
            project,
            name,
            Action::Start,
            no_limit,
            false,
        ))
        .await?;
    Ok(())
}

/// Stops a workload, by force after `grace`. Succeeds if the workload is already stopped.
pub(crate) async fn stop(
    fence: &Fence<'_>,
    name: &str,
    grace: impl Into<Grace>,
) -> Result<StepOutput, Error> {
    let error = match stop_or_kill(fence, name, grace.into()).await? {
        Ok(stopped) => return Ok(stopped),
        Err(error) => error,
    };
    let state = instance::state(&fence.cluster().project, name);
    match fence.cluster().client.send(state).await {
        Ok(state) if state.status == "Stopped" => Ok(StepOutput::None),
        _ => Err(error.into()),
    }
}

/// Stops a workload, by force after `grace`, and deletes it. Treats 404 as success. A kept root disk stays.
pub(crate) async fn delete(
    fence: &Fence<'_>,
    name: &str,
    grace: impl Into<Grace>,
) -> Result<StepOutput, Error> {
    // Ignore a failed stop. If the workload still runs, Incus refuses the delete below, and we return that error.
    let stopped = stop_or_kill(fence, name, grace.into())
        .await?
        .unwrap_or(StepOutput::None);
    if fence
        .cluster()
        .shared::<crate::store::kept_disks::Presence>()
        .is_seen()
        && Box::pin(root_disk::detach(fence, name)).await?
    {
        return Ok(stopped);
    }
    match fence
        .finish(instance::delete(&fence.cluster().project, name))
        .await
    {
        Ok(_) => Ok(stopped),
        Err(Error::Incus(error)) if error.is_not_found() || error.is_interrupted() => Ok(stopped),

        Err(error) => Err(error),
    }
}

/// Kills and deletes a workload, and checks that it is gone. [`delete`] treats a lost response as success, and only a
/// rollout checks again on its next pass.
pub(crate) async fn delete_and_verify(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let mut retries = RetryBudget::default();
    loop {
        match delete(fence, name, Duration::ZERO).await {
            // Another process may be deleting it, or Incus may still be cleaning up after its exit.
            Err(Error::Incus(error)) if error.is_instance_busy() || error.is_instance_running() => {
            }
            result => drop(result?),
        }
        if !observe::has_any(fence.cluster(), &[name.to_owned()]).await? {
            return Ok(());
        }
        if retries.is_exhausted() {
            return Err(Error::refused(format!(
                "Incus doesn't delete the instance {name}"
            )));
        }
        sleep(PROBE_INTERVAL).await;
    }
}

/// Stops a workload gracefully, and kills it if that fails. Returns `Ok(Err(_))` if the kill fails too, for example
/// because the workload has already stopped.
async fn stop_or_kill(
    fence: &Fence<'_>,
    name: &str,
    grace: Grace,
) -> Result<Result<StepOutput, incus::Error>, Error> {
    let stop = |force| {
        instance::set_state(
            &fence.cluster().project,
            name,
            Action::Stop,
            grace.period,
            force,
        )
    };
    crate::rollout::shared_network::stop_clients(fence, name).await?;
    let mut forced = StepOutput::None;
    if let Some(user) = grace.signal_as {
        match Box::pin(unguarded::terminate(fence, name, user, grace.period)).await? {
            Termination::Ended => {}
            Termination::TimedOut => forced = StepOutput::Killed,
            Termination::Impossible => {
                tracing::warn!("{name} gets only one second to stop, because it can't run /bin/sh")
            }
        }
    }
    if !grace.period.is_zero() && forced == StepOutput::None {
        match fence.finish(stop(false)).await {
            Ok(_) => return Ok(Ok(StepOutput::None)),
            // Incus refused the graceful stop, or the grace period is over, so kill the workload below.
            Err(Error::Incus(error))
                if !(error.is_interrupted()
                    || error.is_busy()
                    || error.is_instance_migrating()) =>
            {
                forced = StepOutput::Killed
            }
            // The graceful stop may still be in progress, so don't kill. The next pass repeats the step.
            Err(error) => return Err(error),
        }
    }
    match fence.finish(stop(true)).await {
        Ok(_) => Ok(Ok(forced)),
        Err(Error::Incus(error)) => Ok(Err(error)),
        Err(error) => Err(error),
    }
}
