//! Checks an app against the project's limits, which count both running and stopped instances. Disk limits are not
//! checked, because only Incus knows which volumes and images count towards them.

use std::collections::BTreeMap;

use domain_fleet::facts::{ClusterInstance, Facts};
use domain_fleet::observation::Observation;
use domain_spec::app::device::{used_profiles, workload_path};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Kind};
use domain_spec::value::issue::{Issue, attribute, element};
use domain_spec::value::size::parse_size;

use crate::render::root::is_root;
use crate::rollout::resize::can_keep_workload;

/// The instance limits whose sum a project can restrict.
const SUMMED_LIMITS: [&str; 3] = ["limits.cpu", "limits.memory", "limits.processes"];

pub(super) fn check(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    issues: &mut Vec<Issue>,
) {
    let (missing, beside) = needed(spec, observation);
    let config = config(spec, facts);
    if missing + beside > 0 {
        check_required_limits(spec, facts, &config, issues);
    }
    let here = facts.instances.iter();
    let here: Vec<&ClusterInstance> = here.filter(|one| one.project == facts.project).collect();
    let is_vm = spec.workload.kind == Kind::Vm;
    let of_kind = if is_vm {
        "limits.virtual-machines"
    } else {
        "limits.containers"
    };
    let alike = here.iter().filter(|one| one.is_vm == is_vm).count();
    let counts = [("limits.instances", here.len()), (of_kind, alike)];
    let counts = counts.map(|(limit, there)| (limit, there as u64, 1));
    let sums = SUMMED_LIMITS.map(|limit| {
        let taken = here.iter().filter_map(|one| amount(&one.limits, limit));
        let each = amount(&config, limit);
        (limit, taken.sum(), each.unwrap_or(0))
    });
    for (limit, there, each) in counts.into_iter().chain(sums) {
        let needed = each.saturating_mul(missing + beside);
        let most = facts
            .project_config
            .as_ref()
            .and_then(|all| amount(all, limit));
        let Some(most) = most.filter(|most| needed > 0 && there.saturating_add(needed) > *most)
        else {
            continue;
        };
        issues.push(Issue::new(
            attribute("replicas"),
            format!("The project {:?} has no room for the app", facts.project),
            format!(
                "Its `{limit}` is {}, {} are taken, and {} more are needed during the rollout{}. Raise the limit, \
                 delete other instances, or declare fewer replicas or smaller ones.",
                format_amount(limit, most),
                format_amount(limit, there),
                format_amount(limit, needed),
                if beside > 0 { ", since the new generation is created before the old one is deleted" } else { "" }
            ),
        ));
    }
}

/// Returns a workload's effective config: its profiles in order, then its own keys.
fn config(spec: &AppSpec, facts: &Facts) -> BTreeMap<String, String> {
    let mut config = BTreeMap::new();
    for profile in used_profiles(spec) {
        config.extend(
            facts
                .profile_config
                .get(&profile)
                .cloned()
                .unwrap_or_default(),
        );
    }
    config.extend(spec.workload.config.clone());
    config
}

/// Reports limits and disk sizes that the workload lacks. For example, a project with `limits.memory` requires
/// `limits.memory` on each instance.
fn check_required_limits(
    spec: &AppSpec,
    facts: &Facts,
    config: &BTreeMap<String, String>,
    issues: &mut Vec<Issue>,
) {
    let is_set = |map: &BTreeMap<String, String>, key: &str| {
        map.get(key).is_some_and(|value| !value.is_empty())
    };
    let limits = facts.project_config.as_ref();
    let is_limited = |limit: &str| limits.is_some_and(|limits| is_set(limits, limit));
    let mut demand = |path, limit: &str, what: &str| {
        issues.push(Issue::new(
            path,
            format!("The project {:?} demands {what}", facts.project),
            format!(
                "The project has a `{limit}`, so Incus requires {what}. Set that value in the declaration or in a profile. Nothing was changed."
            ),
        ));
    };
    for limit in SUMMED_LIMITS {
        if is_limited(limit) && !is_set(config, limit) {
            demand(workload_path("config"), limit, &format!("`{limit}`"));
        }
    }
    let limit_of = |pool: &str| {
        let of_pool = format!("limits.disk.pool.{pool}");
        let limits = ["limits.disk".to_owned(), of_pool].into_iter();
        limits.into_iter().find(|limit| is_limited(limit))
    };
    let of_profiles = facts.devices_of_profiles(spec);
    let mut devices = spec.workload.devices.values().chain(of_profiles.values());
    let root = devices.find(|device| is_root(device));
    let pool = root.and_then(|root| root.get("pool"));
    if let Some(limit) = limit_of(pool.unwrap_or(&facts.storage_pool))
        && !root.is_some_and(|root| is_set(root, "size"))
    {
        demand(
            workload_path("devices"),
            &limit,
            "a `size` of the root disk",
        );
    }
    for (name, volume) in &spec.volumes {
        let limit = facts.pool_of(volume).and_then(|pool| limit_of(pool));
        if let Some(limit) = limit.filter(|_| volume.size.is_none()) {
            demand(element("volumes", name), &limit, "a `size` of each volume");
        }
    }
}

/// Parses a limit as a count or as bytes. Returns `None` for percentages and CPU sets, which Incus refuses in a limited
/// project.
fn amount(limits: &BTreeMap<String, String>, limit: &str) -> Option<u64> {
    parse_size(limits.get(limit)?)
}

fn format_amount(limit: &str, amount: u64) -> String {
    match limit {
        "limits.memory" => format!("{} MiB", amount >> 20),
        _ => amount.to_string(),
    }
}

/// Returns how many workloads are missing, and how many candidates the rollout adds before it deletes an old workload.
fn needed(spec: &AppSpec, observation: &Observation) -> (u64, u64) {
    let live = || {
        observation
            .workloads
            .iter()
            .filter(|one| one.status.is_reachable())
    };
    let mut there: BTreeMap<&Place, u64> = BTreeMap::new();
    for workload in live() {
        *there.entry(&workload.place).or_default() += 1;
    }
    let places: Vec<Place> = observation.places(spec.replicas).collect();
    let is_empty = |place: &&Place| !there.contains_key(place);
    let missing = places.iter().filter(is_empty).count();
    let declared = spec.hash();
    let outdated = live()
        .filter(|one| !can_keep_workload(spec, &declared, observation, one))
        .count();
    let beside = match spec.rolls_in_parallel() {
        // A place with two workloads already has its candidate, which counts towards the project's current usage.
        _ if places.iter().any(|place| there.get(place) > Some(&1)) => 0,
        true => outdated,
        false => outdated.min(1),
    };
    (missing as u64, beside as u64)
}
