//! Refuses a rollout that would delete a protected workload or stop an ephemeral one. The provider
//! sets `security.protection.delete` only on a kept root disk, which doesn't count here.

use domain_fleet::observation::{Observation, Workload};
use domain_spec::app::keys::PROTECTION;
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::value::issue::Issue;

use crate::rollout::resize::can_keep_workload;

/// Reports the protected workloads that the rollout would delete. Without this check, the rollout would stop such a
/// workload and then fail to delete it.
pub(super) fn check(spec: &AppSpec, observation: &Observation, issues: &mut Vec<Issue>) {
    let declared = spec.hash();
    let goes = |one: &&Workload| {
        let stays = (spec.keeps_root_disk()
            || can_keep_workload(spec, &declared, observation, one))
            && observation.has_place(&one.place, spec.replicas);
        !stays && observation.protected.contains(&one.name)
    };
    ephemeral(spec, observation, &declared, issues);
    for workload in observation.workloads.iter().filter(goes) {
        issues.push(Issue::new(
            Vec::new(),
            format!("Instance {} is protected against deletion", workload.name_and_member()),
            format!(
                "This change would delete the instance and its root disk. Nothing was changed. To delete it, remove the protection and \
                 apply again: `incus config set {} {PROTECTION}=false`.",
                workload.name
            ),
        ));
    }
}

/// Reports ephemeral workloads of an exclusive app. Incus deletes them when they stop, which makes a rollback
/// impossible.
fn ephemeral(spec: &AppSpec, observation: &Observation, declared: &str, issues: &mut Vec<Issue>) {
    let is_way_back = |one: &&Workload| {
        spec.strategy() == Strategy::StopReplace
            && !can_keep_workload(spec, declared, observation, one)
            && observation.ephemeral.contains(&one.name)
    };
    for workload in observation.workloads.iter().filter(is_way_back) {
        issues.push(Issue::new(
            Vec::new(),
            format!("Instance {} is ephemeral", workload.name_and_member()),
            format!(
                "This change stops the instance, so Incus would delete it with its root disk. No rollback is then possible if the change \
                 fails. Nothing was changed. Run `incus config edit {}`, set `ephemeral: false`, and apply again.",
                workload.name
            ),
        ));
    }
}
