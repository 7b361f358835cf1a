//! What this process has planned so far. OpenTofu plans each resource alone, so checks across resources look here.

pub(crate) mod networks;
pub(crate) mod stacks;

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::unit::Unit;
use tfplugin::Value;

/// A set of apps and stacks.
#[derive(Default)]
pub(crate) struct Units(Mutex<BTreeSet<Unit>>);

impl Units {
    /// `kind` is the variant of [`Unit`] for the resource.
    pub(crate) fn add(&self, kind: fn(String) -> Unit, state: &Value) {
        let name = state.attr("name").as_str();
        self.units().extend(name.map(str::to_owned).map(kind));
    }

    pub(crate) fn has(&self, unit: &Unit) -> bool {
        self.units().contains(unit)
    }

    fn units(&self) -> MutexGuard<'_, BTreeSet<Unit>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The names of the `homelab_cluster_member` resources that this process has planned. They count as members.
#[derive(Default)]
pub(crate) struct PlannedMembers(Mutex<BTreeSet<String>>);

impl PlannedMembers {
    pub(crate) fn add(&self, config: &Value) {
        self.names()
            .extend(config.attr("name").as_str().map(str::to_owned));
    }

    pub(crate) fn names(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
