//! Stops, starts and restarts an app for a person. Each is a revision, so a rollout executes it, and the agent finishes it
//! after an interruption.
//!
//! The revision of a stopped app keeps the spec that has last run. So copies, backups, moves and restores need no special
//! case. An apply only stores its spec beside that one.

mod skipped;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
pub use skipped::Skipped;

use crate::agent::report::Finding;
use crate::app::observation::{Observation, Status, Workload};
use crate::app::spec::{AppSpec, AppType};
use crate::moves::Unit;
use crate::operation::{self, Kind, Target};
use crate::store::entry::{Entry, ResumeInfo};
use crate::store::history::Author;
use crate::store::rollout_record::RolloutRecord;
use crate::store::{AppRecord, Fleet, Progress};
use crate::value::moment::Moment;

/// The workloads to restart, each with the start time of the run that must end.
pub type RestartRequests = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stopped {
    pub by: String,
    pub since: Moment,
    /// The spec that a start rolls out. Its `placement` is the declared one, whatever has moved the app.
    pub pending: Option<AppSpec>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Stop,
    Start,
    Restart,
}

impl Action {
    pub fn verb(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Start => "start",
            Self::Restart => "restart",
        }
    }

    /// Returns the next revision, which the process `run` rolls out, or why there can't be one.
    pub fn revision(
        self,
        fleet: &Fleet,
        app: &str,
        seen: &Observation,
        author: &Author,
        run: &str,
    ) -> Result<Entry, String> {
        let kind = match self {
            Self::Stop => Kind::Stop,
            Self::Start => Kind::Start,
            Self::Restart => Kind::Restart,
        };
        operation::check(
            fleet,
            kind,
            &[Target::App(app), Target::AllMembers],
            author.at,
        )?;
        let record = fleet.app(app);
        let (Some(entry), Some(info), Some(good), false) = (
            &record.entry,
            record.resume_info(),
            record.last_good(),
            record.is_destroyed(),
        ) else {
            return Err(format!(
                "app {app} needs a successful `tofu apply` of a change first. `homelabctl status {app}` shows its state"
            ));
        };
        if good.r#type == AppType::Agent {
            return Err(format!(
                "app {app} is the agent. To pause it, run `homelabctl hold --all`. To restart one, use `incus restart`"
            ));
        }
        let unfinished = record.spec().filter(|spec| *spec != good);
        if unfinished.is_some() && !matches!(record.progress(), Progress::Failed(_)) {
            return Err(format!(
                "the rollout of app {app} is not finished. Wait for it, or run `tofu apply` if it was interrupted"
            ));
        }
        // A failed change is dropped, unless a replica has it. That replica's data must not get the older image.
        let has_replica = |spec: &&AppSpec| {
            spec.hash() != good.hash()
                && seen
                    .workloads
                    .iter()
                    .any(|one| one.spec == spec.hash() || !one.status.is_reachable())
        };
        let partial = unfinished.filter(has_replica).cloned();
        if partial.is_some() && self != Self::Stop {
            return Err(format!(
                "the rollout of app {app} has failed half-way. Run `tofu apply` first"
            ));
        }
        let applied = entry
            .applied
            .as_ref()
            .filter(|_| unfinished.is_some() && partial.is_none());
        let stopped = info.stopped.clone().unwrap_or_else(|| {
            Box::new(Stopped {
                by: author.name.clone(),
                since: author.at,
                pending: partial,
            })
        });
        let running = seen
            .workloads
            .iter()
            .filter(|one| self == Self::Restart && is_up(one));
        let info = ResumeInfo {
            run: Some(run.to_owned()),
            declaration: applied
                .map_or(&info.declaration, |applied| &applied.declaration)
                .clone(),
            last_good: Some(good.clone()),
            relocations: BTreeMap::new(),
            stopped: (self == Self::Stop).then_some(stopped),
            restart_requests: running
                .map(|one| (one.name.clone(), one.started_at.clone()))
                .collect(),
            ..info.clone()
        };
        Ok(Entry {
            revision: entry.revision + 1,
            spec: Some(good.clone()),
            resume_info: Some(Box::new(info)),
            ..entry.clone()
        })
    }
}

/// Whether a stop has something to do for this workload.
pub fn is_up(workload: &Workload) -> bool {
    matches!(
        workload.status,
        Status::Running | Status::Failed | Status::Other
    )
}

impl Stopped {
    pub fn note(&self, app: &str) -> Finding {
        let changes = if self.pending.is_some() {
            ", which also rolls out its changes"
        } else {
            ""
        };
        Finding::new(
            format!("App {app} was stopped by {}", self.by),
            format!("It stays off until you run `homelabctl start {app}`{changes}."),
        )
        .since(self.since)
    }

    /// Returns what an apply of `new` publishes instead. Only the protection of the data changes at once.
    pub fn defer(&self, current: &AppSpec, new: AppSpec, declared: &AppSpec) -> (AppSpec, Self) {
        let mut current = current.clone();
        if new.stack == current.stack {
            current.protection.clone_from(&new.protection);
        }
        let pending = (new != current).then(|| AppSpec {
            placement: declared.placement.clone(),
            ..new
        });
        (
            current,
            Self {
                pending,
                ..self.clone()
            },
        )
    }
}

impl AppRecord {
    pub fn stopped(&self) -> Option<&Stopped> {
        self.resume_info()?.stopped.as_deref()
    }

    pub fn pending(&self) -> Option<&AppSpec> {
        self.stopped()?.pending.as_ref()
    }

    /// Returns the spec of the last apply, also if it waits for a start.
    pub fn declared(&self) -> Option<AppSpec> {
        let current = self.spec()?;
        Some(self.pending().map_or_else(
            || current.clone(),
            |pending| pending.clone().with_member_of(current),
        ))
    }
}

impl Fleet {
    /// Returns what a move or a restore of `unit` means for its stopped apps.
    pub fn stopped_notice(&self, unit: &Unit) -> Option<String> {
        let mut stopped = unit.apps(self);
        stopped.retain(|app| self.apps[app].stopped().is_some());
        (!stopped.is_empty()).then(|| {
            format!(
                "These apps stay stopped, so nothing checks them on the new volumes: {}.",
                stopped.join(", ")
            )
        })
    }

    /// Returns why a move or a restore could not start the running apps of a stack. An app may need all earlier ones.
    pub(crate) fn check_can_start(&self, unit: &Unit) -> Result<(), String> {
        let (mut apps, is_stopped) = (unit.apps(self).into_iter(), |app: &String| {
            self.apps[app].stopped().is_some()
        });
        match apps.find(is_stopped).zip(apps.find(|app| !is_stopped(app))) {
            // An unfinished move refuses both commands, and a restore may be its only way out.
            Some((stopped, running)) if !self.moves.contains_key(unit) => Err(format!(
                "app {running} may not start while app {stopped} is stopped. First run `homelabctl stop --stack {}`, or `homelabctl start {stopped}`",
                unit.name()
            )),
            _ => Ok(()),
        }
    }
}

impl RolloutRecord {
    /// Whether a restart was requested, and the workload has not started since.
    pub fn must_restart(&self, workload: &Workload) -> bool {
        self.restart_requests.get(&workload.name) == Some(&workload.started_at)
    }
}
