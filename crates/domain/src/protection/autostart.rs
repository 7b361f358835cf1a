//! Decides who starts a workload after its member boots.
//!
//! A member that returns after a failover must not start its old workload. Incus starts workloads before it accepts a
//! request to stop them. So a workload with a standby has its autostart off, and the agent starts it.

use std::collections::BTreeMap;

use crate::app::observation::Observation;
use crate::app::preflight::is_true;
use crate::app::spec::AppSpec;
use crate::moves::Unit;
use crate::store::{AppRecord, Fleet};

const AUTOSTART: &str = "boot.autostart";
/// The config key that marks a workload whose autostart the agent has taken over.
pub const KEY: &str = "user.homelab-ops.autostart";

/// A change of a workload's config. An empty value removes a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub workload: String,
    pub description: String,
    pub keys: BTreeMap<String, String>,
}

/// Returns the keys of a workload that the agent starts. Empty if the user has turned the autostart off.
pub(crate) fn keys(spec: &AppSpec) -> BTreeMap<String, String> {
    let is_off = spec
        .workload
        .config
        .get(AUTOSTART)
        .is_some_and(|value| !is_true(value) && value != "last-state");
    let keys = [(AUTOSTART, "false"), (KEY, "agent")]
        .into_iter()
        .filter(|_| !is_off);
    keys.map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

/// Whether `unit` has a standby, and Incus starts none of its workloads at a boot.
pub fn is_off(fleet: &Fleet, unit: &Unit) -> bool {
    let is_declared_off = |app: &String| {
        fleet
            .app(app)
            .spec()
            .is_some_and(|spec| keys(spec).is_empty())
    };
    fleet.standby(unit).is_some()
        && (fleet.agent().is_some() || unit.apps(fleet).iter().all(is_declared_off))
}

/// Returns the changes that hand the autostart of an app's workloads to the agent, or back to Incus.
pub fn changes(fleet: &Fleet, record: &AppRecord, seen: &Observation) -> Vec<Change> {
    let Some(spec) = record.spec().filter(|_| !record.is_destroyed()) else {
        return Vec::new();
    };
    let has_standby = fleet.agent().is_some() && fleet.standby(&Unit::of(spec)).is_some();
    let change = |one: &crate::app::observation::Workload| {
        let keys = match (has_standby, seen.started_by_agent.contains(&one.name)) {
            (true, false) => keys(spec),
            (false, true) => {
                let declared = spec
                    .workload
                    .config
                    .get(AUTOSTART)
                    .cloned()
                    .unwrap_or_default();
                [
                    (AUTOSTART.to_owned(), declared),
                    (KEY.to_owned(), String::new()),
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
    let workloads = seen.workloads.iter().filter(|one| {
        one.status.is_reachable() && one.ever_started && !record.work.is_pending_delete(one)
    });
    workloads.filter_map(change).collect()
}
