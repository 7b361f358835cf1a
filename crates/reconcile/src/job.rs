//! The entry points for jobs. `domain_automation::job` makes the decisions.
//!
//! ```text
//! apply    wait for a running run, take a snapshot, publish a revision, run the job if it has changed
//! destroy  publish a tombstone, end the run, delete the records
//! run      run the job now, for a person
//! stop     end the current run, for a person
//! ```
//!
//! Each call may be interrupted at any request. The next call, or the agent, follows the run to its end.

mod apply;
mod container;
mod destroy;
mod exec;
mod follow;
mod output;
mod start;

use domain_automation::job::start::Obstacle;
use domain_fleet::job::record::{Outcome, Run, Trigger};
use domain_fleet::job::step;
use domain_fleet::store::entry::Kind;
use domain_spec::value::issue::Issue;

use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::store::run::with_heartbeat;
use crate::store::series;
use crate::{clock, snapshot, store, workload};

pub use apply::{ApplyError, ApplyRequest, apply};
pub use destroy::{Destroyed, destroy};
pub use output::current_output;

#[derive(Debug, thiserror::Error)]
pub enum JobError {
    /// Validation has failed, and nothing was changed.
    #[error("{}", Vec::from_iter(.0.iter().map(|issue| issue.summary.as_str())).join("; "))]
    Refused(Vec<Issue>),
    #[error("job {job} can't run now, because {}", obstacle.reason())]
    Blocked { job: String, obstacle: Obstacle },
    #[error("job {job} {outcome}")]
    Failed {
        job: String,
        outcome: Outcome,
        /// The last lines of the run's output.
        output: String,
    },
    #[error(
        "job {0} was not awaited to its end. A run that has started goes on, and `homelabctl ps` shows it"
    )]
    Interrupted(String),
    #[error("{}", .0.describe())]
    Cluster(#[from] Error),
}

impl From<Issue> for JobError {
    fn from(issue: Issue) -> Self {
        Self::Refused(vec![issue])
    }
}

/// Runs a job at a user's request, and returns the run once it has ended. Fails if another run is in progress.
pub async fn run(context: &Context, name: &str) -> Result<Run, JobError> {
    let running = async {
        // First finish any earlier run, whose supervising process may have been killed.
        if !follow::follow(context, name, follow::Until::Blocked).await? {
            return Err(JobError::Blocked {
                job: name.to_owned(),
                obstacle: Obstacle::Busy("its previous run has not ended".to_owned()),
            });
        }
        start::run_to_end(context, name, Trigger::Manual).await
    };
    with_heartbeat(&context.cluster, Box::pin(running)).await
}

/// Ends the current run of a job. Returns whether there was one.
pub async fn stop(context: &Context, name: &str) -> Result<bool, JobError> {
    loop {
        let snapshot = snapshot::read_basic(&context.cluster).await?;
        let runs = snapshot.fleet.jobs.get(name).map(|job| &job.runs);
        let Some((runs, run)) = runs.and_then(|runs| Some((runs, runs.current.as_ref()?))) else {
            return Ok(false);
        };
        let run = run.cancelled(&snapshot.view(&context.cluster.project));
        let run = run.map_err(|reason| {
            Error::refused(format!("job {name} can't be stopped, because {reason}"))
        })?;
        let until = follow::Until::RunEnded(run.number);
        let mut latest = series::latest(&snapshot.fleet, Kind::Runs, name);
        match series::write(context, &mut latest, &runs.with_current(run)).await {
            // The run has advanced to its next stage meanwhile, so read it again and retry.
            Err(error) if error.is_overtaken() => {}
            Err(error) => return Err(error.into()),
            Ok(()) => return follow::follow(context, name, until).await,
        }
    }
}

/// The agent's task for a job: supervises the current run to its end, or else starts a scheduled run if one is due.
pub(crate) async fn attend(context: &Context, name: &str) -> Result<(), JobError> {
    delete_leftovers(context).await?;
    let fleet = store::read_fleet(&context.cluster).await?;
    let Some(job) = fleet.jobs.get(name) else {
        return Ok(());
    };
    if job.runs.current.is_some() {
        return follow::follow(context, name, follow::Until::Ended)
            .await
            .map(drop);
    }
    match job
        .next_time(clock::in_zone)
        .filter(|time| *time <= clock::now())
    {
        Some(time) => start::attempt(context, name, Trigger::Schedule(time))
            .await
            .map(drop),
        None => Ok(()),
    }
}

/// Deletes the containers that runs have left on a member that was offline.
pub(crate) async fn delete_leftovers(context: &Context) -> Result<(), Error> {
    let snapshot = snapshot::read_basic(&context.cluster).await?;
    let view = snapshot.view(&context.cluster.project);
    for name in view.jobs.keys().flat_map(|job| step::leftovers(&view, job)) {
        workload::delete_and_verify(&Fence::new(context), name).await?;
    }
    Ok(())
}
