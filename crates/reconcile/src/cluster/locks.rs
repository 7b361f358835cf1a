//! Gives each stack a lock of its own within one process.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Default)]
pub(crate) struct Locks<L>(Mutex<BTreeMap<String, Arc<L>>>);

impl<L: Default> Locks<L> {
    pub(crate) fn of(&self, stack: &str) -> Arc<L> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(locks.entry(stack.to_owned()).or_default())
    }
}
