//! Stops, starts and restarts an app at a user's request. Each request is stored as a new revision of the app, so a
//! rollout executes it, and the agent finishes it after an interruption.
//!
//! The revision of a stopped app keeps the spec that last ran. So copies, backups, moves and restores need no special
//! case. An apply to a stopped app only stores the new spec next to that one, as pending.

pub mod interruption;
pub mod sequence;
mod skipped;

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::store::entry::stopped::Stopped;
use domain_fleet::store::entry::{Entry, ResumeInfo};
use domain_fleet::store::history::Author;
use domain_fleet::store::{Fleet, Progress};
use domain_spec::app::{AppSpec, AppType};

pub use skipped::Skipped;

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

    /// Returns the revision that records this action, or why the action isn't possible. `run` identifies the process
    /// that will roll it out.
    pub fn revision(
        self,
        fleet: &Fleet,
        app: &str,
        observation: &Observation,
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
        // Drop the spec of a failed rollout, unless a replica already has it. The older image must not run on that
        // replica's data.
        let has_replica = |spec: &&AppSpec| {
            spec.hash() != good.hash()
                && observation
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
        let running = observation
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

/// Whether the workload is in a state in which it still needs to be stopped.
pub fn is_up(workload: &Workload) -> bool {
    matches!(
        workload.status,
        Status::Running | Status::Failed | Status::Other
    )
}
