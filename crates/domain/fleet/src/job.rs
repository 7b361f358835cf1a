//! The stored state of a `homelab_job`: its declaration and its runs.

pub mod exec;
pub mod record;
pub mod step;

use domain_spec::app::AppSpec;
use domain_spec::app::secret::Secrets;
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::moment::{InZone, Moment};

use crate::store::Fleet;
use crate::store::entry::Entry;
use crate::unit::Unit;
use record::{Outcome, Output, Run, RunRecord, Trigger};

/// All records of one job in the fleet project.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct JobRecord {
    /// The highest revision of the job's entry.
    pub entry: Option<Entry<JobSpec>>,
    /// The values of `secrets_wo`. Each revision has its own.
    pub secrets: Option<Secrets>,
    pub runs: RunRecord,
    /// The parse error, if the record of the runs is unreadable. No process runs such a job.
    pub unread: Option<String>,
    /// The output of the last run that has ended.
    pub output: Option<Output>,
}

impl JobRecord {
    /// Returns the entry, unless the job is destroyed.
    pub fn live_entry(&self) -> Option<&Entry<JobSpec>> {
        self.entry.as_ref().filter(|entry| entry.deleted.is_none())
    }

    /// Returns the spec, unless the job is destroyed.
    pub fn spec(&self) -> Option<&JobSpec> {
        self.live_entry()?.spec.as_ref()
    }

    pub fn revision(&self) -> u64 {
        self.entry.as_ref().map_or(0, |entry| entry.revision)
    }

    /// Returns the earliest scheduled time that no run has covered yet. It may be in the past.
    pub fn next_time(&self, in_zone: InZone) -> Option<Moment> {
        let schedule = self.spec()?.schedule.as_ref()?;
        schedule.next_after(self.runs.covered.max(schedule.since), in_zone)
    }

    /// Like [`next_time`](Self::next_time), but without the times that the current run covers.
    pub fn time_after_current(&self, in_zone: InZone) -> Option<Moment> {
        let schedule = self.spec()?.schedule.as_ref()?;
        let current = self.runs.current.as_ref();
        match current.filter(|run| matches!(run.trigger, Trigger::Schedule(_))) {
            Some(run) => schedule.next_after(run.started_at?, in_zone),
            None => self.next_time(in_zone),
        }
    }

    /// Returns the last run if it has failed. For a job without a schedule, the failure no longer counts once the
    /// declaration has changed.
    pub fn failure(&self) -> Option<(&Run, &Outcome)> {
        let (spec, run) = (self.spec()?, self.runs.last.as_ref()?);
        let is_relevant = spec.schedule.is_some() || run.hash == spec.hash();
        let outcome = run.outcome().filter(|one| !one.is_success() && is_relevant);
        Some((run, outcome?))
    }
}

impl Fleet {
    /// Returns the jobs that are not destroyed.
    pub fn live_jobs(&self) -> impl Iterator<Item = (&str, &JobRecord)> {
        let all = self.jobs.iter().map(|(name, job)| (name.as_str(), job));
        all.filter(|(_, job)| job.live_entry().is_some())
    }

    /// Like [`live_jobs`](Self::live_jobs). With `only`, returns only these jobs, and those that belong to these apps.
    pub fn live_jobs_among<'a>(
        &'a self,
        only: Option<&'a [&str]>,
    ) -> impl Iterator<Item = (&'a str, &'a JobRecord)> {
        self.live_jobs().filter(move |(name, job)| {
            only.is_none_or(|only| {
                let unit = job.spec().and_then(|spec| self.unit_of_job(spec));
                let apps = unit.map(|unit| unit.apps(self)).unwrap_or_default();
                only.contains(name) || apps.iter().any(|app| only.contains(&app.as_str()))
            })
        })
    }

    pub fn has_job(&self, name: &str) -> bool {
        self.jobs
            .get(name)
            .is_some_and(|job| job.live_entry().is_some())
    }

    /// Returns the app or the stack whose data the job can change.
    pub fn unit_of_job(&self, job: &JobSpec) -> Option<Unit> {
        match &job.action {
            Action::Container(spec) => spec.stack.clone().map(Unit::Stack),
            Action::Exec(exec) => Some(self.unit_of(&exec.app)),
        }
    }

    /// Whether a person has stopped the job's app, or all apps of its stack. That pauses the schedule.
    pub fn is_job_paused(&self, job: &JobSpec) -> bool {
        let apps = match &job.action {
            Action::Exec(exec) => vec![exec.app.clone()],
            Action::Container(_) => self
                .unit_of_job(job)
                .map(|unit| unit.apps(self))
                .unwrap_or_default(),
        };
        !apps.is_empty() && apps.iter().all(|app| self.app(app).stopped().is_some())
    }

    /// Returns the containers of the jobs in a stack.
    pub fn jobs_of<'a>(&'a self, stack: &'a str) -> impl Iterator<Item = &'a AppSpec> {
        let all = self.jobs.values().filter_map(|job| job.spec()?.container());
        all.filter(move |spec| spec.stack.as_deref() == Some(stack))
    }

    /// Returns the unfinished runs, each with the name of its job.
    pub fn current_runs(&self) -> impl Iterator<Item = (&str, &Run)> {
        let all = self.jobs.iter();
        all.filter_map(|(name, job)| Some((name.as_str(), job.runs.current.as_ref()?)))
    }

    /// Returns the unfinished runs of `unit` that have a container of their own.
    pub fn job_containers<'a>(
        &'a self,
        unit: &'a Unit,
    ) -> impl Iterator<Item = (&'a str, &'a Run)> {
        self.current_runs()
            .filter(move |(_, run)| run.unit.as_ref() == Some(unit) && run.exec.is_none())
    }

    /// Returns the instances of the jobs of `unit` that may be running on `member`.
    pub fn started_jobs<'a>(
        &'a self,
        unit: &'a Unit,
        member: &'a str,
    ) -> impl Iterator<Item = &'a str> {
        let runs = self.job_containers(unit).map(|(_, run)| run);
        runs.filter(move |run| run.started_at.is_some() && run.member.as_deref() == Some(member))
            .map(|run| run.instance.as_str())
    }

    /// Whether the last apply of a job of `unit` has failed or was interrupted, and so may have damaged the data.
    pub fn has_unfinished_job(&self, unit: &Unit) -> bool {
        let mut entries = self.jobs.values().filter_map(|job| job.entry.as_ref());
        entries.any(|entry| {
            // OpenTofu destroys a job whose create has failed before it creates the job again.
            let is_unfinished = match entry.deleted {
                Some(_) => entry.created.is_none(),
                None => !entry.is_idle(),
            };
            let of_unit = entry.spec.as_ref().and_then(|spec| self.unit_of_job(spec));
            is_unfinished && of_unit.as_ref() == Some(unit)
        })
    }
}
