//! Keeps an object in the state if the create that should finish it is refused.
//!
//! OpenTofu replaces an object whose create has failed. Our destroy leaves it in the cluster, for the create that follows.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tfplugin::{Applied, Value};

/// The state and the private state of each object of one resource type that a destroy has left, by name.
#[derive(Default)]
pub(super) struct Unfinished(Mutex<BTreeMap<String, (Value, Vec<u8>)>>);

impl Unfinished {
    pub(super) fn record(&self, name: &str, state: Value, private: Vec<u8>) {
        self.objects().insert(name.to_owned(), (state, private));
    }

    /// Returns the result of a create. If that has no state, it gets the state from before the destroy.
    pub(super) fn complete(&self, name: &str, created: Applied) -> Applied {
        match self.objects().remove(name) {
            Some((state, private)) if created.state.is_null() => Applied {
                state,
                private,
                ..created
            },
            _ => created,
        }
    }

    fn objects(&self) -> MutexGuard<'_, BTreeMap<String, (Value, Vec<u8>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
