//! Checks that the profiles, pools and cluster groups that an app refers to exist.
//! Free space in a pool is not checked: only Incus can tell that, when it creates a volume.

use domain_fleet::facts::Facts;
use domain_spec::app::device::{device_path, workload_path};
use domain_spec::app::{AppSpec, Volume, VolumeClass};
use domain_spec::value::issue::{Issue, Step};

use super::dry_run::PREFIX;
use crate::render::root::is_root;

/// The storage drivers whose volumes every member can access.
pub const SHARED_DRIVERS: [&str; 4] = ["ceph", "lvmcluster", "linstor", "truenas"];

pub(super) fn check(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    profiles(spec, facts, issues);
    root_disk(spec, facts, issues);
    disks(spec, facts, issues);
    volumes(spec, facts, issues);
    group(spec, facts, issues);
}

fn profiles(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    for (index, profile) in domain_spec::app::device::used_profiles(spec)
        .iter()
        .enumerate()
    {
        if facts.profiles.contains_key(profile) {
            continue;
        }
        let mut path = workload_path("profiles");
        match spec.workload.profiles {
            Some(_) => path.push(Step::Index(index)),
            // `workload.profiles` is unset, so the diagnostic has no attribute to point at.
            None => path.clear(),
        }
        let there = facts.profiles.keys().map(String::as_str);
        let there: Vec<&str> = there.filter(|name| !name.starts_with(PREFIX)).collect();
        issues.push(Issue::new(
            path,
            format!("The profile {profile:?} does not exist"),
            format!(
                "The project {:?} has these profiles: {}. Use one of them, or create the profile.",
                facts.project,
                list(&there)
            ),
        ));
    }
}

fn root_disk(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    let of_profiles = facts.devices_of_profiles(spec);
    let mut devices = spec.workload.devices.values().chain(of_profiles.values());
    // If all volumes are replicated, the root disk uses their pool. The function `volumes` checks that pool.
    let is_replicated = |volume: &Volume| volume.class == VolumeClass::Replicated;
    let volumes = &spec.volumes;
    let is_theirs = !volumes.is_empty() && volumes.values().all(is_replicated);
    if !is_theirs && !devices.any(is_root) {
        pool(
            &facts.storage_pool,
            Vec::new(),
            "the root disk (`storage_pool` of the provider)",
            facts,
            issues,
        );
    }
}

fn disks(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    for (name, device) in &spec.workload.devices {
        if let Some(named) = device.get("pool") {
            pool(
                named,
                device_path(name, "pool"),
                &format!("the device {name:?}"),
                facts,
                issues,
            );
        }
    }
}

fn volumes(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    for (name, volume) in &spec.volumes {
        let at = |attribute| {
            vec![
                Step::Attribute("volumes"),
                Step::Key(name.clone()),
                Step::Attribute(attribute),
            ]
        };
        let what = format!("the volume {name:?}");
        let Some(named) = facts.pool_of(volume) else {
            issues.push(Issue::new(
                at("class"),
                "There is no pool for replicated volumes",
                format!("The class of {what} is \"replicated\". Expected a `pool` here, or `shared_pool` in the provider block."),
            ));
            continue;
        };
        let path = match volume.pool {
            Some(_) => at("pool"),
            None => at("class"),
        };
        let found = pool(named, path.clone(), &what, facts, issues);
        let driver = found.map(|found| found.driver.as_str()).unwrap_or_default();
        if volume.class == VolumeClass::Replicated
            && found.is_some()
            && !SHARED_DRIVERS.contains(&driver)
        {
            issues.push(Issue::new(
                path,
                "The pool of a replicated volume is not shared",
                format!("The storage pool {named} has the driver {driver}, whose volumes stay on one member. Expected ceph, lvmcluster, linstor or truenas."),
            ));
        }
    }
}

/// Returns the pool if it exists and is ready. Otherwise adds an issue.
fn pool<'a>(
    name: &str,
    path: Vec<Step>,
    what: &str,
    facts: &'a Facts,
    issues: &mut Vec<Issue>,
) -> Option<&'a domain_fleet::facts::Pool> {
    match facts.pools.get(name) {
        Some(pool) if pool.is_ready => Some(pool),
        Some(_) => {
            issues.push(Issue::new(
                path,
                format!("The storage pool {name:?} is not ready"),
                format!("The workload needs the pool for {what}. `incus storage show {name}` shows the pool's status. In a \
                    cluster, create the pool on every member first."),
            ));
            None
        }
        None => {
            let there: Vec<&str> = facts.pools.keys().map(String::as_str).collect();
            issues.push(Issue::new(
                path,
                format!("The storage pool {name:?} does not exist"),
                format!(
                    "The workload needs it for {what}. The cluster has these storage pools: {}.",
                    list(&there)
                ),
            ));
            None
        }
    }
}

fn group(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    let Some(group) = spec.group() else {
        return;
    };
    let seen = match &facts.groups {
        Some(groups) if groups.contains(group) => return,
        Some(groups) => {
            let there: Vec<&str> = groups.iter().map(String::as_str).collect();
            format!("The cluster has {}", list(&there))
        }
        None => "This server is not in a cluster, so it has no groups".to_owned(),
    };
    issues.push(Issue::new(
        vec![Step::Attribute("placement"), Step::Attribute("group")],
        format!("The cluster group {group:?} does not exist"),
        format!(
            "{seen}. Expected one of the cluster's groups, which `incus cluster group list` shows."
        ),
    ));
}

fn list(there: &[&str]) -> String {
    match there {
        [] => "none".to_owned(),
        there => there.join(", "),
    }
}
