//! Tracks the results of this process's own steps. Incus doesn't store them, so they are lost when the process exits.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::store::rollout_record::kill::Kill;
use domain_spec::app::Strategy;
use domain_spec::app::oci::exit::ExitCode;
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::root_disk::{DiskAction, DiskStep, Edits};
use crate::rollout::reload::Attempts;
use crate::rollout::step::{Step, StepOutput};

/// The maximum number of killed workloads in a rollout record. A few suffice, as replicas usually fail the same way.
const MAX_KILLS: usize = 5;

/// The number of attempts before a start counts as failed. Incus briefly refuses a start while it finishes an
/// interrupted create.
const MAX_STARTS: u32 = 3;

/// How many passes in a row may fail before the rollout gives up. Some failures are temporary: Incus refuses requests
/// while an instance is busy or a member is shutting down.
pub const MAX_FAILED_PASSES: u32 = 10;

#[derive(Debug, Clone, Default)]
pub struct StepResults {
    /// The workloads that this process has started.
    started: BTreeSet<String>,
    /// The workloads that this process started and later saw stopped.
    pub(super) exited: BTreeSet<String>,
    /// How often this process has started a workload again after it exited, by instance name.
    pub(super) restarts: BTreeMap<String, u32>,
    /// The exit code of each workload's latest run, once it was read. `None` if the log has no code.
    pub(super) exit_codes: BTreeMap<String, Option<ExitCode>>,
    /// The time of each workload's latest start. A new time makes the exit code stale.
    start_times: BTreeMap<String, String>,
    /// Workloads that have a new start time although their start has failed. Incus also reports a failed start if the
    /// program exits before Incus has set up the devices. Only an exit code distinguishes that case from a real
    /// failure.
    may_have_run: BTreeSet<String>,
    /// The workloads that this process has moved to another member.
    pub(super) migrated: BTreeSet<String>,
    /// Candidates that did not answer after the app's network forward was pointed to them.
    pub(super) unreachable: BTreeSet<String>,
    /// The number of consecutive passes in which a step failed.
    failed_passes: u32,
    /// The last output of failed workloads, by instance name.
    pub(super) outputs: BTreeMap<String, String>,
    /// Failed creates, by instance name. The next observation shows whether they left an instance.
    failed_creates: BTreeMap<String, (Place, String)>,
    /// The errors of creates that left no instance, by instance name.
    pub(super) create_errors: BTreeMap<String, String>,
    /// The number of failed starts and the last error, by instance name.
    failed_starts: BTreeMap<String, (u32, String)>,
    /// The grace periods of the workloads that were killed, by instance name.
    killed: BTreeMap<String, Duration>,
    pub reloads: Attempts,
    pub(super) edits: Edits,
}

/// A create that failed and left no instance.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("creating {name}: {error}")]
pub struct CreateFailed {
    pub name: String,
    pub error: String,
}

/// More than [`MAX_FAILED_PASSES`] consecutive passes have failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooManyFailures;

impl StepResults {
    /// Updates the results from a new observation. Notes which started workloads have stopped, and which failed creates
    /// have left an instance.
    ///
    /// # Errors
    /// If a failed create has left no instance. Exclusive and per-node apps get no error here, because their rollout
    /// must first restart the old workload or finish the other machines.
    pub fn observe(
        &mut self,
        observation: &Observation,
        strategy: Strategy,
    ) -> Result<(), CreateFailed> {
        let ended = observation
            .stopped()
            .filter(|name| self.started.contains(*name));
        self.exited.extend(ended.cloned());
        let pending = |name: &String| observation.pending.contains(name);
        let (later, now): (BTreeMap<_, _>, BTreeMap<_, _>) =
            core::mem::take(&mut self.failed_creates)
                .into_iter()
                .partition(|(name, _)| pending(name));
        // Keep the creates that Incus is still executing. A later observation shows whether they left an instance.
        self.failed_creates = later;
        for (name, (place, error)) in now {
            let mut workloads = observation.workloads.iter();
            if workloads.any(|workload| workload.name == name) {
                // The create failed but left an instance, so count a failed start. A later pass retries the start.
                self.record_failed_start(&name, &error);
            } else if strategy == Strategy::StopReplace || place.machine().is_some() {
                self.create_errors.insert(name, error);
            } else {
                return Err(CreateFailed { name, error });
            }
        }
        for workload in &observation.workloads {
            self.observe_start_time(workload);
        }
        Ok(())
    }

    fn observe_start_time(&mut self, workload: &Workload) {
        let (name, time) = (&workload.name, &workload.started_at);
        let before = self.start_times.insert(name.clone(), time.clone());
        if before.as_ref() == Some(time) {
            return;
        }
        if before.is_some() {
            self.exit_codes.remove(name);
        }
        if self.failed_starts.contains_key(name) {
            self.may_have_run.insert(name.clone());
        }
    }

    fn record_start(&mut self, name: &str) {
        self.started.insert(name.to_owned());
        self.exit_codes.remove(name);
        self.may_have_run.remove(name);
        if self.exited.remove(name) {
            *self.restarts.entry(name.to_owned()).or_default() += 1;
            self.failed_starts.remove(name);
        }
    }

    fn record_exit_code(&mut self, name: &str, code: Option<ExitCode>) {
        if self.may_have_run.remove(name) && code.is_some() {
            self.record_start(name);
            self.failed_starts.remove(name);
            self.exited.insert(name.to_owned());
        }
        self.exit_codes.insert(name.to_owned(), code);
    }

    /// Records a step that has succeeded.
    pub fn record_success(&mut self, step: &Step, output: StepOutput) {
        match step {
            Step::Create { name, .. } => {
                self.edits.created.insert(name.clone());
                self.record_start(name);
            }
            Step::Start { name, .. } => self.record_start(name),
            // Forget the failures of the reverted settings, because they don't apply to the restored ones.
            Step::RootDisk(DiskStep {
                name,
                action: DiskAction::Revert,
                ..
            }) => {
                self.started.remove(name);
                self.exited.remove(name);
                self.failed_starts.remove(name);
            }
            Step::Migrate { name, .. } => {
                self.migrated.insert(name.clone());
            }
            Step::Stop { name, .. } => {
                self.started.remove(name);
                self.exited.remove(name);
            }
            _ => {}
        }
        match (step, output) {
            (
                Step::Stop { name, grace, .. } | Step::Delete { name, grace, .. },
                StepOutput::Killed,
            ) => {
                self.killed.insert(name.clone(), grace.period);
            }
            (Step::ReadOutput { name, .. }, StepOutput::Console(text)) => {
                self.outputs.insert(name.clone(), text);
            }
            (Step::ReadExitCode { name }, StepOutput::Exited(code)) => {
                self.record_exit_code(name, Some(code));
            }
            (Step::ReadExitCode { name }, _) => self.record_exit_code(name, None),
            (Step::Reload(step), StepOutput::ReloadFailed(reason)) => {
                self.reloads.record(step, Some(reason));
            }
            (Step::Reload(step), _) => self.reloads.record(step, None),
            (Step::RootDisk(step), output) => self.edits.record(step, output),
            (_, StepOutput::Unreachable(names)) => self.unreachable.extend(names),
            _ => {}
        }
    }

    /// Appends the exit code of a workload to `reason`, if it is known.
    pub(crate) fn with_exit_code(&self, name: &str, reason: &str) -> String {
        match self.exit_codes.get(name) {
            Some(Some(code)) => format!("{reason} with {code}"),
            _ => reason.to_owned(),
        }
    }

    pub(crate) fn exit_code(&self, name: &str) -> Option<ExitCode> {
        *self.exit_codes.get(name)?
    }

    pub(crate) fn has_started(&self, name: &str) -> bool {
        self.started.contains(name)
    }

    pub(super) fn has_failed_start(&self, name: &str) -> bool {
        self.failed_starts.contains_key(name)
    }

    /// Returns the last error of a workload whose start has failed too often to try again.
    pub(super) fn start_error(&self, name: &str) -> Option<&String> {
        let (attempts, error) = self.failed_starts.get(name)?;
        (*attempts >= MAX_STARTS).then_some(error)
    }

    /// Adds the workloads that this process had to kill to the rollout record, and drops entries of other revisions.
    pub fn record_kills(&self, rollout_record: &mut RolloutRecord, now: Moment) {
        let revision = rollout_record.revision;
        rollout_record
            .kills
            .retain(|kill| kill.revision == revision);
        for (name, grace) in &self.killed {
            if rollout_record.kills.len() < MAX_KILLS
                && rollout_record
                    .kills
                    .iter()
                    .all(|kill| kill.workload != *name)
            {
                rollout_record.kills.push(Kill {
                    workload: name.clone(),
                    grace_seconds: grace.as_secs(),
                    at: now,
                    revision,
                });
            }
        }
    }

    /// Takes the `names` of instances that Incus has restarted, and marks those that this process started as exited.
    pub fn record_restarts(&mut self, names: &BTreeSet<String>) {
        self.exited
            .extend(names.intersection(&self.started).cloned());
    }

    /// Resets the count of failed passes, after a pass in which all steps succeeded.
    pub fn reset_failed_passes(&mut self) {
        self.failed_passes = 0;
    }

    /// Counts a pass in which at least one step failed.
    pub fn count_failed_pass(&mut self) {
        self.failed_passes += 1;
    }

    /// Returns the number of consecutive failed passes.
    pub fn failed_pass_count(&self) -> u32 {
        self.failed_passes
    }

    /// Records a failed step, which the next pass retries. The caller counts the pass with
    /// [`StepResults::count_failed_pass`].
    ///
    /// # Errors
    /// If too many consecutive passes have failed.
    pub fn record_failure(&mut self, step: &Step, error: &str) -> Result<(), TooManyFailures> {
        let too_often = self.failed_passes >= MAX_FAILED_PASSES;
        match step {
            Step::Create { name, place, .. } => {
                let failed = (place.clone(), error.to_owned());
                self.failed_creates.insert(name.clone(), failed);
                self.edits.created.insert(name.clone());
            }
            Step::Start { name, .. } => self.record_failed_start(name, error),
            // A log that can't be read must not delay a start.
            Step::ReadExitCode { .. } => self.record_success(step, StepOutput::None),
            // A console is briefly unreadable while its container stops. If it stays unreadable, store the error as the
            // output, so that the workload's own failure is still reported.
            Step::ReadOutput { name, .. } if too_often => {
                let message = format!("(it cannot be read: {error})");
                self.outputs.insert(name.clone(), message);
            }
            _ if too_often => return Err(TooManyFailures),
            Step::Reload(step) => self.reloads.record(step, Some(error.to_owned())),
            _ => {}
        }
        Ok(())
    }

    fn record_failed_start(&mut self, name: &str, error: &str) {
        let failed = self.failed_starts.entry(name.to_owned()).or_default();
        failed.0 += 1;
        failed.1 = error.to_owned();
    }
}

#[cfg(test)]
mod tests {
    use domain_fleet::observation::Status;

    use super::*;

    fn observation_with(status: Status) -> Observation {
        let workload = Workload {
            image: "v1".to_owned(),
            status,
            ..Workload::running("web-g0", Place::FIRST, None)
        };
        Observation {
            workloads: vec![workload],
            ..Observation::default()
        }
    }

    fn observe_status(results: &mut StepResults, status: Status) -> (usize, usize) {
        let observation = observation_with(status);
        let applied = results.observe(&observation, Strategy::BlueGreen);
        assert_eq!(applied, Ok(()));
        let found_stopped = observation
            .stopped()
            .filter(|name| !results.has_started(name));
        (found_stopped.count(), results.exited.len())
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

    /// A workload that this process started and then saw stopped counts as exited, even if Incus later lists it as
    /// running. The mark is cleared when this process starts or stops the workload again.
    #[test]
    fn a_started_workload_seen_stopped_counts_as_exited() {
        let mut results = StepResults::default();
        let stopped = observe_status(&mut results, Status::Stopped);
        assert_eq!(stopped, (1, 0), "another process may still be starting it");
        results.record_success(&start(), StepOutput::None);
        assert_eq!(observe_status(&mut results, Status::Running), (0, 0));
        assert_eq!(observe_status(&mut results, Status::Stopped), (0, 1));
        assert_eq!(observe_status(&mut results, Status::Running), (0, 1));
        results.record_success(&start(), StepOutput::None);
        assert_eq!(observe_status(&mut results, Status::Running), (0, 0));
        let stop = Step::Stop {
            place: Place::FIRST,
            generation: 0,
            name: "web-g0".to_owned(),
            grace: Duration::ZERO.into(),
        };
        results.record_success(&stop, StepOutput::None);
        assert_eq!(observe_status(&mut results, Status::Stopped), (1, 0));
    }

    /// An unreadable console is retried, and never reported as "printed nothing".
    #[test]
    fn an_output_that_cannot_be_read_yet_is_not_an_empty_one() {
        let keep = Step::ReadOutput {
            name: "web-g0".to_owned(),
            never_ran: false,
        };
        let mut results = StepResults::default();
        for _ in 0..MAX_FAILED_PASSES {
            assert_eq!(results.record_failure(&keep, "busy"), Ok(()));
            assert!(results.outputs.is_empty(), "it is tried again");
            results.count_failed_pass();
        }
        assert_eq!(results.record_failure(&keep, "busy"), Ok(()));
        assert_eq!(results.outputs["web-g0"], "(it cannot be read: busy)");
    }

    #[test]
    fn a_step_that_keeps_failing_is_an_error() {
        let stamp = Step::ClearHealthy {
            name: "web-g0".to_owned(),
            description: String::new(),
        };
        let mut results = StepResults::default();
        for _ in 0..MAX_FAILED_PASSES {
            assert_eq!(results.record_failure(&stamp, "busy"), Ok(()));
            results.count_failed_pass();
        }
        assert_eq!(results.record_failure(&stamp, "busy"), Err(TooManyFailures));
    }

    /// A failed create is an immediate error only for stateless replicas. An exclusive app must still restart the old
    /// workload, and a per-node app must finish the other machines.
    #[test]
    fn a_failed_create_is_an_immediate_error_only_for_stateless_replicas() {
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
            assert_eq!(results.record_failure(&create(place), "no space"), Ok(()));
            let observation = observation_with(Status::Running);
            let applied = results.observe(&observation, strategy);
            assert_eq!(applied.is_err(), ends, "{place}, {strategy:?}");
            let is_recorded = results.create_errors.contains_key("web-g1");
            assert_eq!(is_recorded, !ends, "{place}, {strategy:?}");
        }
    }
}
