//! Records a rollout's events and workload stops in the rollout record, which stores an app's decisions in Incus.

use std::collections::BTreeSet;

use domain_fleet::observation::{Observation, Status};
use domain_fleet::store::history::{Author, EventKind};
use domain_fleet::store::rollout_record::crash::Crash;
use domain_fleet::store::rollout_record::{RolloutRecord, Stop, StopCause};
use domain_spec::value::moment::Moment;

use crate::rollout::inputs::Inputs;
use crate::rollout::reload::{Action, ReloadStep};
use crate::rollout::root_disk::{DiskAction, DiskStep};
use crate::rollout::step::{DeleteReason, Step};

/// Adds the events of a decision: a new failure, and the first of its `steps` that a user would notice.
pub fn record_decision(
    record: &mut RolloutRecord,
    inputs: &Inputs<'_>,
    steps: &[Step],
    author: &Author,
) {
    let subject = format!("app {}", inputs.spec.name);
    if let Some(failure) = record
        .failure
        .clone()
        .filter(|new| Some(new) != inputs.rollout_record.failure.as_ref())
    {
        let text = if failure.is_reload {
            format!("the reload of {} has failed", failure.candidate)
        } else if failure.is_edit {
            format!("the change of {} has failed", failure.candidate)
        } else {
            format!("{} has failed", failure.candidate)
        };
        record.record_event(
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
                inputs.rollout_record,
                inputs.memory.steps.exit_code(name),
                author.at,
            )
        {
            record.crashes.add(crash, inputs.observation);
        }
    }
    let mut described = steps.iter().filter_map(|step| describe(inputs, step));
    if let Some((kind, mut text, reason)) = described.next() {
        match described.count() {
            0 => {}
            more => text += &format!(", and {more} more"),
        }
        record.record_event(author.event(kind, subject, text).because(&reason));
    }
}

/// Returns the kind, text and reason of a step's event.
fn describe(inputs: &Inputs<'_>, step: &Step) -> Option<(EventKind, String, String)> {
    let (rollout_record, observation) = (inputs.rollout_record, inputs.observation);
    let cause = || {
        if rollout_record.restart_requests.is_empty() {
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
            volumes,
            ..
        } => {
            let on = member
                .iter()
                .map(|member| format!(" on {member}"))
                .collect::<String>();
            let source = if volumes.iter().any(|one| one.is_root_disk()) {
                "the kept root disk"
            } else {
                inputs.spec.image.reference.as_str()
            };
            let text = format!("create {name}{on} from {source}");
            let before = observation
                .workloads
                .iter()
                .rfind(|one| one.place == *place);
            match (before, before.and_then(|one| inputs.relocation(one))) {
                (_, Some(relocation)) => (EventKind::Move, text, relocation.reason.clone()),
                (Some(lost), None) if !lost.status.is_reachable() => (
                    EventKind::Rollout,
                    text,
                    format!("{} is out of reach", lost.name_and_member()),
                ),
                (None, None) if rollout_record.slots.contains_key(place) => {
                    (EventKind::Rollout, text, format!("{place} had no workload"))
                }
                _ => (EventKind::Rollout, text, cause()),
            }
        }
        Step::Reload(ReloadStep {
            action: Action::Write { .. },
            ..
        }) => (EventKind::Rollout, step.to_string(), cause()),
        Step::RootDisk(DiskStep {
            name,
            action: DiskAction::Edit { .. },
            ..
        }) => (
            EventKind::Rollout,
            format!("change the settings of {name}"),
            cause(),
        ),
        Step::Migrate {
            name, to, reason, ..
        } => (
            EventKind::Move,
            format!("move {name} to {to}"),
            reason.clone(),
        ),
        Step::Start { name, .. } => {
            let workload = observation.workload(name).filter(|one| one.ever_started)?;
            let with_code = |reason| inputs.memory.steps.with_exit_code(name, reason);
            let reason = match rollout_record.stop_of(workload).map(|stop| &stop.by) {
                Some(StopCause::Person(person)) => format!("{person} had stopped it"),
                Some(StopCause::Itself) => with_code("it had ended by itself"),
                Some(StopCause::Rollout)
                    if rollout_record.must_restart(workload) || inputs.is_edited(workload) =>
                {
                    cause()
                }
                Some(StopCause::Rollout)
                    if rollout_record.stop_of(workload)?.revision != rollout_record.revision =>
                {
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
                observation.workload(name).map_or("", |one| &one.image),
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

/// Records a stop for each `Step::Stop` in `steps`. Clears the recorded stop of every other running workload.
pub fn record_stops(
    record: &mut RolloutRecord,
    steps: &[Step],
    observation: &Observation,
    now: Moment,
) {
    let running = observation
        .workloads
        .iter()
        .filter(|one| one.status == Status::Running);
    let running: BTreeSet<&String> = running.map(|one| &one.name).collect();
    let made = record
        .slots
        .values_mut()
        .flat_map(|slot| &mut slot.workloads);
    for made in made.filter(|made| running.contains(&made.name)) {
        made.stop = None;
    }
    for step in steps {
        if let Step::Stop { name, .. } = step
            && let Some(workload) = observation.workload(name)
        {
            let stop = Stop {
                by: StopCause::Rollout,
                at: now,
                start: workload.started_at.clone(),
                revision: record.revision,
            };
            record.record_stop(workload, stop);
        }
    }
}
