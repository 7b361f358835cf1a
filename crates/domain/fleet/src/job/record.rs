//! The records of a job's runs, stored in the profiles `runs.<job>.r<N>` and `output.<job>`. Before each step of a run,
//! a process creates the `runs` profile with the next number. Only one process can succeed, so only one starts the run.

use core::fmt;
use core::time::Duration;

use domain_spec::app::oci::exit::ExitCode;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::last_runs;
use crate::store::Fleet;
use crate::store::entry::Kind;
use crate::store::record::{IfUnreadable, Keys, Record, UnknownFields};
use crate::unit::Unit;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunRecord {
    /// The number of the latest run.
    pub count: u64,
    pub current: Option<Run>,
    /// The last run that has ended, except for abandoned ones.
    pub last: Option<Run>,
    /// The runs before `last`, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Run>,
    /// All scheduled times up to this one are covered by a run.
    pub covered: Moment,
    pub success: Option<Success>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for RunRecord {
    const PROFILE: &'static str = Kind::Runs.prefix();
    const KEY: &'static str = "user.homelab-ops.runs";
    /// Without this record, a move or a failover could begin while the job still writes.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;

    fn unit(job: &str, _: &Keys, fleet: &Fleet) -> Option<Unit> {
        fleet.unit_of_job(fleet.jobs.get(job)?.entry.as_ref()?.spec.as_ref()?)
    }
}

/// The last run that has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Success {
    pub hash: String,
    /// The owner id of the job's stack or app. A recreated stack or app has another owner, and may have other data.
    pub unit_owner: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub number: u64,
    /// Marks the processes and the output of a command.
    pub id: String,
    pub trigger: Trigger,
    /// The revision and the hash of the job.
    pub revision: u64,
    pub hash: String,
    pub unit: Option<Unit>,
    pub unit_owner: Option<String>,
    /// The run's own container, or the workload in which its command runs.
    pub instance: String,
    /// For a command: its app, and the start time of the workload.
    pub exec: Option<(String, String)>,
    pub member: Option<String>,
    /// The id of the apply or CLI process that started the run; `None` for the agent.
    pub process: Option<String>,
    pub by: String,
    pub began_at: Moment,
    /// Set before the request that starts the run.
    pub started_at: Option<Moment>,
    pub timeout_seconds: u64,
    pub stage: Stage,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Trigger {
    Apply,
    /// A scheduled run, with the earliest scheduled time that it covers.
    Schedule(Moment),
    /// `homelabctl run`.
    Manual,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stage {
    /// The process that has begun the run creates its container.
    Preparing,
    /// The container waits for the network lease of its stack.
    Guarding,
    /// The run may have started. No process starts it again.
    Running,
    /// The run has its outcome. Any process may now stop it, save its output, and delete its container.
    Ended(Outcome, Moment),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Exited(ExitCode),
    TimedOut(u64),
    NotStarted(String),
    /// The result is unknown. The run may have done part of its work, or all of it.
    Lost(String),
    /// A person has stopped the run, or has destroyed the job.
    Cancelled,
    /// The run has certainly not started, and doesn't count.
    Abandoned,
}

impl Outcome {
    pub fn is_success(&self) -> bool {
        matches!(self, Self::Exited(exit) if exit.code == 0)
    }

    /// Returns the first part of the advice that follows a failure.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::TimedOut(_) => "Correct the cause or raise `timeout`",
            _ => "Correct the cause",
        }
    }
}

/// Formats the outcome as the rest of a sentence whose subject is the job.
impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            _ if self.is_success() => write!(formatter, "has succeeded"),
            Self::Exited(exit) => write!(formatter, "has failed with {exit}"),
            Self::TimedOut(seconds) => write!(
                formatter,
                "was stopped at its timeout of {}",
                duration::format(Duration::from_secs(*seconds))
            ),
            Self::NotStarted(reason) => write!(formatter, "could not start: {reason}"),
            Self::Lost(reason) => write!(formatter, "has no result, because {reason}"),
            Self::Cancelled => write!(formatter, "was cancelled"),
            Self::Abandoned => write!(formatter, "has not started"),
        }
    }
}

impl Run {
    pub fn outcome(&self) -> Option<&Outcome> {
        match &self.stage {
            Stage::Ended(outcome, _) => Some(outcome),
            Stage::Preparing | Stage::Guarding | Stage::Running => None,
        }
    }

    pub fn has_failed(&self) -> bool {
        self.outcome().is_some_and(|outcome| !outcome.is_success())
    }

    pub fn ended_at(&self) -> Option<Moment> {
        match self.stage {
            Stage::Ended(_, at) => Some(at),
            Stage::Preparing | Stage::Guarding | Stage::Running => None,
        }
    }

    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_seconds)
    }

    /// Returns the run as it is stored just before it starts. The agent enforces the timeout by its own clock, so the
    /// start time is never earlier than its last heartbeat, even if the caller's clock is slow.
    #[must_use]
    pub fn starting(&self, fleet: &Fleet, now: Moment) -> Self {
        Self {
            started_at: Some(fleet.lead.as_ref().map_or(now, |lead| now.max(lead.at))),
            stage: Stage::Running,
            ..self.clone()
        }
    }
}

impl RunRecord {
    /// Returns the runs on record, oldest first. The last one may not have ended.
    pub fn all(&self) -> impl Iterator<Item = &Run> {
        self.earlier.iter().chain(&self.last).chain(&self.current)
    }

    /// Returns the record in which `run` is the current one.
    #[must_use]
    pub fn with_current(&self, run: Run) -> Self {
        Self {
            count: self.count.max(run.number),
            current: Some(run),
            ..self.clone()
        }
    }

    /// Returns the record after the clean-up of the current run.
    #[must_use]
    pub fn finished(&self) -> Self {
        let mut next = self.clone();
        let run = next.current.take();
        let Some(run) = run.filter(|run| run.outcome() != Some(&Outcome::Abandoned)) else {
            return next;
        };
        // One run covers all scheduled times that have passed before its start.
        if let Trigger::Schedule(time) = run.trigger {
            next.covered = run.started_at.unwrap_or(run.began_at).max(time);
        }
        if run.outcome().is_some_and(Outcome::is_success) {
            next.success = Some(Success {
                hash: run.hash.clone(),
                unit_owner: run.unit_owner.clone(),
            });
        }
        next.earlier.extend(next.last.replace(run));
        last_runs::trim(&mut next.earlier, last_runs::COUNT - 1, Run::has_failed);
        next
    }

    /// Returns the record for a new job that has the name of a destroyed one.
    #[must_use]
    pub fn without_results(&self) -> Self {
        Self {
            last: None,
            earlier: Vec::new(),
            success: None,
            ..self.clone()
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    /// The number of the run.
    pub run: u64,
    pub text: String,
    /// Whether the beginning is missing.
    pub is_truncated: bool,
    /// The last lines of the earlier runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Output>,
}

impl Record for Output {
    const PROFILE: &'static str = "output";
    const KEY: &'static str = "user.homelab-ops.output";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

impl Output {
    /// The number of output bytes that are kept of a run. The agent reads them in every pass.
    pub const LIMIT: usize = 64 << 10;

    /// The number of bytes that stay once another run has ended.
    pub const EARLIER_LIMIT: usize = 2 << 10;

    pub fn new(run: u64, text: &str) -> Self {
        Self::tail(run, text, Self::LIMIT)
    }

    /// Keeps the whole lines at the end of `text`.
    fn tail(run: u64, text: &str, limit: usize) -> Self {
        let start = text.ceil_char_boundary(text.len().saturating_sub(limit));
        let rest = &text[start..];
        let lines = rest.split_once('\n').map(|(_, lines)| lines);
        let lines = lines.filter(|lines| start > 0 && !lines.is_empty());
        Self {
            run,
            text: lines.unwrap_or(rest).to_owned(),
            is_truncated: start > 0,
            earlier: Vec::new(),
        }
    }

    /// Returns the output of each run, oldest first.
    pub fn all(&self) -> impl Iterator<Item = &Self> {
        self.earlier.iter().chain([self])
    }

    /// Adds the last lines that `stored` has of the other runs in `run_record`.
    #[must_use]
    pub fn after(mut self, stored: Option<&Self>, run_record: &RunRecord) -> Self {
        let is_kept =
            |one: &&Self| one.run != self.run && run_record.all().any(|run| run.number == one.run);
        let shortened = |one: &Self| {
            let mut short = Self::tail(one.run, &one.text, Self::EARLIER_LIMIT);
            short.is_truncated |= one.is_truncated;
            short
        };
        let all = stored.into_iter().flat_map(Self::all);
        self.earlier = all.filter(is_kept).map(shortened).collect();
        self
    }
}
