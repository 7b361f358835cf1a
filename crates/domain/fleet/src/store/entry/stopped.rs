//! Defines how a revision of an app stores a user's stop and restart requests, and defers changes while the app is
//! stopped.

use std::collections::BTreeMap;

use domain_spec::app::AppSpec;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::observation::Workload;
use crate::report::Finding;
use crate::store::rollout_record::RolloutRecord;
use crate::store::{AppRecord, Fleet};
use crate::unit::Unit;

/// The workloads to restart, each with its start time when the restart was requested.
pub type RestartRequests = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stopped {
    pub by: String,
    pub since: Moment,
    /// The deferred spec, which the next start rolls out. Its `placement` is the declared one, even if the app has
    /// moved.
    pub pending: Option<AppSpec>,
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

    /// Returns what an apply of `new` publishes while the app is stopped. Only data protection changes at once, and the
    /// rest is deferred.
    pub fn defer(&self, current: &AppSpec, new: AppSpec, declared: &AppSpec) -> (AppSpec, Self) {
        let mut current = current.clone();
        if new.stack == current.stack {
            current.protection.clone_from(&new.protection);
        }
        // Otherwise a move or a destroy before the next start would erase the disk.
        if new.keeps_root_disk() && current.replicas == new.replicas && !current.image.is_oci() {
            current.root_disk.get_or_insert_default();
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

    /// Returns the spec of the last apply, even if it is deferred until the next start.
    pub fn declared(&self) -> Option<AppSpec> {
        let current = self.spec()?;
        Some(self.pending().map_or_else(
            || current.clone(),
            |pending| pending.clone().with_member_of(current),
        ))
    }
}

impl Fleet {
    /// Returns the notice that a move or a restore of `unit` leaves its stopped apps stopped, if it has any.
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

    /// Fails if a move or a restore could not start the running apps of a stack, because an earlier app is stopped. An
    /// app may depend on all earlier ones.
    pub fn check_can_start(&self, unit: &Unit) -> Result<(), String> {
        let (mut apps, is_stopped) = (unit.apps(self).into_iter(), |app: &String| {
            self.apps[app].stopped().is_some()
        });
        match apps.find(is_stopped).zip(apps.find(|app| !is_stopped(app))) {
            // Pass during an unfinished move: it blocks both suggested commands, and a restore may be the only way to
            // recover.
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
