//! Creates all missing workloads in one pass. This is safe, because no serving workload is stopped or replaced.

use std::borrow::Cow;

use domain_fleet::observation::Observation;
use domain_spec::app::place::Place;

use super::Pass;
use crate::preflight::is_exclusive;
use crate::rollout::forecast::new_workload;
use crate::rollout::step::Step;
use crate::rollout::{Decision, Inputs, Next};

impl<'a> Pass<'a> {
    /// Returns one decision for all missing workloads. Each is placed as if the earlier ones were already running.
    pub(super) fn create_all_missing(&self) -> Option<Decision> {
        let mut seen = Cow::Borrowed(self.observation);
        let (mut decisions, mut blocked) = (Vec::new(), None);
        for (place, slot) in self.slots {
            let pass = Pass {
                inputs: Inputs {
                    observation: &seen,
                    ..self.inputs.clone()
                },
                slots: self.slots,
            };
            let Some(act) = pass.create_missing(place, slot) else {
                continue;
            };
            if act.next != Next::Again {
                blocked.get_or_insert(act);
                continue;
            }
            self.assume_created(seen.to_mut(), place, &act.steps);
            decisions.push((place, act));
        }
        self.merge(decisions).or(blocked)
    }

    /// Adds the workload that `steps` will create to `seen`, so that placement counts it when choosing the next member.
    /// If `steps` only create a volume, assumes a workload on that volume's member.
    fn assume_created(&self, observation: &mut Observation, place: &Place, steps: &[Step]) {
        let chosen = steps.iter().find_map(|step| match step {
            Step::Create {
                generation,
                name,
                member,
                ..
            } => Some((*generation, name.as_str(), member)),
            Step::CreateVolume { member, .. } => Some((0, "", member)),
            _ => None,
        });
        let Some((generation, name, member)) = chosen else {
            return;
        };
        if let Some(member) = member {
            *observation.load.entry(member.clone()).or_default() += 1;
            if is_exclusive(self.spec) {
                observation.occupied.insert(member.clone());
            }
        }
        let member = member.clone();
        let workload = new_workload(self.spec, place, generation, name, member);
        observation.workloads.push(workload);
    }
}
