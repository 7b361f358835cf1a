//! Decides whether a workload that a move, a restore or a failover has replaced may be deleted. These operations copy
//! only volumes, so they leave behind what the app has written to its root disk.

use domain_fleet::observation::Observation;
use domain_fleet::observation::edits::{Editor, to_rescue};
use domain_fleet::store::AppRecord;
use domain_spec::app::AppSpec;
use domain_workloads::edited_files::{editors, has_editable};

/// When the workload that replaces the old one is created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Successor {
    /// After the removal, so it gets the files that the app has edited.
    Follows,
    /// Before the removal, while the member of the old workload was away.
    Exists,
}

#[derive(Debug)]
pub enum Removal<'a> {
    /// It is a rescue instance already.
    Done,
    /// Its member doesn't show it yet.
    Wait,
    Delete,
    /// Keep the root disk as a stopped instance.
    Rescue,
    /// Keep the root disk only if the app has edited a file of this spec.
    RescueIfEdited(&'a AppSpec, Editor),
}

/// Decides about the app's workload `name`.
pub fn decide<'a>(record: &'a AppRecord, observation: &Observation, name: &str) -> Removal<'a> {
    if observation.rescues.contains(name) {
        return Removal::Done;
    }
    if observation.unclear.contains(name) {
        return Removal::Wait;
    }
    let Some(workload) = observation.workload(name).filter(|one| one.ever_started) else {
        return Removal::Delete;
    };
    let specs = Vec::from_iter(record.live_specs());
    if to_rescue(&specs, observation).contains(name) {
        return Removal::Rescue;
    }
    if !specs.iter().copied().any(has_editable) || observation.kept.contains_key(name) {
        return Removal::Delete;
    }
    let editor = Editor::of_workload(workload);
    let is_own = |spec: &&AppSpec| editors(spec, observation).contains(&editor);
    match specs.into_iter().find(is_own) {
        Some(spec) => Removal::RescueIfEdited(spec, editor),
        // The app has changed during an outage, so nothing tells an edit from the content that was declared then.
        None => Removal::Rescue,
    }
}
