//! Preflight finds the problems that would stop a rollout half-way, before the apply publishes or stops anything.
//! It compares a valid spec with [`Facts`] about the cluster, and reports each issue at an attribute.

mod addresses;
pub mod changed_mounts;
pub mod data_location;
pub mod dry_run;
mod exclusive;
mod existing_volumes;
mod features;
pub mod image_volumes;
mod kept_address;
mod member;
pub mod mounts;
mod names;
pub mod process;
mod protected;
mod quota;
mod references;
pub mod returning;
pub mod root_disk;
mod volumes;

use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::noun::Noun;
use domain_spec::value::issue::Issue;

pub use exclusive::{is_exclusive, occupied_members};
pub use features::unsupported;
pub use member::check_data_stays;
pub use references::SHARED_DRIVERS;
pub use volumes::check_foreign_volumes;

/// Returns every problem that would stop the rollout of `spec`, each naming the attribute that is easiest to change.
///
/// # Assumptions
/// The caller has read `observation` and `facts` at the same time.
pub fn check(
    spec: &AppSpec,
    noun: Noun,
    facts: &Facts,
    observation: &Observation,
    rollout_record: &RolloutRecord,
) -> Vec<Issue> {
    let mut issues = check_references(spec, facts);
    if facts.project_config.is_none() {
        return issues;
    }
    issues.extend(unsupported(spec, noun, &facts.server));
    features::check_low_level(spec, facts, &mut issues);
    issues.extend(features::check_groups(spec, facts));
    issues.extend(facts.forbidden_targeting());
    issues.extend(spec.check_image_healthcheck());
    issues.extend(
        spec.workload
            .process
            .check_program(spec.image.config.as_ref()),
    );
    issues.extend(
        member::check_exists(spec, observation).or_else(|| check_data_stays(spec, observation)),
    );
    issues.extend(super::hardware::check(spec, observation));
    issues.extend(super::hardware::qemu::check(spec, observation));
    quota::check(spec, facts, observation, &mut issues);
    existing_volumes::check(spec, facts, observation, &mut issues);
    volumes::check_name_lengths(spec, facts, observation, &mut issues);
    names::check(spec, observation, rollout_record, &mut issues);
    protected::check(spec, observation, &mut issues);
    issues.extend(root_disk::check_cluster(spec, facts, observation));
    let before = issues.len();
    exclusive::check(spec, facts, observation, &mut issues);
    // Skip `kept_address` if `exclusive` found an issue, because both could report the same address conflict.
    if issues.len() == before {
        issues.extend(kept_address::check(spec, facts, observation));
    }
    issues
}

/// Reports the project, profiles, pools and groups that `spec` names and the cluster lacks.
pub fn check_references(spec: &AppSpec, facts: &Facts) -> Vec<Issue> {
    // If the project is missing, all other issues follow from that.
    if let Some(issue) = facts.missing_project() {
        return vec![issue];
    }
    let mut issues = Vec::new();
    references::check(spec, facts, &mut issues);
    issues
}

#[cfg(test)]
mod tests;
