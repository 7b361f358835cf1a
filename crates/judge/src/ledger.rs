//! The values of one app: which must be stored, and which the running app must hold.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{AnnouncementId, Place, Store, Values};

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// The confirmed values that must be in a store.
    owed: Values,
    /// The owed values that only a standby copy had after a disk was destroyed.
    left_in_copy: Values,
    /// The values that the running app must hold.
    current: Values,
    /// Each change of `current`, oldest first.
    history: Vec<(Duration, Change)>,
    /// The values that each open announcement promises to keep.
    pub(crate) announced: BTreeMap<AnnouncementId, Values>,
}

#[derive(Debug)]
enum Change {
    Added(u64),
    Replaced(Values),
}

impl Ledger {
    pub(crate) fn confirm(&mut self, value: u64, now: Duration) {
        self.owed.insert(value);
        self.current.insert(value);
        self.history.push((now, Change::Added(value)));
    }

    pub(crate) fn held_at(&self, time: Duration) -> Values {
        let mut held = Values::new();
        for (_, change) in self.history.iter().filter(|(at, _)| *at <= time) {
            match change {
                Change::Added(value) => held.extend([value]),
                Change::Replaced(values) => held.clone_from(values),
            }
        }
        held
    }

    /// Takes `held` as the app's data from now on. Fails with the missing values, unless their loss was announced.
    pub(crate) fn observe(&mut self, held: &Values, now: Duration) -> Result<(), Values> {
        if *held == self.current {
            return Ok(());
        }
        let missing = &self.current - held;
        self.current.clone_from(held);
        self.history.push((now, Change::Replaced(held.clone())));
        if missing.is_empty() {
            return Ok(());
        }
        let fulfilled = self
            .announced
            .iter()
            .filter(|(_, kept)| kept.is_subset(held));
        let (&closest, _) = fulfilled
            .max_by_key(|(_, kept)| kept.len())
            .ok_or(missing)?;
        self.announced.remove(&closest);
        Ok(())
    }

    /// Returns the owed values that none of these stores keeps.
    pub(crate) fn lost<'a>(&self, stores: impl Iterator<Item = &'a Store>) -> Values {
        let mut lost = self.owed.clone();
        for store in stores {
            let counts = |value: &u64| !is_copy(store) || self.left_in_copy.contains(value);
            lost.retain(|value| !(counts(value) && store.values.contains(value)));
        }
        lost
    }

    pub(crate) fn delete<'a>(&mut self, deleted: &Store, others: impl Iterator<Item = &'a Store>) {
        // A restore has brought these values back, so their copy is an ordinary one again.
        if !is_copy(deleted) {
            self.left_in_copy = &self.left_in_copy - &deleted.values;
        }
        self.owed = &self.owed - &(&self.lost(others) & &deleted.values);
    }

    pub(crate) fn destroy(&mut self, destroyed: &[&Store], others: &[&Store]) {
        for value in self.lost(others.iter().copied()) {
            let has_value = |store: &&Store| store.values.contains(&value);
            if !destroyed.iter().any(has_value) {
                continue;
            }
            if others.iter().any(has_value) {
                self.left_in_copy.insert(value);
            } else {
                self.owed.remove(&value);
            }
        }
    }
}

fn is_copy(store: &Store) -> bool {
    matches!(store.place, Place::Copy { .. })
}
