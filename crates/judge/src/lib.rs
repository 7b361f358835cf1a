//! Checks a test run against the promises to a user. It shares no code with the product, and has no I/O and no clock.
//!
//! The apps of a test write numbered values. The test tells the [`Judge`] what a user sees and does, and asks it:
//!
//! 1. [`Judge::check_stores`]: is every confirmed value in a live volume, a rescue volume or a backup?
//! 2. [`Judge::check_data`]: does an app run empty or on older data, although no command or plan said so?
//! 3. [`Judge::check_reachable`]: are two workloads of an exclusive app reachable?
//! 4. [`Judge::check_end`]: has the advice of `status` led to "as declared"?
//!
//! [`network`] checks names and addresses.
//!
//! All times are durations since the start of the run, by the test's own clock.

mod ledger;
pub mod network;
#[cfg(test)]
mod tests;
mod violation;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ledger::Ledger;
pub use violation::Violation;

/// The numbered values of one app. A test never uses a number twice for the same app.
pub type Values = BTreeSet<u64>;

/// A volume or a backup, and the values that can be read from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Store {
    pub app: String,
    pub place: Place,
    pub values: Values,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    Live {
        member: String,
    },
    Rescue {
        member: String,
    },
    /// A standby copy or a retired volume. It counts only for values whose other stores were on a destroyed disk.
    Copy {
        member: String,
    },
    Backup,
}

impl Place {
    fn member(&self) -> Option<&str> {
        match self {
            Self::Live { member } | Self::Rescue { member } | Self::Copy { member } => Some(member),
            Self::Backup => None,
        }
    }
}

/// A workload that answers its clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Workload {
    pub name: String,
    pub member: String,
}

/// Identifies a loss that a command or a plan has announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AnnouncementId(u64);

#[derive(Debug, Default)]
pub struct Judge {
    ledgers: BTreeMap<String, Ledger>,
    announcement_count: u64,
    falsely_fenced: BTreeSet<String>,
}

impl Judge {
    /// Notes that an app has confirmed a write to its client.
    pub fn confirm(&mut self, app: &str, value: u64, now: Duration) {
        self.ledger(app).confirm(value, now);
    }

    /// Returns the values that an app held at a time, for an announcement such as "returns to the data of 12:00".
    pub fn held_at(&self, app: &str, time: Duration) -> Values {
        let ledger = self.ledgers.get(app);
        ledger
            .map(|ledger| ledger.held_at(time))
            .unwrap_or_default()
    }

    /// Notes that a command or a plan said that the app continues on other data, which has at least the values `kept`.
    /// That permits one such start. With no values, the app may start empty. The other values must still be stored.
    pub fn announce_loss(&mut self, app: &str, kept: Values) -> AnnouncementId {
        self.announcement_count += 1;
        let id = AnnouncementId(self.announcement_count);
        self.ledger(app).announced.insert(id, kept);
        id
    }

    /// Ends an announcement, because its operation is over or was refused.
    pub fn withdraw(&mut self, id: AnnouncementId) {
        for ledger in self.ledgers.values_mut() {
            ledger.announced.remove(&id);
        }
    }

    /// Notes that the user asked to delete a volume or a backup. `others` are the stores that remain.
    pub fn delete_store(&mut self, deleted: &Store, others: &[Store]) {
        let others = others.iter().filter(|store| store.app == deleted.app);
        self.ledger(&deleted.app).delete(deleted, others);
    }

    /// Notes that a member's disk is destroyed. `stores` are all stores just before that.
    pub fn destroy_disk(&mut self, member: &str, stores: &[Store]) {
        for (app, ledger) in &mut self.ledgers {
            let (destroyed, others): (Vec<&Store>, Vec<&Store>) = stores
                .iter()
                .filter(|store| store.app == *app)
                .partition(|store| store.place.member() == Some(member));
            ledger.destroy(&destroyed, &others);
        }
    }

    /// Notes that a person confirmed that a member is off, although it runs.
    pub fn confirm_falsely(&mut self, member: &str) {
        self.falsely_fenced.insert(member.to_owned());
    }

    /// Ends the excuse of a false confirmation, because the member is really off or the fleet has recovered.
    pub fn end_false_confirmation(&mut self, member: &str) {
        self.falsely_fenced.remove(member);
    }

    /// Checks that no confirmed value is gone. `stores` are all stores of all apps, also on members that are off.
    pub fn check_stores(&self, stores: &[Store]) -> Result<(), Violation> {
        for (app, ledger) in &self.ledgers {
            let values = ledger.lost(stores.iter().filter(|store| store.app == *app));
            if !values.is_empty() {
                let app = app.clone();
                return Err(Violation::ValuesLost { app, values });
            }
        }
        Ok(())
    }

    /// Checks the values that an app holds. Call it at least after each start, before the next write.
    pub fn check_data(&mut self, app: &str, held: &Values, now: Duration) -> Result<(), Violation> {
        self.ledger(app).observe(held, now).map_err(|missing| {
            let app = app.to_owned();
            if held.is_empty() {
                Violation::StartedEmpty { app }
            } else {
                Violation::StartedOnOlderData { app, missing }
            }
        })
    }

    /// Checks the workloads of an exclusive app that are reachable at one moment.
    pub fn check_reachable(&self, app: &str, workloads: &[Workload]) -> Result<(), Violation> {
        let counts = |workload: &&Workload| !self.falsely_fenced.contains(&workload.member);
        if workloads.iter().filter(counts).count() <= 1 {
            return Ok(());
        }
        Err(Violation::TwoWorkloads {
            app: app.to_owned(),
            workloads: workloads.to_vec(),
        })
    }

    /// Checks the end of a run, after the user has followed the advice of `status`. `problems` are those that `status`
    /// still prints, and `silent_apps` are the declared apps that don't answer.
    pub fn check_end(&self, problems: &[String], silent_apps: &[String]) -> Result<(), Violation> {
        match (problems, silent_apps) {
            ([], []) => Ok(()),
            ([], apps) => Err(Violation::OutageNotReported {
                apps: apps.to_vec(),
            }),
            (problems, _) => Err(Violation::NoWayOut {
                problems: problems.to_vec(),
            }),
        }
    }

    fn ledger(&mut self, app: &str) -> &mut Ledger {
        self.ledgers.entry(app.to_owned()).or_default()
    }
}
