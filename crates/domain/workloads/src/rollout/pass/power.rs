//! The rollout rules for an app that a user has stopped, or has asked to restart.

use domain_spec::app::place::Place;

use super::Pass;
use crate::power::is_up;
use crate::rollout::Decision;
use crate::rollout::slot::{Slot, is_running};
use crate::rollout::step::Step;

impl<'a> Pass<'a> {
    /// Stops all running workloads, and starts none. If a move needs a new workload, it is created but not started.
    pub(super) fn keep_stopped(&self) -> Decision {
        let stops = Vec::from_iter(self.to_stop().flat_map(|one| self.stop(one).steps));
        if !stops.is_empty() {
            return self.with_steps(stops);
        }
        self.first_slot(Self::recover)
            .or_else(|| self.first_slot(Self::settle_root_disk))
            .or_else(|| self.first_slot(Self::delete_unwanted))
            .or_else(|| self.migrate_stopped())
            .or_else(|| self.first_slot(Self::record_failed_create))
            .or_else(|| self.end_failed_revision())
            .or_else(|| self.create_all_missing())
            .or_else(|| self.wait())
            .unwrap_or_else(|| {
                let mut decision = self.converged();
                decision
                    .rollout_record
                    .adopt_stops(self.observation, self.now);
                decision
            })
    }

    /// Begins a requested restart by stopping an exclusive workload. The next pass starts it and checks its health. A
    /// stateless workload counts as outdated instead, and is replaced.
    pub(super) fn restart_in_place(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        if *slot != Slot::Converged
            || self.rollout_record.restart_requests.is_empty()
            || self.only_repairs()
        {
            return None;
        }
        let workload = self.observation.workloads.iter().find(|one| {
            one.place == *place && is_up(one) && self.rollout_record.must_restart(one)
        })?;
        Some(self.stop(workload))
    }

    /// Returns the workload that `decision` stops for a restart, if another replica can take over the app's address first.
    pub(super) fn restarting_replica(&self, decision: &Decision) -> Option<&'a str> {
        let ([Step::Stop { name, .. }], Some(_)) = (&decision.steps[..], self.spec.address())
        else {
            return None;
        };
        let running = || {
            self.observation
                .workloads
                .iter()
                .filter(|one| is_running(one))
        };
        let workload =
            running().find(|one| one.name == *name && self.rollout_record.must_restart(one))?;
        running()
            .any(|other| other.place != workload.place)
            .then_some(&workload.name)
    }
}
