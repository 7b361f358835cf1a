//! Gracefully stops workloads that lack the guard, a seccomp rule that keeps LXC's init from killing their processes
//! one second into a stop. `domain_spec::app::oci::init` explains the guard.

use core::time::Duration;

use domain_spec::app::Owner;
use domain_spec::app::oci::init;
use domain_workloads::rollout::grace::{Grace, unguarded_on};
use incus::exec::exec_recorded;
use incus::instance::{self, Command};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::{retry_frozen, retry_transient};
use crate::error::Error;
use crate::{snapshot, workload};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The exit codes with which Incus says that it can't execute a program.
const NO_PROGRAM: [i64; 2] = [126, 127];

pub(super) enum Termination {
    /// The processes have ended, or none was running.
    Ended,
    TimedOut,
    /// The image has no shell, or the workload stays frozen.
    Impossible,
}

/// Sends SIGTERM to all processes but the init, and waits for them for up to `period`.
pub(super) async fn terminate(
    fence: &Fence<'_>,
    name: &str,
    user: Owner,
    period: Duration,
) -> Result<Termination, Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let state = async || match client.send(instance::state(project, name)).await {
        Err(error) if error.is_not_found() || error.has_invalid_pid() => Ok(None),
        state => state.map(|state| Some(state).filter(|state| state.status != "Stopped")),
    };
    let Some(before) = state().await? else {
        return Ok(Termination::Ended);
    };
    let (user, group) = user.ids();
    let command = Command {
        command: init::TERMINATE.map(str::to_owned).into(),
        folder: "/".to_owned(),
        user,
        group,
        ..Command::default()
    };
    fence.check_now().await?;
    match retry_frozen(fence, || exec_recorded(client, project, name, &command)).await {
        // Accept any other exit code, because the command may be killed when the container exits.
        Ok(outcome) if !NO_PROGRAM.contains(&outcome.return_code) => {}
        Err(error) if error.is_transient() || error.is_unanswered() || error.is_overtaken() => {
            return Err(error);
        }
        _ => return Ok(Termination::Impossible),
    }
    let deadline = Instant::now() + period;
    // Also compare the pid, because with `boot.autorestart` Incus starts the workload again with a new init.
    while state()
        .await?
        .is_some_and(|now| now.pid <= 0 || now.pid == before.pid)
    {
        if Instant::now() >= deadline {
            return Ok(Termination::TimedOut);
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(Termination::Ended)
}

/// Restarts a workload with its full grace period, and adds the guard for the new start.
pub(crate) async fn restart(fence: &Fence<'_>, name: &str, grace: Grace) -> Result<(), Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let seen = client.send(instance::get(project, name)).await?;
    if let Some(keys) = init::guard_next_start(
        &seen.expanded_config.unwrap_or_default(),
        &seen.last_used_at,
    ) {
        fence
            .send(instance::patch_config(
                project,
                name,
                &keys,
                &seen.description,
            ))
            .await?;
    }
    retry_transient(|| workload::stop(fence, name, grace)).await?;
    match retry_transient(|| workload::start(fence, name)).await {
        // The agent has already started the workload.
        Err(_) if client.send(instance::state(project, name)).await?.pid > 0 => Ok(()),
        started => started,
    }
}

/// Restarts the workloads on a member that lack the guard, before Incus stops them for a reboot or an evacuation. They
/// can't be left stopped, because Incus restarts only the instances that it stopped itself.
pub(crate) async fn restart_all(fence: &Fence<'_>, member: &str) -> Result<(), Error> {
    let snapshot = snapshot::read_basic(fence.cluster()).await?;
    for (app, record) in &snapshot.fleet.apps {
        let Some(spec) = record.spec() else { continue };
        for (name, grace) in unguarded_on(member, spec, &snapshot.app(app)) {
            restart(fence, &name, grace).await?;
        }
    }
    Ok(())
}
