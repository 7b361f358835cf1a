//! Predicts the steps of an apply, for `rollout_steps` in the plan. It runs `decide` on a simulated cluster where every
//! step succeeds and every check is healthy, so the plan matches an apply without failures.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::observation::{Observation, ObservedVolume, Probe, Status, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, VolumeClass};
use domain_spec::value::moment::Moment;

use crate::rollout::memory::Memory;
use crate::rollout::reload::{Action, ReloadStep};
use crate::rollout::step::{AttachedVolume, Step, StepOutput};
use crate::rollout::{Inputs, Next, decide, to_probe};

/// Stops a simulation that never converges. An app has at most 999 replicas, and each needs only a few passes.
const MAX_PASSES: usize = 50_000;

/// The simulated duration of a pass. It only gives each pass a distinct time.
const PASS_DURATION: Duration = Duration::from_millis(1);

/// What a rollout without failures does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forecast {
    /// One line per step, such as "replica 0: create generation 1 from postgres:17". A line never contains a member, a
    /// resolved digest or a time.
    pub steps: Vec<String>,
    /// The names of the workloads that exist afterwards.
    pub remaining: BTreeSet<String>,
}

/// Returns [`Forecast::steps`].
pub fn steps(inputs: &Inputs<'_>) -> Vec<String> {
    predict(inputs).steps
}

/// Predicts the rollout. If a user has stopped the app, predicts the rollout that will run when the app is started.
pub fn when_started(inputs: &Inputs<'_>) -> Forecast {
    let rollout_record = RolloutRecord {
        is_stopped: false,
        ..inputs.rollout_record.clone()
    };
    predict(&Inputs {
        rollout_record: &rollout_record,
        ..inputs.clone()
    })
}

fn predict(inputs: &Inputs<'_>) -> Forecast {
    // Simulate without `service_state`, so that the plan doesn't list each change of a network forward.
    let observation = Observation {
        service_state: None,
        ..inputs.observation.clone()
    };
    let mut simulation = Simulation {
        start: inputs,
        observation,
        memory: inputs.memory.clone(),
        now: inputs.now,
    };
    let mut rollout_record = inputs.rollout_record.clone();
    // An apply publishes the next revision, which restarts the clocks of all trials.
    rollout_record.revision = rollout_record.revision.saturating_add(1);
    let mut lines = Vec::new();
    for _ in 0..MAX_PASSES {
        // Time advances in each pass, so the candidate that was created first is promoted first.
        simulation.now = simulation.now.plus(PASS_DURATION);
        simulation.probe(&rollout_record);
        let decision = decide(&simulation.inputs(&rollout_record));
        rollout_record = decision.rollout_record;
        for step in &decision.steps {
            lines.extend(simulation.describe(step));
            simulation.perform(step);
        }
        match decision.next {
            Next::Again => {}
            // Every simulated check is healthy, so skip ahead to the end of the first trial.
            Next::Wait(time) if !simulation.memory.health.probes.is_empty() => {
                simulation.now = simulation.now.plus(
                    simulation
                        .time_to_first_promotion(&rollout_record)
                        .unwrap_or(time)
                        .saturating_sub(PASS_DURATION),
                );
            }
            // End the forecast. Other waits, such as for an unreachable member, have no predictable result.
            Next::Wait(_)
            | Next::Converged
            | Next::Failed(_)
            | Next::Conflict(_)
            | Next::NoMember(_)
            | Next::NoAddress(_)
            | Next::OutOfReach(_) => break,
        }
    }
    let workloads = simulation.observation.workloads.into_iter();
    Forecast {
        steps: lines,
        remaining: workloads.map(|one| one.name).collect(),
    }
}

/// Returns a workload as it looks right after a successful create.
pub(super) fn new_workload(
    spec: &AppSpec,
    place: &Place,
    generation: u64,
    name: &str,
    member: Option<String>,
) -> Workload {
    Workload {
        name: name.to_owned(),
        place: place.clone(),
        generation,
        member,
        image: spec.image.reference.as_str().to_owned(),
        spec: spec.hash(),
        status: Status::Running,
        healthy_since: None,
        started_at: String::new(),
        restarted: false,
        ever_started: true,
        released: false,
        unsized_spec: String::new(),
        description: String::new(),
    }
}

/// The simulated cluster.
struct Simulation<'a> {
    start: &'a Inputs<'a>,
    observation: Observation,
    memory: Memory,
    now: Moment,
}

impl Simulation<'_> {
    fn inputs<'a>(&'a self, rollout_record: &'a RolloutRecord) -> Inputs<'a> {
        Inputs {
            observation: &self.observation,
            memory: &self.memory,
            rollout_record,
            now: self.now,
            ..self.start.clone()
        }
    }

    /// Returns the time until the next candidate has passed its trial.
    fn time_to_first_promotion(&self, rollout_record: &RolloutRecord) -> Option<Duration> {
        let inputs = self.inputs(rollout_record);
        let on_trial = |workload: &&Workload| {
            let probes = &self.memory.health.probes;
            probes.contains_key(&workload.name)
        };
        let left = |workload: &Workload| {
            let healthy_for = self.now.since(workload.healthy_since?);
            let left = inputs.trial_time(workload).checked_sub(healthy_for)?;
            (!left.is_zero()).then_some(left)
        };
        let workloads = self.observation.workloads.iter().filter(on_trial);
        workloads.filter_map(left).min()
    }

    fn probe(&mut self, rollout_record: &RolloutRecord) {
        let names: Vec<String> = to_probe(&self.inputs(rollout_record))
            .into_iter()
            .map(|workload| workload.name.clone())
            .collect();
        let healthy = |name| (name, Probe::Healthy);
        self.memory.health.probes = names.into_iter().map(healthy).collect();
        let Memory { steps, health, .. } = &mut self.memory;
        steps.reloads.record_probes(&health.probes, self.now);
    }

    /// Returns the plan's line for a step, or `None` for a bookkeeping step.
    fn describe(&self, step: &Step) -> Option<String> {
        match step {
            Step::Create { volumes, .. } if volumes.iter().any(AttachedVolume::is_root_disk) => {
                Some(format!("{step} with the kept root disk"))
            }
            Step::Create { .. } => Some(format!(
                "{step} from {}",
                self.start.spec.image.reference.as_str()
            )),
            Step::Reload(ReloadStep {
                action: Action::Keep { .. },
                ..
            }) => None,
            Step::CreateVolume { .. }
            | Step::ResizeVolume { .. }
            | Step::Reload(_)
            | Step::RootDisk(_)
            | Step::Stop { .. }
            | Step::ReleaseAddresses { .. }
            | Step::DetachVolumes { .. }
            | Step::Start { .. }
            | Step::Migrate { .. }
            | Step::PinAddress { .. }
            | Step::SetCheckProxy { .. }
            | Step::Forward { .. }
            | Step::Delete { .. } => Some(step.to_string()),
            Step::SetSpecHash { .. }
            | Step::DisableAutostart { .. }
            | Step::StampHealthy { .. }
            | Step::ClearHealthy { .. }
            | Step::ReadExitCode { .. }
            | Step::ReadOutput { .. } => None,
        }
    }

    fn perform(&mut self, step: &Step) {
        self.memory
            .steps
            .record_success(step, StepOutput::Console(String::new()));
        match step {
            Step::Create {
                place,
                generation,
                name,
                member,
                ..
            } => {
                let workload =
                    new_workload(self.start.spec, place, *generation, name, member.clone());
                self.observation.workloads.push(workload);
                self.observation.workloads.sort_by(|one, other| {
                    (&one.place, one.generation).cmp(&(&other.place, other.generation))
                });
            }
            Step::CreateVolume {
                place,
                volume,
                name,
                declared,
                member,
            } => self.observation.volumes.push(ObservedVolume {
                name: name.clone(),
                pool: declared.pool.clone().unwrap_or_default(),
                member: member
                    .clone()
                    .filter(|_| declared.class == VolumeClass::Local),
                place: place.clone(),
                volume: volume.clone(),
                size: declared.size,
                owner: None,
                is_new: false,
                is_detached: false,
                instance: None,
            }),
            Step::ResizeVolume { name, size, .. } => {
                let mut volumes = self.observation.volumes.iter_mut();
                if let Some(volume) = volumes.find(|volume| volume.name == *name) {
                    volume.size = Some(*size);
                }
            }
            Step::Reload(step) => {
                let files = self.observation.files.entry(step.name.clone()).or_default();
                (files.hashes, files.unfinished) = match &step.action {
                    Action::Write { .. } => (files.hashes.clone(), step.files.clone()),
                    Action::Keep { hashes } | Action::Revert { hashes, .. } => {
                        (hashes.clone(), Vec::new())
                    }
                };
            }
            Step::RootDisk(step) => step.simulate(self.start.spec, &mut self.observation),
            Step::Stop { name, .. } => {
                self.change(name, |workload| workload.status = Status::Stopped);
            }
            Step::ReleaseAddresses { name, .. } | Step::DetachVolumes { name, .. } => {
                self.change(name, |workload| workload.released = true);
            }
            Step::Start { name, .. } => self.change(name, |workload| {
                workload.status = Status::Running;
                workload.released = false;
                workload.ever_started = true;
            }),
            Step::Migrate { name, to, .. } => self.change(name, |workload| {
                workload.member = Some(to.clone());
                workload.status = Status::Running;
            }),
            Step::StampHealthy { name, since, .. } => self.change(name, |workload| {
                workload.healthy_since = Some(*since);
                workload.restarted = false;
            }),
            Step::ClearHealthy { name, .. } => {
                self.change(name, |workload| workload.healthy_since = None)
            }
            Step::DisableAutostart { .. }
            | Step::PinAddress { .. }
            | Step::SetCheckProxy { .. }
            | Step::Forward { .. }
            | Step::ReadExitCode { .. }
            | Step::ReadOutput { .. } => {}
            Step::SetSpecHash {
                name,
                spec,
                unsized_spec,
                ..
            } => self.change(name, |workload| {
                workload.spec.clone_from(spec);
                workload.unsized_spec.clone_from(unsized_spec);
            }),
            Step::Delete { name, .. } => {
                self.observation
                    .workloads
                    .retain(|workload| workload.name != *name);
            }
        }
    }

    fn change(&mut self, name: &str, change: impl FnOnce(&mut Workload)) {
        if let Some(workload) = self
            .observation
            .workloads
            .iter_mut()
            .find(|one| one.name == name)
        {
            change(workload);
        }
    }
}
