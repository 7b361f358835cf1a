//! Checks that the instance names that a rollout will create are valid and not in use.
//! The rollout checks again before each create, because another client can take a name meanwhile.

use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::app::workload::APP_AND_MACHINE_LENGTH;
use domain_spec::value::issue::{Issue, attribute};
use domain_spec::value::name;

use crate::rollout::resize::can_keep_workload;

pub(super) fn check(
    spec: &AppSpec,
    observation: &Observation,
    rollout_record: &RolloutRecord,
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
        let name = spec.workload_name(
            &place,
            seen.max(next_recorded_generation(rollout_record, &place)),
        );
        if let Some(owner) = observation.foreign.get(&name) {
            issues.push(taken(&name, owner.as_deref()));
        }
    }
}

fn next_recorded_generation(rollout_record: &RolloutRecord, place: &Place) -> u64 {
    rollout_record
        .slots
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
