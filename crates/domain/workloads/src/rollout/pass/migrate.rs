//! Migrates an existing instance to another member, instead of replacing it with a new one. This applies to virtual
//! machines, and to the workloads of a fenced member (one that is known to be off).

use domain_fleet::observation::{Status, Workload};
use domain_fleet::store::entry::relocation::{Relocation, migrates};
use domain_spec::app::place::Place;

use super::Pass;
use crate::rollout::placement::{self, NoMember};
use crate::rollout::slot::{Slot, is_down};
use crate::rollout::step::Step;
use crate::rollout::{Decision, Next, PROBE_INTERVAL};

impl<'a> Pass<'a> {
    /// Migrates a virtual machine with its root disk. Returns `None` if the workload needs a new generation anyway.
    pub(super) fn migrate_machine(
        &self,
        workload: &Workload,
        relocation: &Relocation,
    ) -> Option<Decision> {
        migrates(self.spec, workload).then(|| match workload.status {
            Status::Running if !self.spec.live_migration => self.stop(workload),
            Status::Running | Status::Stopped | Status::Evacuated => {
                self.migrate(workload, &relocation.to, &relocation.reason)
            }
            // A hung or frozen guest can't be live-migrated, so stop it first.
            Status::Failed | Status::Other => self.stop(workload),
            Status::Moving | Status::Unknown | Status::Lost => Decision {
                next: Next::Wait(PROBE_INTERVAL),
                ..self.no_steps()
            },
        })
    }

    /// Migrates a virtual machine of an app that a user has stopped.
    pub(super) fn migrate_stopped(&self) -> Option<Decision> {
        let workloads = self.observation.workloads.iter();
        workloads
            .filter(|one| is_down(one))
            .find_map(|one| self.migrate_machine(one, self.relocation(one)?))
    }

    /// Fails the rollout if the member in `placement.member` became unavailable before a workload could move there.
    pub(super) fn fail_if_not_relocated(&self) -> Option<Decision> {
        let member = self.spec.member().filter(|_| !self.only_repairs())?;
        let has_stayed = |one: &Workload| {
            self.rollout_record.relocations.contains_key(&one.name)
                && one.member.as_deref() != Some(member)
                && !self.rollout_record.is_pending_delete(one)
        };
        (!self.is_open(member) && self.observation.workloads.iter().any(has_stayed)).then(|| {
            Decision {
                next: Next::NoMember(NoMember::Declared {
                    member: member.to_owned(),
                }),
                ..self.no_steps()
            }
        })
    }

    /// Moves a workload to another member, if its own member is fenced and all its disks are on a shared pool.
    pub(super) fn recover(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Unreachable(workload) = slot else {
            return None;
        };
        let evidence = self
            .policy
            .evidence(workload)
            .filter(|_| workload.status == Status::Lost)?;
        let to = placement::recovery_destination(self, workload).ok()?;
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
