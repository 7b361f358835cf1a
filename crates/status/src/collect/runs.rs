//! Builds the status of jobs, and of the last runs of jobs and backups.

use domain_fleet::data::backup::runs::BackupRun;
use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{self, Outcome};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::moment::Moment;

use super::time;
use crate::model::{Job, JobState, Run, RunResult};

impl Job {
    /// With `only`, returns only these jobs, and those that belong to these apps.
    pub fn list(view: &FleetView<'_>, only: Option<&[&str]>) -> Vec<Self> {
        let wanted = view.fleet.live_jobs_among(only);
        let jobs = wanted.filter_map(|(_, record)| Some(job(view, record, record.spec()?)));
        jobs.collect()
    }
}

fn job(view: &FleetView<'_>, record: &JobRecord, spec: &JobSpec) -> Job {
    let mut runs = Vec::from_iter(record.runs.all().map(Run::from));
    runs.reverse();
    let last = runs.first();
    Job {
        name: spec.name.clone(),
        stack: match view.fleet.unit_of_job(spec) {
            Some(Unit::Stack(name)) => Some(name),
            _ => None,
        },
        state: match last.map(|run| run.result) {
            _ if record.runs.current.is_some() => JobState::Running,
            None if record.unread.is_some() => JobState::Unknown,
            None => JobState::New,
            Some(RunResult::Succeeded) => JobState::Succeeded,
            Some(_) => JobState::Failed,
        },
        image: spec
            .container()
            .map(|one| one.image.reference.as_str().to_owned()),
        app: match &spec.action {
            Action::Exec(exec) => Some(exec.app.clone()),
            Action::Container(_) => None,
        },
        schedule: spec
            .schedule
            .as_ref()
            .map(|one| one.cron.as_str().to_owned()),
        timezone: spec
            .schedule
            .as_ref()
            .map(|one| one.timezone.as_str().to_owned()),
        member: last.and_then(|run| run.member.clone()),
        started_at: last.map(|run| run.started_at),
        ended_at: last.and_then(|run| run.ended_at),
        exit_code: last.and_then(|run| run.exit_code),
        next_run: record.time_after_current(view.in_zone).map(second),
        is_held: view.fleet.hold(&spec.name, view.now).is_some(),
        has_failed: record.failure().is_some(),
        runs,
    }
}

/// Rounds down, because `fromdate` of jq reads no fraction of a second.
fn second(moment: Moment) -> jiff::Timestamp {
    time(Moment(moment.0 / 1000 * 1000))
}

impl From<&record::Run> for Run {
    fn from(run: &record::Run) -> Self {
        let outcome = run.outcome();
        Self {
            id: Some(run.number.to_string()),
            result: match outcome {
                None => RunResult::Running,
                Some(_) if run.has_failed() => RunResult::Failed,
                Some(_) => RunResult::Succeeded,
            },
            started_at: second(run.started_at.unwrap_or(run.began_at)),
            ended_at: run.ended_at().map(second),
            member: run.member.clone(),
            exit_code: match outcome {
                Some(Outcome::Exited(exit)) => Some(exit.code),
                _ => None,
            },
            reason: outcome
                .filter(|_| run.has_failed())
                .map(|outcome| format!("it {outcome}")),
        }
    }
}

impl From<&BackupRun> for Run {
    fn from(backup_run: &BackupRun) -> Self {
        let run = |result, started_at, ended_at: Option<Moment>| Self {
            id: None,
            result,
            started_at: second(started_at),
            ended_at: ended_at.map(second),
            member: None,
            exit_code: None,
            reason: None,
        };
        match backup_run {
            BackupRun::Succeeded {
                id,
                started_at,
                ended_at,
            } => Self {
                id: Some(id.clone()),
                ..run(RunResult::Succeeded, *started_at, *ended_at)
            },
            BackupRun::Failed(failure) => Self {
                reason: Some(match failure.attempts {
                    1 => failure.error.clone(),
                    count => format!("the last of {count} attempts: {}", failure.error),
                }),
                ..run(RunResult::Failed, failure.since, Some(failure.at))
            },
        }
    }
}
