//! The history of a fleet: what has changed, when, why, and who did it.
//!
//! An app's events are part of its rollout record, so a rollout needs no extra request for them. All other events are
//! config keys of the profile `history`.

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::record::{EncodeError, IfUnreadable, Keys, Record, decode_key, encode_key};
use crate::store::rollout_record::RolloutRecord;

/// The number of events that the profile keeps, and that [`Fleet::events`] returns.
pub const MAX_EVENTS: usize = 200;

/// The number of events in a rollout record. Every pass of the agent reads all records, so they must stay small.
const MAX_APP_EVENTS: usize = 20;

const MAX_REASON_LENGTH: usize = 200;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub at: Moment,
    pub kind: EventKind,
    /// Such as `app db`, `stack wiki` or `member m2`.
    pub subject: String,
    pub text: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// A person as `user@host`, or the instance name of an agent.
    pub by: String,
}

impl Record for Event {
    const PROFILE: &'static str = "history";
    /// The key prefix. Each event has its own key.
    const KEY: &'static str = "user.homelab-ops.event.";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    Rollout,
    Restart,
    Move,
    Failure,
    /// A failed member is online again.
    Return,
    Confirmation,
    Join,
    Reboot,
    Restore,
    Failover,
    /// An automatic update has ended, or was reverted.
    Update,
    /// A standby copy or a backup works again.
    Backup,
    /// `homelabctl sync` has applied a commit.
    Sync,
    /// `homelabctl stop`.
    Stop,
    /// A run of a job has ended.
    Job,
    /// A job has run much later than its schedule says.
    Missed,
    /// The console has a new key, or has run a command.
    Console,
    /// A kind that a later version has added.
    #[serde(other)]
    Other,
}

/// Who makes a change, and when.
#[derive(Debug, Clone)]
pub struct Author {
    pub name: String,
    pub at: Moment,
}

impl Author {
    pub fn event(
        &self,
        kind: EventKind,
        subject: impl Into<String>,
        text: impl Into<String>,
    ) -> Event {
        Event {
            at: self.at,
            kind,
            subject: subject.into(),
            text: text.into(),
            reason: None,
            by: self.name.clone(),
        }
    }
}

impl Event {
    /// Returns the config key that stores this event. The keys sort by time, and `writer` keeps keys with equal times
    /// distinct.
    pub fn encode(&self, writer: &str) -> Result<Keys, EncodeError> {
        encode_key(&format!("{}{:015}-{writer}", Self::KEY, self.at.0), self)
    }

    /// Returns the readable events by their keys.
    pub(super) fn decode_all(keys: &Keys) -> BTreeMap<String, Self> {
        let decode = |key: &String| Some((key.clone(), decode_key(keys, key).ok()?));
        keys.keys().filter_map(decode).collect()
    }

    /// Sets the reason to the beginning of the first line of `reason`.
    #[must_use]
    pub fn because(self, reason: &str) -> Self {
        let line = reason.lines().next().unwrap_or_default();
        let line = line.trim_end_matches("; its last output:");
        let reason = if line.chars().count() > MAX_REASON_LENGTH {
            line.chars()
                .take(MAX_REASON_LENGTH - 1)
                .chain(['…'])
                .collect()
        } else {
            line.to_owned()
        };
        Self {
            reason: Some(reason),
            ..self
        }
    }
}

/// Returns the subject of a member's events.
pub fn of_member(name: &str) -> String {
    format!("member {name}")
}

impl Fleet {
    /// Returns when the agent has recorded the failure of `member`, unless it has recorded its return since.
    pub fn failed_at(&self, member: &str) -> Option<Moment> {
        let subject = of_member(member);
        let last = self.history.values().rfind(|event| {
            event.subject == subject && matches!(event.kind, EventKind::Failure | EventKind::Return)
        })?;
        (last.kind == EventKind::Failure).then_some(last.at)
    }

    /// Returns when the agent has last recorded the return of any member.
    pub fn last_return(&self) -> Option<Moment> {
        let mut events = self.history.values();
        Some(events.rfind(|event| event.kind == EventKind::Return)?.at)
    }

    /// Returns the latest events, oldest first. With `app`, returns only those of that app and of its stack.
    pub fn events(&self, app: Option<&str>) -> Vec<&Event> {
        let of_apps = self
            .apps
            .values()
            .flat_map(|record| &record.rollout_record.events);
        let mut events: Vec<&Event> = self.history.values().chain(of_apps).collect();
        if let Some(app) = app {
            let stack = self
                .apps
                .get(app)
                .and_then(|record| record.spec()?.stack.as_ref());
            let subjects = [
                Some(format!("app {app}")),
                Some(format!("job {app}")),
                stack.map(|stack| format!("stack {stack}")),
            ];
            events.retain(|event| subjects.iter().flatten().any(|one| *one == event.subject));
        }
        events.sort_by_key(|event| event.at);
        events.split_off(events.len().saturating_sub(MAX_EVENTS))
    }
}

impl RolloutRecord {
    /// Adds an event, unless it only repeats the last one, as a retried step does.
    pub fn record_event(&mut self, event: Event) {
        let is_repeated = event.kind != EventKind::Restart
            && self
                .events
                .last()
                .is_some_and(|last| last.text == event.text);
        if !is_repeated {
            self.events.push(event);
            self.events
                .drain(..self.events.len().saturating_sub(MAX_APP_EVENTS));
        }
    }
}
