//! What an executor has learned from its own steps and Incus does not keep; it is gone when the executor is.
//!
//! Before: `reconcile/src/rollout/pass.rs` has performed steps. After: the next
//! [`Observation`], completed by it.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use crate::app::observation::Observation;
use crate::app::rollout::grace::Kill;
use crate::app::rollout::step::{Step, StepOutput};
use crate::app::spec::Strategy;
use crate::app::spec::place::Place;
use crate::store::rollout_record::RolloutRecord;
use crate::value::moment::Moment;

/// How many kills a record keeps. The replicas of an app usually have the same fault.
const MAX_KILLS: usize = 5;

/// How often a start is tried before it counts as failed: a create that was cut off may still be going on inside
/// Incus, and refuses a start for a moment.
const MAX_STARTS: u32 = 3;

/// How many passes in a row may be disturbed: Incus refuses what concerns an instance that it is busy with, and so
/// does a member that is going down.
pub const MAX_FAILED_PASSES: u32 = 10;

/// What the passes so far have learned.
#[derive(Debug, Clone, Default)]
pub struct StepResults {
    /// Workloads that this executor has started.
    started: BTreeSet<String>,
    /// Those of them that were seen stopped after that.
    pub(super) ended: BTreeSet<String>,
    /// Candidates that did not answer after the forward was switched to them.
    pub(super) unreachable: BTreeSet<String>,
    /// How many passes in a row were disturbed.
    disturbed: u32,
    /// Kept outputs, by instance name.
    pub(super) outputs: BTreeMap<String, String>,
    /// Creates that failed, by instance name; whether an instance was left behind shows in the next list.
    failed_creates: BTreeMap<String, (Place, String)>,
    /// Creates that failed and left nothing behind.
    pub(super) create_errors: BTreeMap<String, String>,
    /// Starts that failed so far, by instance name, with the last error.
    failed_starts: BTreeMap<String, (u32, String)>,
    /// The grace periods of the workloads that were killed, by instance name.
    killed: BTreeMap<String, Duration>,
}

/// A create that failed and left nothing behind: there is nothing to observe.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("making {name}: {error}")]
pub struct CreateFailed {
    /// The name that the Incus instance would have had.
    pub name: String,
    /// What Incus said.
    pub error: String,
}

/// Passes were disturbed for too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooManyFailures;

impl StepResults {
    /// Compares the earlier steps with a new observation: which started workloads have stopped, and which failed
    /// creates have left an instance.
    ///
    /// # Errors
    /// If a create has left no instance. An exclusive or per-node app continues instead, because it has to restart the
    /// old workload or to finish the other machines.
    pub fn observe(
        &mut self,
        observation: &Observation,
        strategy: Strategy,
    ) -> Result<(), CreateFailed> {
        let ended = observation
            .stopped()
            .filter(|name| self.started.contains(*name));
        self.ended.extend(ended.cloned());
        let pending = |name: &String| observation.pending.contains(name);
        let (later, now): (BTreeMap<_, _>, BTreeMap<_, _>) =
            core::mem::take(&mut self.failed_creates)
                .into_iter()
                .partition(|(name, _)| pending(name));
        // After a lost answer to a create, the next look shows its result.
        self.failed_creates = later;
        for (name, (place, error)) in now {
            let mut workloads = observation.workloads.iter();
            if workloads.any(|workload| workload.name == name) {
                // It was made, and starting it failed once; the next passes try again, or see that it runs.
                self.failed_start(&name, &error);
            } else if strategy == Strategy::StopReplace || place.machine().is_some() {
                self.create_errors.insert(name, error);
            } else {
                return Err(CreateFailed { name, error });
            }
        }
        Ok(())
    }

    /// Records a step that has succeeded.
    pub fn done(&mut self, step: &Step, output: StepOutput) {
        match step {
            Step::Create { name, .. } | Step::Start { name, .. } => {
                self.started.insert(name.clone());
                self.ended.remove(name);
            }
            Step::Stop { name, .. } => {
                self.started.remove(name);
                self.ended.remove(name);
            }
            _ => {}
        }
        match (step, output) {
            (
                Step::Stop { name, grace, .. } | Step::Delete { name, grace, .. },
                StepOutput::Killed,
            ) => {
                self.killed.insert(name.clone(), *grace);
            }
            (Step::KeepOutput { name, .. }, StepOutput::Console(text)) => {
                self.outputs.insert(name.clone(), text);
            }
            (_, StepOutput::Unreachable(names)) => self.unreachable.extend(names),
            _ => {}
        }
    }

    pub(super) fn has_started(&self, name: &str) -> bool {
        self.started.contains(name)
    }

    /// Returns the last error of a workload whose start has failed too often to try again.
    pub(super) fn start_error(&self, name: &str) -> Option<&String> {
        let (attempts, error) = self.failed_starts.get(name)?;
        (*attempts >= MAX_STARTS).then_some(error)
    }

    /// Adds the kills to a record, and drops those of earlier revisions.
    pub fn record_kills(&self, work: &mut RolloutRecord, now: Moment) {
        let revision = work.revision;
        work.kills.retain(|kill| kill.revision == revision);
        for (name, grace) in &self.killed {
            if work.kills.len() < MAX_KILLS && work.kills.iter().all(|kill| kill.workload != *name)
            {
                work.kills.push(Kill {
                    workload: name.clone(),
                    grace_seconds: grace.as_secs(),
                    at: now,
                    revision,
                });
            }
        }
    }

    /// Incus has restarted these instances. Those that this executor has started have ended by themselves before.
    pub fn restarted(&mut self, names: &BTreeSet<String>) {
        self.ended
            .extend(names.intersection(&self.started).cloned());
    }

    /// All steps of a pass were done.
    pub fn undisturbed(&mut self) {
        self.disturbed = 0;
    }

    /// Steps of a pass have failed, one or several.
    pub fn disturbed(&mut self) {
        self.disturbed += 1;
    }

    /// How many passes in a row were disturbed.
    pub fn disturbances(&self) -> u32 {
        self.disturbed
    }

    /// A step failed: the next pass observes what is there and tries again; [`StepResults::disturbed`] counts it.
    ///
    /// # Errors
    /// If that has gone on for too long.
    pub fn disturbed_by(&mut self, step: &Step, error: &str) -> Result<(), TooManyFailures> {
        let too_often = self.disturbed >= MAX_FAILED_PASSES;
        match step {
            Step::Create { name, place, .. } => {
                let failed = (place.clone(), error.to_owned());
                self.failed_creates.insert(name.clone(), failed);
            }
            Step::Start { name, .. } => self.failed_start(name, error),
            // A console cannot be read for a moment while its container goes down. One that never can be is no reason
            // to hide that the workload failed, and none to claim that it printed nothing.
            Step::KeepOutput { name, .. } if too_often => {
                let told = format!("(it cannot be read: {error})");
                self.outputs.insert(name.clone(), told);
            }
            _ if too_often => return Err(TooManyFailures),
            _ => {}
        }
        Ok(())
    }

    fn failed_start(&mut self, name: &str, error: &str) {
        let failed = self.failed_starts.entry(name.to_owned()).or_default();
        failed.0 += 1;
        failed.1 = error.to_owned();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::observation::{Status, Workload};

    fn at(status: Status) -> Observation {
        let workload = Workload {
            name: "web-g0".to_owned(),
            place: Place::FIRST,
            generation: 0,
            member: None,
            image: "v1".to_owned(),
            spec: String::new(),
            status,
            healthy_since: None,
            started_at: String::new(),
            restarted: false,
            ever_started: true,
            released: false,
            unsized_spec: String::new(),
            description: String::new(),
        };
        Observation {
            workloads: vec![workload],
            ..Observation::default()
        }
    }

    fn look(results: &mut StepResults, status: Status) -> (usize, usize) {
        let observation = at(status);
        let applied = results.observe(&observation, Strategy::BlueGreen);
        assert_eq!(applied, Ok(()));
        let found_stopped = observation
            .stopped()
            .filter(|name| !results.has_started(name));
        (found_stopped.count(), results.ended.len())
    }

    fn start() -> Step {
        Step::Start {
            place: Place::FIRST,
            generation: 0,
            name: "web-g0".to_owned(),
            with_files: false,
            volumes: Vec::new(),
            with_released: false,
        }
    }

    /// What this executor started and saw stopped has ended, also when it is listed as running once more; what it
    /// has started again has not, and what it has stopped itself never did.
    #[test]
    fn what_was_seen_to_end_has_ended() {
        let mut results = StepResults::default();
        let stopped = look(&mut results, Status::Stopped);
        assert_eq!(stopped, (1, 0), "whoever began its start may be at it");
        results.done(&start(), StepOutput::None);
        assert_eq!(look(&mut results, Status::Running), (0, 0));
        assert_eq!(look(&mut results, Status::Stopped), (0, 1));
        assert_eq!(look(&mut results, Status::Running), (0, 1));
        results.done(&start(), StepOutput::None);
        assert_eq!(look(&mut results, Status::Running), (0, 0));
        let stop = Step::Stop {
            place: Place::FIRST,
            generation: 0,
            name: "web-g0".to_owned(),
            grace: core::time::Duration::ZERO,
        };
        results.done(&stop, StepOutput::None);
        assert_eq!(look(&mut results, Status::Stopped), (1, 0));
    }

    /// What cannot be read for a moment is read again, and never told as "printed nothing".
    #[test]
    fn an_output_that_cannot_be_read_yet_is_not_an_empty_one() {
        let keep = Step::KeepOutput {
            name: "web-g0".to_owned(),
            never_ran: false,
        };
        let mut results = StepResults::default();
        for _ in 0..MAX_FAILED_PASSES {
            assert_eq!(results.disturbed_by(&keep, "busy"), Ok(()));
            assert!(results.outputs.is_empty(), "it is tried again");
            results.disturbed();
        }
        assert_eq!(results.disturbed_by(&keep, "busy"), Ok(()));
        assert_eq!(results.outputs["web-g0"], "(it cannot be read: busy)");
    }

    /// What goes on failing is an error in the end, whatever the step.
    #[test]
    fn a_disturbance_without_end_is_an_error() {
        let stamp = Step::ClearHealthy {
            name: "web-g0".to_owned(),
            description: String::new(),
        };
        let mut results = StepResults::default();
        for _ in 0..MAX_FAILED_PASSES {
            assert_eq!(results.disturbed_by(&stamp, "busy"), Ok(()));
            results.disturbed();
        }
        assert_eq!(results.disturbed_by(&stamp, "busy"), Err(TooManyFailures));
    }

    /// Where something was stopped for it, or other machines have theirs to come, what could not be made
    /// is no end yet.
    #[test]
    fn what_could_not_be_made_ends_only_what_lost_nothing() {
        let create = |place: &str| Step::Create {
            place: place.parse().expect("a place"),
            generation: 1,
            name: "web-g1".to_owned(),
            member: None,
            volumes: Vec::new(),
            nic: None,
        };
        for (place, strategy, ends) in [
            ("0", Strategy::BlueGreen, true),
            ("0", Strategy::StopReplace, false),
            ("@m1", Strategy::BlueGreen, false),
            ("@m1", Strategy::StopReplace, false),
        ] {
            let mut results = StepResults::default();
            assert_eq!(results.disturbed_by(&create(place), "no space"), Ok(()));
            let observation = at(Status::Running);
            let applied = results.observe(&observation, strategy);
            assert_eq!(applied.is_err(), ends, "{place}, {strategy:?}");
            let told = results.create_errors.contains_key("web-g1");
            assert_eq!(told, !ends, "{place}, {strategy:?}");
        }
    }
}
