//! Refuses a spec if one of the app's volumes already exists in a different pool than the spec selects, or exists on
//! several members.

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Observation, ObservedVolume};
use domain_spec::app::AppSpec;
use domain_spec::value::issue::{Issue, Step};

use crate::preflight::data_location::{find_outside_pool, wrong_pool_message};

/// Reports existing volumes that are on several members, or that are not in the pool that `spec` selects.
pub(super) fn check(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    issues: &mut Vec<Issue>,
) {
    for (name, volume) in &spec.volumes {
        let Some(pool) = facts.pool_of(volume) else {
            continue;
        };
        issues.extend(check_duplicates(name, pool, observation));
        let Some(seen) = find_outside_pool(pool, name, &observation.volumes) else {
            continue;
        };
        let attribute = match volume.pool {
            Some(_) => "pool",
            None => "class",
        };
        issues.push(Issue::new(
            vec![
                Step::Attribute("volumes"),
                Step::Key(name.clone()),
                Step::Attribute(attribute),
            ],
            "This change would leave a volume's data behind",
            wrong_pool_message(seen, pool),
        ));
    }
}

/// Reports a volume name that exists on several members. A copied volume has the same config keys as the original, so
/// the provider can't tell which volume holds the app's data.
fn check_duplicates(name: &str, pool: &str, observation: &Observation) -> Option<Issue> {
    let is_it = |seen: &&ObservedVolume| seen.volume == name && seen.pool == pool;
    let there = || observation.volumes.iter().filter(is_it);
    let is_twice = |one: &&ObservedVolume| {
        there().any(|other| other.place == one.place && other.member != one.member)
    };
    let first = there().find(is_twice)?;
    let of_place = there().filter(|other| other.place == first.place);
    let told: Vec<String> = of_place.map(describe_location).collect();
    Some(Issue::new(
        vec![Step::Attribute("volumes"), Step::Key(name.to_owned())],
        "A volume exists on several members",
        format!(
            "The volume {} of {} is {}. The provider can't tell which one holds the data. Rename the unwanted copy, \
             so that the provider ignores it: `incus storage volume rename {pool} {} NEW-NAME`.",
            first.name,
            first.place,
            told.join(", and "),
            first.name,
        ),
    ))
}

fn describe_location(seen: &ObservedVolume) -> String {
    match &seen.member {
        Some(member) => format!("in pool {} on member {member}", seen.pool),
        None => format!("in pool {}", seen.pool),
    }
}
