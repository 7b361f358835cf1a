//! Follows a run of a job: polls it until it ends, and cleans up after it. Each iteration reads the stored record, so
//! several processes (followers) may follow one run.

use core::time::Duration;

use domain_automation::job::report;
use domain_fleet::job::JobRecord;
use domain_fleet::job::exec::Progress;
use domain_fleet::job::record::{Outcome, Run, Stage};
use domain_fleet::job::step::{Follower, Step};
use domain_fleet::observation::Status;
use domain_fleet::store::entry::Kind;
use domain_fleet::view::FleetView;
use domain_spec::job::JobSpec;
use domain_workloads::rollout::grace::{Grace, grace_period};
use tokio::time::Instant;

use super::{JobError, exec, output};
use crate::cluster::event_waiter::EventWaiter;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::RetryBudget;
use crate::error::Error;
use crate::logs::lxc;
use crate::store::{history, series};
use crate::{clock, snapshot, workload};

/// No event marks the end of a command, so we poll. The interval grows from `MIN_PAUSE` to `MAX_PAUSE`.
const MIN_PAUSE: Duration = Duration::from_millis(200);
const MAX_PAUSE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    /// The job has no current run, or a later run has replaced the one that was current at first.
    Ended,
    /// The run with this number has ended.
    RunEnded(u64),
    /// Like `Ended`, but returns instead of waiting for a run that is still in progress.
    Blocked,
}

enum Turn {
    Done,
    Again,
    /// Wait for an event of this instance.
    Wait(String),
}

/// Follows the job's run until the condition `until` holds. Returns whether the run has ended.
pub(super) async fn follow(context: &Context, name: &str, until: Until) -> Result<bool, JobError> {
    let mut events = EventWaiter::listen(&context.cluster).await;
    let mut retries = RetryBudget::default();
    let mut watch = Watch {
        context,
        name,
        number: if let Until::RunEnded(number) = until {
            Some(number)
        } else {
            None
        },
        began: Instant::now(),
        sighting: (None, Instant::now()),
    };
    loop {
        if context.deadline.is_expired() {
            return Err(JobError::Interrupted(name.to_owned()));
        }
        match Box::pin(watch.turn()).await {
            Ok(Turn::Done) => return Ok(true),
            Ok(Turn::Again) => retries.reset(),
            Ok(Turn::Wait(_)) if until == Until::Blocked => return Ok(false),
            Ok(Turn::Wait(instance)) => {
                retries.reset();
                let pause = (watch.began.elapsed() / 10).clamp(MIN_PAUSE, MAX_PAUSE);
                tokio::select! {
                    () = events.wait(pause, |name| name == instance) => {}
                    () = context.deadline.expired() => {}
                }
            }
            // Another follower has already executed this step. Continue, unless this is an agent that has lost its
            // role.
            Err(error) if error.is_overtaken() => Fence::new(context).check_role().await?,
            // Another follower is stopping the container.
            Err(Error::Incus(error)) if error.is_instance_busy() => {
                tokio::time::sleep(MIN_PAUSE * 5).await;
            }
            Err(error) => retries.backoff(error).await?,
        }
    }
}

struct Watch<'a> {
    context: &'a Context,
    name: &'a str,
    /// The number of the run to follow. If `None`, the first iteration sets it to the current run.
    number: Option<u64>,
    began: Instant,
    /// The status of the run's instance, and when it has last changed.
    sighting: (Option<Status>, Instant),
}

impl Watch<'_> {
    async fn turn(&mut self) -> Result<Turn, Error> {
        let (cluster, name) = (&self.context.cluster, self.name);
        let snapshot = snapshot::read_basic(cluster).await?;
        let view = snapshot.view(&cluster.project);
        let job = snapshot.fleet.jobs.get(name);
        let current = job.and_then(|job| Some((job, job.runs.current.as_ref()?)));
        let Some((job, run)) =
            current.filter(|(_, run)| *self.number.get_or_insert(run.number) == run.number)
        else {
            return Ok(Turn::Done);
        };
        let status = run.workload(&view, name).map(|workload| workload.status);
        if status != self.sighting.0 {
            self.sighting = (status, Instant::now());
        }
        let progress = match status {
            Some(_) if run.stage != Stage::Running => Progress::Unknown,
            Some(_) if run.exec.is_some() => exec::find(cluster, run)
                .await?
                .map(|(_, progress)| progress)
                .unwrap_or_default(),
            Some(Status::Stopped | Status::Evacuated) => {
                Progress::from_log(&lxc::of_last_run(cluster, &run.instance).await?)
            }
            _ => Progress::Unknown,
        };
        let follower = Follower {
            elapsed: self.began.elapsed(),
            unchanged_for: self.sighting.1.elapsed(),
            is_agent: self.context.agent().is_some(),
            progress,
        };
        let mut latest = series::latest(&snapshot.fleet, Kind::Runs, name);
        let next = match run.next_step(&view, name, &follower) {
            Step::Wait => return Ok(Turn::Wait(run.instance.clone())),
            Step::End(outcome) => job.runs.with_current(Run {
                stage: Stage::Ended(outcome, clock::now()),
                ..run.clone()
            }),
            Step::CleanUp => {
                let fence = Fence::new(self.context).with_series(&latest);
                Box::pin(self.clean_up(&fence, &view, job, run)).await?;
                job.runs.finished()
            }
        };
        series::write(self.context, &mut latest, &next).await?;
        if next.current.is_some() {
            return Ok(Turn::Again);
        }
        for event in report::events(name, run, clock::unique()) {
            history::add(cluster, event).await;
        }
        Ok(Turn::Done)
    }

    async fn clean_up(
        &self,
        fence: &Fence<'_>,
        view: &FleetView<'_>,
        job: &JobRecord,
        run: &Run,
    ) -> Result<(), Error> {
        let (cluster, name) = (fence.cluster(), self.name);
        let Some(workload) = run.workload(view, name) else {
            return Ok(());
        };
        let is_running = !matches!(workload.status, Status::Stopped | Status::Evacuated);
        let must_stop = is_running && !matches!(run.outcome(), Some(Outcome::Exited(_)));
        if must_stop && run.exec.is_some() {
            exec::stop(fence, run).await?;
        } else if must_stop {
            let spec = job.entry.as_ref().and_then(|entry| entry.spec.as_ref());
            let known = spec.and_then(JobSpec::container).zip(view.jobs.get(name));
            let grace = known.map_or(Grace::NONE, |(spec, seen)| {
                grace_period(spec, seen, workload)
            });
            workload::stop(fence, &run.instance, grace).await?;
        }
        output::save(cluster, view.fleet, name, run).await?;
        if run.exec.is_some() {
            exec::delete_output(cluster, run).await
        } else {
            workload::delete_and_verify(fence, &run.instance).await
        }
    }
}
