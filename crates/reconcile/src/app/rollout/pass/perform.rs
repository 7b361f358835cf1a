//! The steps of a decision, taken: in lanes that do not wait for each other.
//!
//! Before: `pass.rs` has recorded the decision. After: `execute.rs`, one step each.

use std::collections::BTreeMap;

use domain::app::observation::Observation;
use domain::app::rollout::step::Step;
use domain::app::spec::place::Place;
use futures_util::stream::{self, StreamExt as _};
use tokio::time::Instant;

use super::{CreateInputs, Memory, Rollout};
use crate::app::rollout::execute::{Template, execute};
use crate::context::deadline::Deadline;
use crate::context::journal;
use crate::error::Error;

/// How many places are worked on at a time. It is the number of resources that OpenTofu applies at a time.
const LANES: usize = 10;

/// How many places are emptied at a time. A stop can take its whole grace, and one app may have hundreds of workloads.
const DELETES: usize = 32;

/// How far the steps of a decision came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Performed {
    /// To their end.
    Wholly,
    /// Not all of them. The next pass looks and decides again.
    InPart,
}

/// The steps of each place, which wait for no other place.
pub(super) fn lanes(steps: &[Step], observation: &Observation) -> Vec<Vec<Step>> {
    let place = |step: &Step| match step {
        Step::Create { place, .. }
        | Step::CreateVolume { place, .. }
        | Step::ResizeVolume { place, .. }
        | Step::Stop { place, .. }
        | Step::ReleaseAddresses { place, .. }
        | Step::DetachVolumes { place, .. }
        | Step::Start { place, .. }
        | Step::Delete { place, .. } => Some(place.clone()),
        Step::DeleteVolume(volume) => Some(volume.place.clone()),
        Step::Forward { .. } => None,
        Step::StampHealthy { name, .. }
        | Step::PinAddress { name, .. }
        | Step::ClearHealthy { name, .. }
        | Step::KeepOutput { name, .. } => {
            let mut workloads = observation.workloads.iter();
            let workload = workloads.find(|workload| workload.name == *name);
            workload.map(|workload| workload.place.clone())
        }
    };
    let mut lanes: BTreeMap<Option<Place>, Vec<Step>> = BTreeMap::new();
    for step in steps {
        lanes.entry(place(step)).or_default().push(step.clone());
    }
    lanes.into_values().collect()
}

/// Takes the steps of each lane in turn. One that fails ends its lane, and no other; what ends the apply ends them all between
/// two steps, and does not wait for ever inside one.
///
/// # Errors
/// If another process has continued with the app, or Incus can't say whether one has.
pub(super) async fn perform(
    rollout: &Rollout<'_>,
    inputs: &CreateInputs,
    lanes: Vec<Vec<Step>>,
    deadline: &Deadline,
    memory: &mut Memory,
) -> Result<Performed, Error> {
    let template = &Template {
        fence: rollout.fence(),
        spec: rollout.spec,
        fingerprint: &inputs.fingerprint,
        member_fingerprints: &inputs.member_fingerprints,
        render: &inputs.render,
    };
    let take = |lane: Vec<Step>| async move {
        let mut taken = Vec::with_capacity(lane.len());
        for step in lane {
            let began = Instant::now();
            let Some(done) = deadline.run_step(execute(template, &step)).await else {
                return (taken, Performed::InPart);
            };
            let (of, secrets) = (
                (rollout.spec.name.as_str(), rollout.revision),
                &rollout.secrets,
            );
            journal::log_step(of, &step.to_string(), began.elapsed(), &done, secrets);
            let failed = done.is_err();
            taken.push((step, done));
            if failed {
                break;
            }
        }
        (taken, Performed::Wholly)
    };
    let is_delete = |step: &Step| matches!(step, Step::Delete { .. });
    let at_a_time = match lanes.iter().flatten().all(is_delete) {
        true => DELETES,
        false => LANES,
    };
    let taken: Vec<_> = stream::iter(lanes.into_iter().map(take))
        .buffer_unordered(at_a_time)
        .collect()
        .await;
    let mut performed = Performed::Wholly;
    let mut not_ours = None;
    for (taken, of_lane) in taken {
        if of_lane == Performed::InPart {
            performed = Performed::InPart;
        }
        for (step, done) in taken {
            match done {
                Ok(output) => {
                    if let Step::Create { name, .. } = &step {
                        memory.ran.insert(name.clone());
                    }
                    memory.results.done(&step, output);
                }
                // The request was not sent, so it says nothing about the workload.
                Err(
                    error @ (Error::Overtaken { .. }
                    | Error::RecordTaken { .. }
                    | Error::Unchecked { .. }),
                ) => not_ours = Some(error),
                // The agent waits for a member that shuts down or boots, and blames no workload.
                Err(error) if error.is_unavailable() && rollout.cluster.acting.is_some() => {
                    not_ours = Some(error)
                }
                Err(error) => {
                    memory.disturbed_by(&step, error)?;
                    performed = Performed::InPart;
                }
            }
        }
    }
    if let Some(error) = not_ours {
        return Err(error);
    }
    match performed {
        Performed::Wholly => memory.results.undisturbed(),
        Performed::InPart => memory.results.disturbed(),
    }
    Ok(performed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_of_one_place_stay_in_order_and_wait_for_no_other_place() {
        let create = |place: &str| Step::Create {
            place: place.parse().expect("a place"),
            generation: 1,
            name: format!("web-{place}-g1"),
            member: None,
            volumes: Vec::new(),
            nic: None,
        };
        let counts = |steps: &[Step]| {
            let lanes = lanes(steps, &Observation::default());
            lanes.iter().map(Vec::len).collect::<Vec<usize>>()
        };
        assert_eq!(counts(&[create("0"), create("1"), create("0")]), [2, 1]);
        assert_eq!(counts(&[create("@a"), create("@b"), create("@a")]), [2, 1]);
    }
}
