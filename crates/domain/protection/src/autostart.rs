//! Decides whether Incus or the agent starts a workload after its member boots.
//!
//! A member that returns after a failover must not start its old workload. But Incus starts workloads before it accepts
//! a request to stop them. So the Incus autostart is turned off, and starts are left to the agent, for:
//!
//! - a workload with a standby, the member that it can fail over to;
//! - a workload in a cluster that has a backup, which the user may restore on another member;
//! - a workload that a move is starting, because an abort may abandon it on its member;
//! - the workloads of a stopped app.
//!
//! The agent also starts an app that has `needs`, because Incus waits for no health check.

pub mod record;

use std::collections::BTreeMap;

use domain_fleet::data::standby::StandbyState;
use domain_fleet::observation::marks::AUTOSTART_KEY;
use domain_fleet::observation::{LAST_POWER, Observation};
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::Config;
use domain_spec::app::device::is_true;
use domain_workloads::render::autostart::{AUTOSTART, keys};

/// A change of a workload's config. An empty value removes a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub workload: String,
    pub description: String,
    pub keys: BTreeMap<String, String>,
}

impl Change {
    /// Whether the change hands the autostart back to Incus.
    pub fn gives_back(&self) -> bool {
        self.keys.get(AUTOSTART_KEY).is_some_and(String::is_empty)
    }
}

/// Returns the config keys that keep Incus from starting a stopped workload at boot, and the old values that a rollback
/// restores. `own` is the workload's config, and `expanded` includes its profiles.
pub fn disable(own: &Config, expanded: &Config) -> (Config, Config) {
    let (mut keys, mut saved) = (Config::new(), Config::new());
    if own.get(LAST_POWER).is_some_and(|power| power == "RUNNING") {
        keys.insert(LAST_POWER.to_owned(), "STOPPED".to_owned());
    }
    if expanded.get(AUTOSTART).is_some_and(|value| is_true(value)) {
        keys.insert(AUTOSTART.to_owned(), "false".to_owned());
        let before = own.get(AUTOSTART).cloned().unwrap_or_default();
        saved.insert(AUTOSTART.to_owned(), before);
    }
    (keys, saved)
}

/// Returns the keys that undo [`disable`]. There are none if the agent has taken the autostart over meanwhile.
pub fn restore(own: &Config, saved: Config) -> Config {
    if own.contains_key(AUTOSTART_KEY) {
        return Config::new();
    }
    saved
}

/// Fails if the offline member `home` would start `unit` when it returns. The unit must then not start elsewhere.
pub fn check_off(fleet: &Fleet, unit: &Unit, home: &str) -> Result<(), String> {
    // A standby state proves that the autostart is off, because a copy begins only after that. If the autostart has
    // been turned on again since, `stale_standbys` has the state deleted.
    let is_taken_over = fleet.agent().is_some()
        && fleet
            .data_of(unit)
            .is_some_and(|record| record.standby.is_some());
    let is_declared_off = || fleet.specs_of(unit).all(|spec| keys(spec).is_empty());
    if fleet.standby(unit).is_some() && (is_taken_over || is_declared_off()) {
        return Ok(());
    }
    Err(format!(
        "member {home} would start {unit} again when it returns"
    ))
}

/// Returns the standby states that an apply of `applied` must delete before it publishes its revision.
///
/// An unfinished removal of the agent or of a standby leaves the state behind, although the Incus autostart may be on
/// again. If the apply declares the agent or the standby again, [`check_off`] would wrongly rely on that state.
pub fn stale_standbys<'a>(fleet: &'a Fleet, applied: &Unit) -> Vec<(&'a Unit, &'a StandbyState)> {
    let has_agent = fleet.agent().is_some();
    let is_stale = |unit: &Unit| {
        fleet
            .protection(unit)
            .is_some_and(|declared| !has_agent || unit == applied && declared.standby.is_none())
    };
    let stale = fleet.data.iter().filter(|(unit, _)| is_stale(unit));
    stale
        .filter_map(|(unit, (_, record))| Some((unit, record.standby.as_ref()?)))
        .collect()
}

/// Returns the changes that hand the autostart of an app's workloads to the agent, or back to Incus.
pub fn changes(record: &AppRecord, observation: &Observation) -> Vec<Change> {
    let Some(spec) = record.spec().filter(|_| !record.is_destroyed()) else {
        return Vec::new();
    };
    let change = |one: &domain_fleet::observation::Workload| {
        let keys = match (
            record.forbids_autostart,
            observation.started_by_agent.contains(&one.name),
        ) {
            (true, false) => keys(spec),
            (false, true) => {
                // Don't restore `true` on a replaced workload, because Incus would start it next to its successor.
                let declared = spec
                    .workload
                    .config
                    .get(AUTOSTART)
                    .filter(|value| !(one.released && is_true(value)))
                    .cloned()
                    .unwrap_or_default();
                [
                    (AUTOSTART.to_owned(), declared),
                    (AUTOSTART_KEY.to_owned(), String::new()),
                ]
                .into()
            }
            _ => return None,
        };
        (!keys.is_empty()).then(|| Change {
            workload: one.name.clone(),
            description: one.description.clone(),
            keys,
        })
    };
    let workloads = observation.workloads.iter().filter(|one| {
        one.status.is_reachable()
            && one.ever_started
            && !record.rollout_record.is_pending_delete(one)
    });
    workloads.filter_map(change).collect()
}
