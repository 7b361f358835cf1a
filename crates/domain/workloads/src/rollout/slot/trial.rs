//! Decides from the health checks whether a running candidate (a new workload) has passed its trial, has failed it, or
//! needs more time.

use domain_fleet::observation::{Probe, Workload};

use super::Trial;
use crate::rollout::Inputs;

impl Inputs<'_> {
    pub(super) fn trial_of(&self, candidate: &Workload) -> Trial {
        let probe = self.probe(candidate);
        if let Some(Probe::Unfit(why)) = probe {
            return Trial::Failed(why.clone());
        }
        let is_sustained = self.has_trial_time(candidate) && !self.has_stale_stamp(candidate);
        if is_sustained && probe == Some(&Probe::Healthy) {
            return Trial::Passed;
        }
        let health = &self.spec.health;
        let healthy_by = self.trial_start(candidate).plus(health.healthy_deadline);
        if self.now < healthy_by {
            return Trial::Running { healthy_by };
        }
        let seen = match probe {
            Some(Probe::Unhealthy(why) | Probe::Unfit(why)) => {
                format!("; the last check said: {why}")
            }
            Some(Probe::Healthy) => "; it is healthy at the moment".to_owned(),
            // Incus also says so while the monitor of a virtual machine answers slowly.
            None if candidate.status == domain_fleet::observation::Status::Failed => {
                "; Incus lists it with the status Error".to_owned()
            }
            None => String::new(),
        };
        Trial::Failed(format!(
            "it was not healthy for {} without a break within {}{seen}",
            domain_spec::value::duration::format(self.trial_time(candidate)),
            domain_spec::value::duration::format(health.healthy_deadline),
        ))
    }
}
