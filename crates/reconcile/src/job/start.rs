//! Begins one run of a job: records the run, prepares it, records its start, and starts it.

use core::time::Duration;

use domain_automation::job::start::{self, LEASE_WAIT, Obstacle, Request};
use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Outcome, Run, Stage, Trigger};
use domain_fleet::store::entry::{Kind, RevisionName};
use domain_protection::snapshot::FREEZE_TIMEOUT;
use domain_spec::job::{Action, JobSpec};
use tokio::time::{Instant, sleep};

use super::follow::{Until, follow};
use super::{JobError, container, exec};
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::facts;
use crate::store::series;
use crate::{clock, snapshot, store};

const PAUSE: Duration = Duration::from_millis(500);

/// The maximum number of attempts that an apply or the CLI makes if runs are abandoned before they start.
const ATTEMPTS: usize = 3;

/// Runs the job once, and returns the run whether it has succeeded or failed. Retries only an abandoned run.
pub(super) async fn run_to_end(
    context: &Context,
    name: &str,
    trigger: Trigger,
) -> Result<Run, JobError> {
    for _ in 0..ATTEMPTS {
        if let Some(run) = Box::pin(attempt(context, name, trigger)).await? {
            return Ok(run);
        }
    }
    Err(JobError::Blocked {
        job: name.to_owned(),
        obstacle: Obstacle::Busy("other operations keep interrupting its start".to_owned()),
    })
}

/// Makes one attempt to run the job. Returns `None` if the run was abandoned before its start.
pub(super) async fn attempt(
    context: &Context,
    name: &str,
    trigger: Trigger,
) -> Result<Option<Run>, JobError> {
    let Some(mut starter) = Box::pin(Starter::begin(context, name, trigger)).await? else {
        return Ok(None);
    };
    match Box::pin(starter.start()).await {
        Err(_)
            if context.deadline.is_expired()
                && starter.run.started_at.is_none()
                && context.agent().is_none() =>
        {
            // Following a run that has not started abandons it. Do that now, because the run would block moves until
            // another process does.
            let context = Context::new(&context.cluster, &Deadline::for_rollback());
            Box::pin(follow(&context, name, Until::RunEnded(starter.run.number))).await?;
            return Err(JobError::Failed {
                job: name.to_owned(),
                outcome: Outcome::NotStarted("it was interrupted before its start".to_owned()),
                output: String::new(),
            });
        }
        // Another process has continued the run.
        Err(error) if !error.is_overtaken() => return Err(error.into()),
        _ => {}
    }
    Box::pin(follow(context, name, Until::RunEnded(starter.run.number))).await?;
    let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
    let last = fleet.jobs.get(name).and_then(|job| job.runs.last.clone());
    match last {
        Some(run) if run.number > starter.run.number => Err(JobError::Interrupted(name.to_owned())),
        last => Ok(last.filter(|run| run.number == starter.run.number)),
    }
}

/// The state of the process that has created a run. No other process starts that run.
struct Starter {
    context: Context,
    job: JobRecord,
    spec: JobSpec,
    run: Run,
    /// The last record that this process has written.
    latest: RevisionName,
}

impl Starter {
    /// Records a new run. Returns `None` if another process has recorded one first.
    async fn begin(
        context: &Context,
        name: &str,
        trigger: Trigger,
    ) -> Result<Option<Self>, JobError> {
        let cluster = &context.cluster;
        let (snapshot, facts) = retry_transient(|| async {
            tokio::try_join!(snapshot::read_basic(cluster), facts::read(cluster))
        })
        .await?;
        let view = snapshot.view(&cluster.project);
        let blocked = |obstacle| JobError::Blocked {
            job: name.to_owned(),
            obstacle,
        };
        let job = snapshot
            .fleet
            .jobs
            .get(name)
            .filter(|job| job.unread.is_none());
        let (Some((job, spec)), Some(mut seen)) = (
            job.and_then(|job| Some((job, job.spec()?))),
            view.jobs.get(name).cloned(),
        ) else {
            return Err(blocked(Obstacle::Unavailable(
                "this project has no readable job of that name; `homelabctl status` names unreadable records".to_owned(),
            )));
        };
        if job.runs.current.is_some() {
            return Err(blocked(Obstacle::Busy(
                "its previous run has not ended".to_owned(),
            )));
        }
        if matches!(trigger, Trigger::Schedule(time) if job.next_time(clock::in_zone) != Some(time))
        {
            return Ok(None);
        }
        if let Some(container) = spec.container() {
            facts.annotate(container, &mut seen);
            crate::preflight::hardware::annotate(cluster, container, &facts, &mut seen).await;
        }
        let request = Request {
            trigger,
            id: clock::writer(),
            process: context.agent().is_none().then(|| cluster.run_id.clone()),
            author: context.author(),
        };
        let run = start::plan(&view, (job, spec), &seen, request).map_err(blocked)?;
        // Use the storage pools and registry logins stored with the job, because the agent doesn't have the provider's.
        let info = job
            .entry
            .as_ref()
            .and_then(|entry| entry.resume_info.as_deref());
        let mut starter = Self {
            context: info.map_or_else(
                || context.clone(),
                |info| context.with_cluster(cluster.with_resume_info(info)),
            ),
            job: job.clone(),
            spec: spec.clone(),
            run: run.clone(),
            latest: series::latest(&snapshot.fleet, Kind::Runs, name),
        };
        match starter.store(run).await {
            Err(error) if error.is_overtaken() => Ok(None),
            stored => Ok(stored.map(|()| Some(starter))?),
        }
    }

    async fn store(&mut self, run: Run) -> Result<(), Error> {
        let record = self.job.runs.with_current(run.clone());
        series::write(&self.context, &mut self.latest, &record).await?;
        self.run = run;
        Ok(())
    }

    async fn advance(&mut self, stage: Stage) -> Result<(), Error> {
        self.store(Run {
            stage,
            ..self.run.clone()
        })
        .await
    }

    fn fence(&self) -> Fence<'_> {
        Fence::new(&self.context).with_series(&self.latest)
    }

    /// Starts the run, or records why it has not started.
    async fn start(&mut self) -> Result<(), Error> {
        let outcome = match Box::pin(self.prepare()).await {
            Ok(()) => Box::pin(self.launch()).await?,
            Err(error) if error.is_overtaken() => return Err(error),
            // Don't record these errors as a failed run: the agent retries, and a cancelled apply or CLI command must
            // not mark the job as failed.
            Err(error)
                if self.context.deadline.is_expired()
                    || error.is_unanswered() && self.context.agent().is_some() =>
            {
                return Err(error);
            }
            Err(error) => Some(Outcome::NotStarted(error.describe())),
        };
        match outcome {
            Some(outcome) => self.advance(Stage::Ended(outcome, clock::now())).await,
            None => Ok(()),
        }
    }

    async fn prepare(&mut self) -> Result<(), Error> {
        let cluster = self.context.cluster.clone();
        match &self.spec.action {
            Action::Container(spec) => {
                container::create(&self.fence(), &self.job, spec, &self.run).await?
            }
            Action::Exec(command) => exec::check_shell(&self.fence(), command, &self.run).await?,
        }
        let began = Instant::now();
        loop {
            let fleet = retry_transient(|| store::read_fleet(&cluster)).await?;
            let awaits_lease = start::awaits_lease(&fleet, &self.run)
                && (began.elapsed() < LEASE_WAIT
                    || Box::pin(self.keeps_waiting(began.elapsed())).await?);
            if awaits_lease && self.run.stage != Stage::Guarding {
                self.advance(Stage::Guarding).await?;
            }
            if !(awaits_lease
                || start::is_frozen(&fleet, &self.run)
                    && began.elapsed() < LEASE_WAIT + FREEZE_TIMEOUT)
            {
                return self
                    .context
                    .deadline
                    .check(&self.spec.name, "waiting to start");
            }
            sleep(PAUSE).await;
        }
    }

    async fn keeps_waiting(&self, waited: Duration) -> Result<bool, Error> {
        let (cluster, name) = (&self.context.cluster, &self.spec.name);
        self.context.deadline.check(name, "waiting to start")?;
        let snapshot = retry_transient(|| snapshot::read_basic(cluster)).await?;
        start::keeps_waiting(&snapshot.view(&cluster.project), name, &self.run, waited)
            .map_err(Error::refused)
    }

    /// Records the start, and starts the program. Returns an outcome only if the program has certainly not run.
    async fn launch(&mut self) -> Result<Option<Outcome>, Error> {
        let cluster = self.context.cluster.clone();
        let fleet = store::known_fleet(&cluster).await?;
        self.store(self.run.starting(&fleet, clock::now())).await?;
        let snapshot = retry_transient(|| snapshot::read_basic(&cluster)).await?;
        if !start::may_start(&self.run, &snapshot.view(&cluster.project), &self.spec.name) {
            return Ok(Some(Outcome::Abandoned));
        }
        match &self.spec.action {
            Action::Container(spec) => {
                container::start(&self.fence(), &self.job, spec, &self.run).await
            }
            Action::Exec(command) => exec::start(&self.fence(), command, &self.run).await,
        }
    }
}
