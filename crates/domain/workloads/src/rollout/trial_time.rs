//! Decides how long a workload must stay healthy to pass its trial. The time depends on what has changed, and on how
//! much the health check shows. Applies and agents derive the same time from Incus and the rollout record.

use core::time::Duration;

use domain_fleet::observation::Workload;
use domain_spec::app::{AppType, Check, Kind};

use super::Inputs;

/// A trial of this length takes two health checks.
const TWO_CHECKS: Duration = Duration::from_secs(1);

/// The time in which a program that has no health check may exit because of a wrong setting.
const TIME_TO_EXIT: Duration = Duration::from_secs(5);

/// How a workload differs from the one that has served at its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// The workload has another image, or replaces an agent.
    Image,
    /// The workload has other settings, or is the first one at its place.
    Settings,
    /// The workload or its predecessor has served with the same spec.
    Nothing,
}

impl<'a> Inputs<'a> {
    /// Returns how long `workload` must stay healthy without a break.
    pub(super) fn trial_time(&self, workload: &Workload) -> Duration {
        let predecessors = self.predecessors(workload);
        let change = self.change(workload, predecessors.clone());
        self.time_for(change, predecessors.count() > 0)
    }

    /// Returns how long a workload must stay healthy after it has reloaded its files.
    pub(super) fn reload_trial_time(&self) -> Duration {
        self.time_for(Change::Settings, false)
    }

    /// Whether the health stamp of `workload` is at least as old as its trial is long.
    pub(super) fn has_trial_time(&self, workload: &Workload) -> bool {
        let healthy_for = workload.healthy_since.map(|since| self.now.since(since));
        healthy_for.is_some_and(|time| {
            time >= self.spec.health.min_healthy_time || time >= self.trial_time(workload)
        })
    }

    fn time_for(&self, change: Change, has_predecessor: bool) -> Duration {
        let health = &self.spec.health;
        let has_check = health.check != Check::Running {};
        let is_vm = self.spec.workload.kind == Kind::Vm;
        // Without a check, only the wait gives a slow program the time to listen before it gets the old workload's
        // traffic.
        let takes_traffic =
            has_predecessor && !self.is_exclusive() && (self.spec.service.is_some() || is_vm);
        let time = match change {
            Change::Image => health.min_healthy_time,
            _ if takes_traffic && !has_check => health.min_healthy_time,
            Change::Nothing if has_check => Duration::ZERO,
            Change::Nothing => TWO_CHECKS,
            Change::Settings if health.has_declared_time() => health.min_healthy_time,
            Change::Settings if has_check => TWO_CHECKS,
            // Incus lists a virtual machine as running long before its guest has booted.
            Change::Settings if is_vm => health.min_healthy_time,
            Change::Settings => TIME_TO_EXIT,
        };
        time.min(health.min_healthy_time)
    }

    fn change(
        &self,
        workload: &Workload,
        mut predecessors: impl Iterator<Item = &'a Workload> + Clone,
    ) -> Change {
        // The fingerprint also shows a tag that has moved. An unknown image counts as another one.
        let image = |one: &Workload| self.observation.base_images.get(&one.name);
        let has_same_image = |one| image(one).is_some() && image(one) == image(workload);
        let is_same = if predecessors.clone().next().is_none() {
            self.rollout_record.serves(workload) && !self.is_edited(workload)
        } else if self.spec.r#type == AppType::Agent || !predecessors.clone().all(has_same_image) {
            return Change::Image;
        } else {
            predecessors.all(|one| one.spec == workload.spec && one.healthy_since.is_some())
        };
        if is_same {
            Change::Nothing
        } else {
            Change::Settings
        }
    }

    /// Returns the older generations at the place of `workload`. After its promotion, those on members that don't
    /// answer no longer count.
    fn predecessors(
        &self,
        workload: &Workload,
    ) -> impl Iterator<Item = &'a Workload> + Clone + use<'a> {
        let workloads = &self.observation.workloads;
        let position = |generation| {
            workloads
                .partition_point(|one| (&one.place, one.generation) < (&workload.place, generation))
        };
        let is_promoted = self.rollout_record.serves(workload);
        workloads[position(0)..position(workload.generation)]
            .iter()
            .filter(move |one| !is_promoted || one.status.is_reachable())
    }
}
