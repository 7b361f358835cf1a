//! The history of a fleet: what has changed, when, why, and who did it.
//!
//! An app's events are part of its rollout record, so a rollout needs no extra request for them. All other events are
//! config keys of the profile `history`.

use serde::{Deserialize, Serialize};

use crate::app::rollout::Inputs;
use crate::app::rollout::reload::{Action, ReloadStep};
use crate::app::rollout::step::{DeleteReason, Step};
use crate::logs::crash::Crash;
use crate::store::Fleet;
use crate::store::rollout_record::{RolloutRecord, StopCause};
use crate::value::moment::Moment;

pub const PROFILE: &str = "history";

/// The prefix of the config keys that hold one [`Event`] each.
pub const KEY_PREFIX: &str = "user.homelab-ops.event.";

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
    /// An automatic update has ended, or was taken back.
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
    /// Sets the reason to the beginning of the first line of `reason`.
    #[must_use]
    pub fn because(self, reason: &str) -> Self {
        let line = reason.lines().next().unwrap_or_default();
        let line = line.trim_end_matches("; its last output:");
        Self {
            reason: Some(line.chars().take(MAX_REASON_LENGTH).collect()),
            ..self
        }
    }
}

/// Returns the subject of a member's events.
pub fn of_member(name: &str) -> String {
    format!("member {name}")
}

impl Fleet {
    /// Returns the latest events, oldest first. With `app`, returns only those of that app and of its stack.
    pub fn events(&self, app: Option<&str>) -> Vec<&Event> {
        let of_apps = self.apps.values().flat_map(|record| &record.work.events);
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
    pub(crate) fn record_event(&mut self, event: Event) {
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

    /// Adds the events of a decision: a new failure, and the first of its `steps` that a user would notice.
    pub fn record_decision(&mut self, inputs: &Inputs<'_>, steps: &[Step], author: &Author) {
        let subject = format!("app {}", inputs.spec.name);
        if let Some(failure) = self
            .failure
            .clone()
            .filter(|new| Some(new) != inputs.work.failure.as_ref())
        {
            let text = if failure.is_reload {
                format!("the reload of {} has failed", failure.candidate)
            } else {
                format!("{} has failed", failure.candidate)
            };
            self.record_event(
                author
                    .event(EventKind::Failure, &subject, text)
                    .because(&failure.error),
            );
        }
        for step in steps {
            if let Step::Start { name, .. } = step
                && let Some(workload) = inputs.observation.workload(name)
                && let Some(crash) = Crash::of(
                    workload,
                    inputs.observation,
                    inputs.work,
                    inputs.memory.steps.exit_code(name),
                    author.at,
                )
            {
                self.crashes.add(crash, inputs.observation);
            }
        }
        let mut described = steps.iter().filter_map(|step| describe(inputs, step));
        if let Some((kind, mut text, reason)) = described.next() {
            match described.count() {
                0 => {}
                more => text += &format!(", and {more} more"),
            }
            self.record_event(author.event(kind, subject, text).because(&reason));
        }
    }
}

/// Returns the kind, text and reason of a step's event.
fn describe(inputs: &Inputs<'_>, step: &Step) -> Option<(EventKind, String, String)> {
    let (work, seen) = (inputs.work, inputs.observation);
    let cause = || {
        if work.restart_requests.is_empty() {
            "it is declared"
        } else {
            "a restart was requested"
        }
        .to_owned()
    };
    Some(match step {
        Step::Create {
            place,
            name,
            member,
            ..
        } => {
            let on = member
                .iter()
                .map(|member| format!(" on {member}"))
                .collect::<String>();
            let text = format!(
                "create {name}{on} from {}",
                inputs.spec.image.reference.as_str()
            );
            let before = seen.workloads.iter().rfind(|one| one.place == *place);
            match (before, before.and_then(|one| inputs.relocation(one))) {
                (_, Some(relocation)) => (EventKind::Move, text, relocation.reason.clone()),
                (Some(lost), None) if !lost.status.is_reachable() => (
                    EventKind::Rollout,
                    text,
                    format!("{} is out of reach", lost.name_and_member()),
                ),
                (None, None) if work.slots.contains_key(place) => {
                    (EventKind::Rollout, text, format!("{place} had no workload"))
                }
                _ => (EventKind::Rollout, text, cause()),
            }
        }
        Step::Reload(ReloadStep {
            action: Action::Write { .. },
            ..
        }) => (EventKind::Rollout, step.to_string(), cause()),
        Step::Migrate {
            name, to, reason, ..
        } => (
            EventKind::Move,
            format!("move {name} to {to}"),
            reason.clone(),
        ),
        Step::Start { name, .. } => {
            let workload = seen.workload(name).filter(|one| one.ever_started)?;
            let with_code = |reason| inputs.memory.steps.with_exit_code(name, reason);
            let reason = match work.stop_of(workload).map(|stop| &stop.by) {
                Some(StopCause::Person(person)) => format!("{person} had stopped it"),
                Some(StopCause::Itself) => with_code("it had ended by itself"),
                Some(StopCause::Rollout) if work.must_restart(workload) => cause(),
                Some(StopCause::Rollout) if work.stop_of(workload)?.revision != work.revision => {
                    "it was stopped on purpose".to_owned()
                }
                Some(StopCause::Rollout) => "a change was rolled back".to_owned(),
                None if inputs.memory.steps.has_started(name) => {
                    with_code("it had ended during its trial")
                }
                None => with_code("it was stopped"),
            };
            (EventKind::Restart, format!("start {name}"), reason)
        }
        Step::Delete {
            name,
            reason: DeleteReason::Retired { .. },
            ..
        } => (
            EventKind::Rollout,
            match (
                seen.workload(name).map_or("", |one| &one.image),
                inputs.spec.image.reference.as_str(),
            ) {
                (old, new) if old == new || old.is_empty() => {
                    format!("replace {name} with a new instance of {new}")
                }
                (old, new) => format!("replace {name}: {old} becomes {new}"),
            },
            cause(),
        ),
        Step::Delete {
            name,
            reason: DeleteReason::ScaledDown,
            ..
        } => (EventKind::Rollout, format!("remove {name}"), cause()),
        _ => return None,
    })
}
