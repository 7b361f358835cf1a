//! Starts, finds and stops the command of a job inside an app. `domain_fleet::job::exec` has the scripts.

use core::time::Duration;

use domain_fleet::job::exec::{self, MARK, Progress, SHELL};
use domain_fleet::job::record::{Outcome, Run};
use domain_spec::app::Owner;
use domain_spec::app::oci::{Container, RunAs};
use domain_spec::job::Exec;
use incus::exec::exec_recorded;
use incus::exec::recorded::{self, Stream};
use incus::instance::{self, Command};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::{retry_frozen, retry_transient};
use crate::error::{Error, ignore_not_found};

/// How long a command may take to stop before it is killed.
const STOP_GRACE: Duration = Duration::from_secs(10);

const PAUSE: Duration = Duration::from_millis(500);

/// Enough for the run's id and the exit code.
const STDERR_SIZE: usize = 4096;

/// Builds a command from `words` that runs as `user`, by default as the user of the workload's process.
async fn command(
    cluster: &Cluster,
    run: &Run,
    user: Option<Owner>,
    words: Vec<String>,
) -> Result<Command, Error> {
    let get = async || {
        Ok(cluster
            .client
            .send(instance::get(&cluster.project, &run.instance))
            .await?)
    };
    let instance = retry_transient(get).await?;
    let container = Container::of(&instance.expanded_config.unwrap_or_default(), "");
    let run_as = user
        .map(RunAs::from)
        .or(container.as_ref().map(Container::as_program));
    let (command, (user, group)) = run_as.unwrap_or_default().command(words);
    Ok(Command {
        command,
        folder: container.map(|one| one.working_dir).unwrap_or_default(),
        user,
        group,
        ..Command::default()
    })
}

pub(super) async fn check_shell(fence: &Fence<'_>, exec: &Exec, run: &Run) -> Result<(), Error> {
    let cluster = fence.cluster();
    let probe = command(
        cluster,
        run,
        exec.user,
        [SHELL, "-c", ":"].map(str::to_owned).into(),
    )
    .await?;
    match retry_frozen(fence, || {
        exec_recorded(&cluster.client, &cluster.project, &run.instance, &probe)
    })
    .await?
    .return_code
    {
        0 => Ok(()),
        _ => Err(Error::refused(format!(
            "app {} can't run {SHELL}, which `exec` needs. Run the job as a container: give it the app's `image` instead",
            exec.app
        ))),
    }
}

/// Starts the command. Returns an outcome only if the command has certainly not run.
pub(super) async fn start(
    fence: &Fence<'_>,
    exec: &Exec,
    run: &Run,
) -> Result<Option<Outcome>, Error> {
    let cluster = fence.cluster();
    let Ok(mut wrapped) = command(cluster, run, exec.user, exec::command(exec, run)).await else {
        return Ok(Some(Outcome::Abandoned));
    };
    wrapped.environment.insert(MARK.to_owned(), run.id.clone());
    match retry_frozen(fence, || {
        fence.send(instance::exec(&cluster.project, &run.instance, &wrapped))
    })
    .await
    {
        Err(error) if error.is_overtaken() => Err(error),
        // The workload has just stopped, or is still frozen after the retries.
        Err(error) if !error.is_transient() => Ok(Some(Outcome::Abandoned)),
        _ => Ok(None),
    }
}

/// Returns the id under which Incus has recorded the command's output, and the command's progress.
pub(super) async fn find(
    cluster: &Cluster,
    run: &Run,
) -> Result<Option<(String, Progress)>, Error> {
    let (client, project) = (&cluster.client, &cluster.project);
    let ids = match client.send(recorded::list(project, &run.instance)).await {
        Err(error) if error.is_not_found() => Vec::new(),
        ids => ids?,
    };
    for id in ids {
        // A health check may have deleted its own output meanwhile.
        let stderr = match client
            .send(recorded::tail(
                project,
                &run.instance,
                &id,
                Stream::Stderr,
                STDERR_SIZE,
            ))
            .await
        {
            Err(error) if error.is_not_found() => continue,
            part => part?.bytes,
        };
        match Progress::from_stderr(&String::from_utf8_lossy(&stderr), run) {
            Progress::Unknown => {}
            progress => return Ok(Some((id, progress))),
        }
    }
    Ok(None)
}

/// Asks all processes of the run to stop, and then kills those that are left.
pub(super) async fn stop(fence: &Fence<'_>, run: &Run) -> Result<(), Error> {
    let cluster = fence.cluster();
    if find(cluster, run).await?.is_none() {
        return Ok(());
    }
    let signal = async |name| {
        fence.check_now().await?;
        let kill = command(cluster, run, Some(Owner::ROOT), exec::signal(run, name)).await?;
        retry_frozen(fence, || {
            exec_recorded(&cluster.client, &cluster.project, &run.instance, &kill)
        })
        .await
    };
    signal("TERM").await?;
    let began = Instant::now();
    while began.elapsed() < STOP_GRACE
        && matches!(find(cluster, run).await?, Some((_, Progress::Begun)))
    {
        sleep(PAUSE).await;
    }
    signal("KILL").await.map(drop)
}

/// Returns up to `size` bytes at the end of the command's output.
pub(super) async fn output(
    cluster: &Cluster,
    run: &Run,
    size: usize,
) -> Result<Option<String>, Error> {
    let Some((id, _)) = find(cluster, run).await? else {
        return Ok(None);
    };
    let request = recorded::tail(&cluster.project, &run.instance, &id, Stream::Stdout, size);
    match cluster.client.send(request).await {
        Err(error) if error.is_not_found() => Ok(None),
        part => Ok(Some(String::from_utf8_lossy(&part?.bytes).into_owned())),
    }
}

pub(super) async fn delete_output(cluster: &Cluster, run: &Run) -> Result<(), Error> {
    if let Some((id, _)) = find(cluster, run).await? {
        // Delete stderr last, because only its content identifies the run's files.
        for stream in [Stream::Stdout, Stream::Stderr] {
            ignore_not_found(
                cluster
                    .client
                    .send(recorded::delete(
                        &cluster.project,
                        &run.instance,
                        &id,
                        stream,
                    ))
                    .await,
            )?;
        }
    }
    Ok(())
}
