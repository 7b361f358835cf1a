//! Protection: workloads that Incus must not delete (docs/decisions/ownership.md), and those that it deletes too early.
//!
//! Before: `preflight::check`. What an app makes is never protected (`app/render.rs`), so this was said of the one instance, by
//! hand or before it was adopted. Not here: a destroy, which `entry::check_protected` refuses.

use crate::app::observation::{Observation, Workload};
use crate::app::render::PROTECTION;
use crate::app::spec::{AppSpec, Strategy};
use crate::value::issue::Issue;

/// Whatever is not as declared is deleted in the end. Found only then, it would be down already.
pub(super) fn check(spec: &AppSpec, observation: &Observation, issues: &mut Vec<Issue>) {
    let declared = spec.hash();
    let goes = |one: &&Workload| {
        let stays = one.spec == declared && observation.has_place(&one.place, spec.replicas);
        !stays && observation.protected.contains(&one.name)
    };
    ephemeral(spec, observation, &declared, issues);
    for workload in observation.workloads.iter().filter(goes) {
        issues.push(Issue::new(
            Vec::new(),
            format!("Instance {} is protected against deletion", workload.whereabouts()),
            format!(
                "This change would delete it, with its root disk. Nothing was changed. To delete it, remove the protection and \
                 apply again: `incus config set {} {PROTECTION}=false`.",
                workload.name
            ),
        ));
    }
}

/// Where only one may run, the old workload stops before the new one has proven itself, and has to be there still.
fn ephemeral(spec: &AppSpec, observation: &Observation, declared: &str, issues: &mut Vec<Issue>) {
    let is_way_back = |one: &&Workload| {
        spec.r#type.strategy() == Strategy::StopReplace
            && one.spec != declared
            && observation.ephemeral.contains(&one.name)
    };
    for workload in observation.workloads.iter().filter(is_way_back) {
        issues.push(Issue::new(
            Vec::new(),
            format!("Instance {} is ephemeral", workload.whereabouts()),
            format!(
                "This change stops it, and Incus then deletes it with its root disk, so it could not start again if the change \
                 fails. Nothing was changed. Run `incus config edit {}`, set `ephemeral: false`, and apply again.",
                workload.name
            ),
        ));
    }
}
