//! `homelabctl run`: runs a job now, and prints its output. `homelabctl stop` ends a run.

use core::time::Duration;
use std::process::ExitCode;

use clap::Args;
use domain_fleet::job::record::Outcome;
use domain_fleet::store::Fleet;
use reconcile::cluster::Cluster;
use reconcile::{job, store};

use super::connection::Connection;
use super::logs::JobOutput;
use super::{Result, interruptible};

/// The time between two reads of the output.
const READ_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Args)]
pub(crate) struct Run {
    /// The name of the job
    job: String,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Run) -> Result<ExitCode> {
    let (cluster, name) = (args.connection.cluster()?, &args.job);
    let fleet = store::read_fleet(&cluster).await?;
    check_known(&fleet, name)?;
    let mut output = JobOutput::after(&fleet, name);
    let context = interruptible(&cluster, Duration::MAX);
    let print = async {
        loop {
            tokio::time::sleep(READ_INTERVAL).await;
            // Neither a failed read nor a closed stdout must end the wait for the job.
            let _ = output.print(&cluster, None).await;
        }
    };
    let ended = tokio::select! {
        ended = Box::pin(job::run(&context, name)) => ended?,
        never = print => never,
    };
    let _ = output.print(&cluster, None).await;
    let outcome = ended.outcome().unwrap_or(&Outcome::Abandoned);
    super::logs::note(&format!("job {name} {outcome}."));
    Ok(match outcome {
        Outcome::Exited(exit) => exit.code.into(),
        _ => ExitCode::FAILURE,
    })
}

pub(super) async fn stop(cluster: &Cluster, name: &str) -> Result<String> {
    let context = interruptible(cluster, Duration::MAX);
    let state = if Box::pin(job::stop(&context, name)).await? {
        "is stopped"
    } else {
        "is not running"
    };
    Ok(format!(
        "Job {name} {state}. To pause a schedule, run `homelabctl hold {name}`."
    ))
}

fn check_known(fleet: &Fleet, name: &str) -> Result<()> {
    let names = Vec::from_iter(fleet.live_jobs().map(|(name, _)| name));
    match &names[..] {
        names if names.contains(&name) => Ok(()),
        [] => Err("the fleet has no jobs. Declare a homelab_job, and run `tofu apply`".into()),
        names => Err(format!(
            "the fleet has no job {name:?}. Its jobs are: {}",
            names.join(", ")
        )
        .into()),
    }
}
