//! The profile `first-stop.<unit>`, which makes an apply create the unit's apps stopped, so that their data can arrive
//! first. `homelabctl stop --new` writes it, and `homelabctl start` deletes it.

use domain_spec::app::{AppSpec, AppType};
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::report::Finding;
use crate::store::Fleet;
use crate::store::entry::stopped::Stopped;
use crate::store::record::{IfUnreadable, Record};
use crate::unit::Unit;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstStop {
    pub by: String,
    pub since: Moment,
}

impl Record for FirstStop {
    const PROFILE: &'static str = "first-stop";
    const KEY: &'static str = "user.homelab-ops.first-stop";
    /// If this record were ignored, an app would open its ports with no data, and perhaps with no password.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = Unit;
}

impl Fleet {
    /// Checks that `unit` can be marked as stopped before its first apply.
    pub fn check_first_stop(&self, unit: &Unit) -> Result<(), String> {
        let name = unit.name();
        domain_spec::value::name::check_name(name).map_err(|error| {
            format!("the name {name:?} {error}. Use the `name` of the declaration")
        })?;
        let has_started = |app: &String| {
            let record = &self.apps[app];
            record.last_good().is_some() && record.stopped().is_none()
        };
        if unit.apps(self).iter().any(has_started) {
            return Err(format!(
                "the {unit} has started already. Run `homelabctl stop {}`",
                unit.argument()
            ));
        }
        Ok(())
    }

    /// Returns the stop to store when an app is created. An app that adopts instances gets none, because they have run
    /// already.
    pub fn first_stop(&self, spec: &AppSpec) -> Option<Stopped> {
        let own = self.first_stops.get(&Unit::App(spec.name.clone()));
        let stop = own.or_else(|| self.first_stops.get(&Unit::of(spec)))?;
        (spec.r#type != AppType::Agent && spec.adopts.is_empty()).then(|| Stopped {
            by: stop.by.clone(),
            since: stop.since,
            pending: None,
        })
    }

    /// Whether all apps of `unit` were created stopped, and still wait for their data.
    pub fn awaits_data(&self, unit: &Unit) -> bool {
        let waits = |app: &String| {
            let record = &self.apps[app];
            let first = record.spec().and_then(|spec| self.first_stop(spec));
            // An app that has run and was stopped later has a different stop time.
            first
                .zip(record.stopped())
                .is_some_and(|(first, own)| first.since == own.since)
        };
        !self.first_stops.is_empty() && unit.apps(self).iter().all(waits)
    }

    /// Whether the app or the stack of a job still waits for its data.
    pub fn awaits_first_start(&self, job: &JobSpec) -> bool {
        let app = match &job.action {
            Action::Exec(exec) => Some(Unit::App(exec.app.clone())),
            Action::Container(_) => None,
        };
        let mut units = app.into_iter().chain(self.unit_of_job(job));
        units.any(|unit| self.first_stops.contains_key(&unit))
    }

    /// Returns a note for each first stop whose unit no apply has created yet. This reveals a mistyped name.
    pub fn first_stop_notes(&self) -> impl Iterator<Item = Finding> {
        let all = self.first_stops.iter();
        all.filter(|(unit, _)| unit.apps(self).is_empty())
            .map(|(unit, stop)| {
                Finding::new(
                    format!(
                        "An apply will create {unit} stopped, as {} has asked",
                        stop.by
                    ),
                    format!(
                        "To cancel that, run `homelabctl start {}`.",
                        unit.argument()
                    ),
                )
                .since(stop.since)
            })
    }
}
