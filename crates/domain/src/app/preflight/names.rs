//! Checks that the instance names that a rollout will create are valid and not in use.
//! The rollout checks again before each create, because another client can take a name meanwhile.

use std::collections::BTreeSet;

use super::{Device, Facts};
use crate::app::observation::Observation;
use crate::app::rollout::resize::can_keep_workload;
use crate::app::spec::AppSpec;
use crate::app::spec::place::Place;
use crate::app::spec::workload::APP_AND_MACHINE_LENGTH;
use crate::store::rollout_record::RolloutRecord;
use crate::value::issue::{Issue, attribute};
use crate::value::name;

pub(super) fn check(
    spec: &AppSpec,
    observation: &Observation,
    work: &RolloutRecord,
    issues: &mut Vec<Issue>,
) {
    let declared = spec.hash();
    for place in observation.places(spec.replicas) {
        let here = || {
            observation
                .workloads
                .iter()
                .filter(|one| one.place == place)
        };
        if here().any(|one| can_keep_workload(spec, &declared, observation, one)) {
            continue;
        }
        if let Place::Machine(machine) = &place
            && name::check_name(machine).is_err()
        {
            issues.push(invalid_member_name(machine));
            continue;
        }
        if let Place::Machine(machine) = &place
            && spec.name.len() + machine.len() > APP_AND_MACHINE_LENGTH
        {
            issues.push(too_long(&spec.name, machine));
        }
        let seen = here().map(|one| one.generation + 1).max().unwrap_or(0);
        let name = spec.workload_name(&place, seen.max(next_recorded_generation(work, &place)));
        if let Some(owner) = observation.foreign.get(&name) {
            issues.push(taken(&name, owner.as_deref()));
        }
    }
}

/// Returns the names of other projects' instances that share a managed network with the app.
/// The app's workloads can't use these names, because all projects on a network share one DNS zone.
pub(super) fn names_in_other_projects(spec: &AppSpec, facts: &Facts) -> BTreeSet<String> {
    let of_profiles = facts.devices_of_profiles(spec);
    let devices = spec.workload.devices.values().chain(of_profiles.values());
    let is_managed = |name: &&String| {
        let r#type = facts.networks.get(*name).map(String::as_str);
        matches!(r#type, Some("bridge" | "ovn"))
    };
    let networks: BTreeSet<&String> = devices.filter_map(network).filter(is_managed).collect();
    let start = format!("{}-", spec.name);
    let others = facts.instances.iter().filter(|one| {
        let mut nics = one.devices.values().filter_map(network);
        one.project != facts.project
            && one.name.starts_with(&start)
            && nics.any(|network| networks.contains(network))
    });
    others.map(|one| one.name.clone()).collect()
}

/// Returns the network of a NIC.
fn network(device: &Device) -> Option<&String> {
    let is_card = device.get("type").is_some_and(|r#type| r#type == "nic");
    device
        .get("network")
        .or(device.get("parent"))
        .filter(|_| is_card)
}

fn next_recorded_generation(work: &RolloutRecord, place: &Place) -> u64 {
    work.slots
        .get(place)
        .map_or(0, |slot| slot.generation.saturating_add(1))
}

/// Reports that the instance name, which joins the app name, the machine name and a generation, could get too long.
fn too_long(app: &str, machine: &str) -> Issue {
    Issue::new(
        attribute("name"),
        format!("The names of the app and of machine {machine} are too long together"),
        format!(
            "Together, the app name and the machine name have {} characters. Expected at most {APP_AND_MACHINE_LENGTH}, \
             because an instance name contains both names and a generation number. Choose a shorter name for the app.",
            app.len() + machine.len()
        ),
    )
}

/// Reports a member name with characters that Incus forbids in instance names.
fn invalid_member_name(machine: &str) -> Issue {
    Issue::new(
        attribute("replicas"),
        format!("The app cannot run on cluster member {machine:?}, because of the member's name"),
        format!(
            "Instances of per-node apps are named after their member, so the member's name may only have lower-case \
             letters, digits and hyphens. {}",
            name::rename_member_hint(machine)
        ),
    )
}

fn taken(name: &str, owner: Option<&str>) -> Issue {
    let owner = match owner {
        Some(app) => {
            format!(
                "It carries the keys of app {app:?} in its config, so it is that app's workload or a copy of it"
            )
        }
        None => "It was not made by this provider".to_owned(),
    };
    Issue::new(
        attribute("name"),
        format!("The instance name {name} is taken"),
        format!(
            "{owner}. The existing instance was not changed. Rename it, or choose another name for the app."
        ),
    )
}
