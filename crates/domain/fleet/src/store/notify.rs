//! Records in the profile `notify` which notifications were sent to the receiver, so that a new acting agent can
//! continue from there.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::report::Finding;
use crate::store::record::{IfUnreadable, Record, UnknownFields};

/// How long a problem must be absent before it counts as resolved, if it was reported only once.
pub const QUIET_TIME: Duration = Duration::from_secs(60);

const MAX_QUIET_TIME: Duration = Duration::from_secs(6 * 60 * 60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NotifyRecord {
    /// The `notify_wo_version` of the receiver.
    pub version: u64,
    /// Incremented on each change, so that an agent can tell its own last write from a stale read.
    pub counter: u64,
    /// When the receiver was declared. It gets no earlier events.
    pub since: Moment,
    pub incidents: Vec<Incident>,
    /// The recent reports of each object.
    pub reports: BTreeMap<String, Reports>,
    /// The ids of the recent events that were sent.
    pub events: BTreeSet<String>,
    /// Why the last message was not delivered, and when the consecutive failures began.
    pub failure: Option<(String, Moment)>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for NotifyRecord {
    const PROFILE: &'static str = "notify";
    const KEY: &'static str = "user.homelab-ops.notify";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

/// The unresolved problems of one message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub title: String,
    pub objects: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reports {
    pub count: u32,
    /// When the last report was sent, or its problem was resolved.
    pub at: Moment,
}

impl NotifyRecord {
    /// Returns the newest of `records` that belongs to the receiver `version`, or else a new, empty record.
    pub fn newest<'a>(
        records: impl IntoIterator<Item = &'a Self>,
        version: u64,
        now: Moment,
    ) -> Self {
        let own = records
            .into_iter()
            .filter(|record| record.version == version);
        own.max_by_key(|record| record.counter)
            .cloned()
            .unwrap_or(Self {
                version,
                since: now,
                ..Self::default()
            })
    }

    /// Returns the record after a message was not delivered. The first error stays, so that retries cause no writes.
    #[must_use]
    pub fn with_failure(mut self, error: &str, now: Moment) -> Self {
        if self.failure.is_none() {
            (self.failure, self.counter) = (Some((error.to_owned(), now)), self.counter + 1);
        }
        self
    }

    pub fn is_open(&self, object: &str) -> bool {
        self.incidents
            .iter()
            .any(|incident| incident.objects.contains(object))
    }

    /// Returns how long the problem of `object` must be absent to count as resolved. Each report quadruples this time,
    /// which limits the messages about a flapping app.
    pub fn quiet_time(&self, object: &str) -> Duration {
        let repeats = self
            .reports
            .get(object)
            .map_or(0, |reports| reports.count.saturating_sub(1));
        QUIET_TIME
            .saturating_mul(4_u32.saturating_pow(repeats))
            .min(MAX_QUIET_TIME)
    }

    /// Returns a status note if a notification could not be delivered.
    pub fn finding(&self) -> Option<Finding> {
        let (error, since) = self.failure.clone()?;
        let help = "The agent tries again. To check the receiver, run `homelabctl notify-test`.";
        Some(Finding {
            reason: Some(error),
            ..Finding::new("A notification has not reached its receiver", help).since(since)
        })
    }
}
