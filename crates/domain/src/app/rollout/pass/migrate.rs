//! Moves an instance itself to another member, instead of replacing it: a running virtual machine, or the workload of a
//! fenced member.

use super::Pass;
use crate::app::observation::{Status, Workload};
use crate::app::rollout::Decision;
use crate::app::rollout::relocation::Relocation;
use crate::app::rollout::slot::Slot;
use crate::app::rollout::step::Step;
use crate::app::spec::place::Place;
use crate::recovery;

impl<'a> Pass<'a> {
    /// Moves a running virtual machine, unless it needs a new generation anyway.
    pub(super) fn migrate_live(
        &self,
        workload: &Workload,
        relocation: &Relocation,
    ) -> Option<Decision> {
        let can_migrate = self.spec.live_migration
            && workload.status == Status::Running
            && workload.spec == self.spec_hash;
        can_migrate.then(|| self.migrate(workload, &relocation.to, &relocation.reason))
    }

    /// Takes a workload off its member, if the member is fenced and all disks of the workload are on a shared pool.
    pub(super) fn recover(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Unreachable(workload) = slot else {
            return None;
        };
        let evidence = self
            .policy
            .evidence(workload)
            .filter(|_| workload.status == Status::Lost)?;
        let to = recovery::destination(self, workload).ok()?;
        Some(self.migrate(workload, &to, evidence))
    }

    fn migrate(&self, workload: &Workload, to: &str, reason: &str) -> Decision {
        self.with_steps(vec![Step::Migrate {
            place: workload.place.clone(),
            name: workload.name.clone(),
            to: to.to_owned(),
            is_live: workload.status == Status::Running,
            reason: reason.to_owned(),
        }])
    }
}
