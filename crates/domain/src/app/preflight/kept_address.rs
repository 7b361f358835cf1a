//! The address that an exclusive app keeps: a copy of its workload has it, too, and then Incus starts neither.

use super::{Facts, Neighbour};
use crate::app::observation::{Link, Observation};
use crate::app::rollout::has_every_workload;
use crate::app::spec::{AppSpec, Strategy};
use crate::value::issue::Issue;

/// Refuses a rollout that would stop a workload whose address another instance of its member has.
pub(super) fn check(spec: &AppSpec, facts: &Facts, observation: &Observation) -> Option<Issue> {
    if spec.r#type.strategy() != Strategy::StopReplace || has_every_workload(spec, observation) {
        return None;
    }
    let is_other = |one: &&Neighbour| {
        one.project != facts.project || observation.workload(&one.name).is_none()
    };
    observation.workloads.iter().find_map(|workload| {
        let own = &observation.cards.get(&workload.name)?.links;
        let mut neighbours = facts.instances.iter().filter(is_other).filter(|one| one.member == workload.member);
        neighbours.find_map(|other| {
            let mut links = other.devices.iter().filter_map(|(name, device)| Link::of(name, device));
            let link = links.find(|link| own.iter().any(|own| own.collides(link)))?;
            let Neighbour { name, project, .. } = other;
            Some(Issue::new(
                [],
                format!("The instance {name} has the address of {}", workload.name),
                format!(
                    "An exclusive app keeps its address and its MAC address, and a copy of its workload has them, too. Incus starts \
                     neither instance then. Nothing was stopped. Delete {name}, or remove its card: `incus config device remove {name} {} \
                     --project {project}`.",
                    link.device
                ),
            ))
        })
    })
}
