//! Checks the address that an exclusive app keeps across generations. A copy of its workload has the same address, and
//! Incus then starts neither instance.

use domain_fleet::facts::{ClusterInstance, Facts};
use domain_fleet::observation::{Link, Observation};
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::value::issue::Issue;

use crate::rollout::has_every_workload;

/// Refuses to replace an exclusive workload that shares its IP or MAC address with another instance on its member.
pub(super) fn check(spec: &AppSpec, facts: &Facts, observation: &Observation) -> Option<Issue> {
    if spec.strategy() != Strategy::StopReplace || has_every_workload(spec, observation) {
        return None;
    }
    let is_other = |one: &&ClusterInstance| {
        one.project != facts.project || observation.workload(&one.name).is_none()
    };
    observation.workloads.iter().find_map(|workload| {
        let own = &observation.nics.get(&workload.name)?.links;
        let mut neighbours = facts.instances.iter().filter(is_other).filter(|one| one.member == workload.member);
        neighbours.find_map(|other| {
            let mut links = other.devices.iter().filter_map(|(name, device)| Link::of(name, device));
            let link = links.find(|link| own.iter().any(|own| own.collides(link)))?;
            let ClusterInstance { name, project, .. } = other;
            Some(Issue::new(
                [],
                format!("The instance {name} has the same address as the workload {}", workload.name),
                format!(
                    "An exclusive app keeps its IP and MAC addresses, so a copy of its workload has the same addresses. Incus then starts \
                     neither instance. Nothing was stopped. Delete {name}, or remove its NIC: `incus config device remove {name} {} \
                     --project {project}`.",
                    link.device
                ),
            ))
        })
    })
}
