//! Recognises the old object of a replacement with `create_before_destroy`, whose volumes must stay.
//!
//! OpenTofu gives the destroy of such a deposed object no private state of its successor. But it plans that destroy
//! during the apply. Another process has planned each other destroy.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tfplugin::{Plan, Value};

/// The names of the objects of one resource type whose destroy this process has planned.
#[derive(Default)]
pub(super) struct Deposed(Mutex<BTreeSet<String>>);

impl Deposed {
    pub(super) fn record(&self, plan: &Plan<'_>) {
        if plan.is_destroy() {
            self.names()
                .extend(plan.prior.attr("name").as_str().map(str::to_owned));
        }
    }

    /// Only a destroy may ask this.
    pub(super) fn contains(&self, prior: &Value) -> bool {
        prior
            .attr("name")
            .as_str()
            .is_some_and(|name| self.names().contains(name))
    }

    fn names(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
