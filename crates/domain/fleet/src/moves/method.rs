//! Chooses how a workload moves to another member: replacement, live migration, restart, or a copy of its volumes.

use std::collections::BTreeSet;

use domain_spec::app::{AppSpec, Strategy, Volume, VolumeClass};

use crate::observation::{Status, Workload};
use crate::store::entry::relocation::migrates;
use crate::store::{AppRecord, Fleet};
use crate::unit::Unit;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// A new generation starts next to the old one.
    Replace,
    /// The virtual machine moves with its root disk, and keeps running.
    Live,
    /// The old generation stops, and a new one starts.
    Restart,
    /// The local volumes are copied, in the phases of a `MoveRecord`.
    Copy,
}

impl Method {
    pub fn of(spec: &AppSpec) -> Self {
        // A live migration copies the root disk itself, and allows no other local volume.
        let is_copied =
            |volume: &Volume| volume.class == VolumeClass::Local && !spec.live_migration;
        if spec.stack.is_some() || spec.data_volumes().values().any(is_copied) {
            Self::Copy
        } else if spec.live_migration {
            Self::Live
        } else {
            Self::of_new_generation(spec)
        }
    }

    /// Like [`of`](Self::of), for a workload that may be outdated.
    pub fn of_workload(spec: &AppSpec, workload: &Workload) -> Self {
        match Self::of(spec) {
            Self::Live if !migrates(spec, workload) => Self::of_new_generation(spec),
            method => method,
        }
    }

    fn of_new_generation(spec: &AppSpec) -> Self {
        if spec.strategy() == Strategy::BlueGreen {
            Self::Replace
        } else {
            Self::Restart
        }
    }

    pub fn stops(self) -> bool {
        matches!(self, Self::Restart | Self::Copy)
    }

    /// Describes what happens to a workload that moves to `to`. The caller puts the workload's name in front.
    pub fn describe(self, workload: &Workload, to: &str) -> String {
        match self {
            Self::Replace => format!("keeps serving until a new generation on {to} is healthy"),
            Self::Live if workload.status == Status::Running => {
                format!("migrates to {to} while it runs")
            }
            Self::Live => format!("migrates to {to} with its root disk while it is off"),
            Self::Restart => format!("stops, and a new generation starts on {to}"),
            Self::Copy => format!(
                "stops while the last changes are copied, and a new generation starts on {to}"
            ),
        }
    }
}

impl Unit {
    /// Returns the units that can leave their member only if their data is copied, and whose declaration may allow that
    /// move.
    pub fn with_data(fleet: &Fleet) -> BTreeSet<Self> {
        let specs = fleet
            .apps
            .values()
            .filter(|record| !record.is_destroyed())
            .filter_map(AppRecord::spec);
        let apps = specs
            .filter(|spec| Method::of(spec) == Method::Copy)
            .map(Self::of);
        apps.chain(fleet.stacks.keys().cloned().map(Self::Stack))
            .filter(|unit| unit.allows_stop(fleet) || fleet.has_auto_failover(unit))
            .collect()
    }
}
