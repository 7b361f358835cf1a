//! Checks the volumes of a stack: their pools, and the changes that existing volumes don't support.

use domain_fleet::facts::Facts;
use domain_spec::app::VolumeClass;
use domain_spec::stack::declared::at;
use domain_spec::stack::{PERMISSIONS, SharedVolume, StackSpec};
use domain_spec::value::issue::Issue;

use crate::preflight::SHARED_DRIVERS;
use crate::stack::observed::{ObservedStack, ObservedVolume};

/// Fills in the pool of each volume, and returns the spec with any issues about these pools.
pub fn with_pools(
    declared: &StackSpec,
    published: Option<&StackSpec>,
    facts: &Facts,
) -> (StackSpec, Vec<Issue>) {
    let (mut spec, mut issues) = (
        super::with_published_defaults(declared, published),
        Vec::new(),
    );
    for (name, volume) in &mut spec.volumes {
        let path = at(
            name,
            if volume.pool.is_some() {
                "pool"
            } else {
                "class"
            },
        );
        let default = match volume.class {
            VolumeClass::Local => Some(facts.storage_pool.clone()),
            VolumeClass::Replicated => facts.shared_pool.clone(),
        };
        volume.pool = volume.pool.take().or(default);
        let problem = pool_error(volume, facts);
        issues.extend(problem.map(|(summary, detail)| Issue::new(path, summary, detail)));
    }
    (spec, issues)
}

/// If the volume's storage pool can't be used, returns the summary and the detail for an [`Issue`].
fn pool_error(volume: &SharedVolume, facts: &Facts) -> Option<(String, String)> {
    let Some(name) = &volume.pool else {
        return Some((
            "There is no pool for replicated volumes".to_owned(),
            "Expected a `pool` here, or `shared_pool` in the provider block.".to_owned(),
        ));
    };
    let Some(pool) = facts.pools.get(name) else {
        let pools: Vec<&str> = facts.pools.keys().map(String::as_str).collect();
        return Some((
            format!("The storage pool {name:?} does not exist"),
            format!(
                "Set `pool` to one of the cluster's pools: {}.",
                pools.join(", ")
            ),
        ));
    };
    if !pool.is_ready {
        return Some((
            format!("The storage pool {name:?} is not ready"),
            format!(
                "Check the pool with `incus storage show {name}`. In a cluster, create the pool on every member first."
            ),
        ));
    }
    let is_shared = SHARED_DRIVERS.contains(&pool.driver.as_str());
    (volume.class == VolumeClass::Replicated && !is_shared).then(|| {
        (
            "The pool of a replicated volume is not shared".to_owned(),
            format!(
                "The storage pool {name} has the driver {}, whose volumes stay on one member. Expected one of {}.",
                pool.driver,
                SHARED_DRIVERS.join(", ")
            ),
        )
    })
}

/// Reports the declared changes that existing volumes or this Incus version don't support.
pub fn conflicts(
    declared: &StackSpec,
    published: Option<&StackSpec>,
    observed: &ObservedStack,
) -> Vec<Issue> {
    let mut issues = Vec::new();
    for (name, volume) in &declared.volumes {
        let before = published.and_then(|spec| spec.volumes.get(name));
        let in_use = published.and_then(|spec| observed.volume(spec, name));
        let named = || observed.volumes.iter().filter(|one| one.volume == *name);
        let in_pool = || named().find(|one| Some(&one.pool) == volume.pool.as_ref());
        let Some(seen) = in_use.or_else(in_pool).or_else(|| named().next()) else {
            let version = observed.version_without_sftp.as_ref();
            let version = version.filter(|_| volume.mode.is_some_and(|mode| mode.0 > PERMISSIONS));
            issues.extend(version.map(|version| {
                needs_sftp(
                    name,
                    "mode",
                    "set setuid, setgid or sticky on a volume",
                    version,
                )
            }));
            continue;
        };
        if before.is_some_and(|before| before.class != volume.class) {
            issues.push(Issue::new(
                at(name, "class"),
                "This change would leave a volume's data behind",
                "The volume's `class` has changed, but the provider doesn't move data. Declare a second volume and \
                 copy the data to it, or change `class` back.",
            ));
        } else if let Some(pool) = volume.pool.as_ref().filter(|pool| **pool != seen.pool) {
            issues.push(Issue::new(
                at(name, "pool"),
                "This change would leave a volume's data behind",
                format!(
                    "The volume {} is in the pool {}, and the provider can't move its data to the pool {pool}. \
                     Set `pool = {:?}`, or declare a second volume and copy the data to it.",
                    seen.name, seen.pool, seen.pool
                ),
            ));
        }
        issues.extend(check_not_shrinking(volume, seen));
        if let Some(version) = &observed.version_without_sftp {
            let (owner, mode) = seen.owner_and_mode_changes(volume);
            let changed = owner
                .map(|_| "owner")
                .into_iter()
                .chain(mode.map(|_| "mode"));
            issues.extend(changed.map(|what| {
                needs_sftp(
                    name,
                    what,
                    &format!("change the {what} of an existing volume"),
                    version,
                )
            }));
        }
    }
    issues
}

fn check_not_shrinking(volume: &SharedVolume, seen: &ObservedVolume) -> Option<Issue> {
    let (declared, present) = (volume.size?, seen.size?);
    (declared < present).then(|| {
        Issue::new(
            at(&seen.volume, "size"),
            "A volume can't shrink",
            format!(
                "The volume {} has {present} bytes, and `size` is {declared} bytes. Set `size` to at least the \
                 volume's current size.",
                seen.name
            ),
        )
    })
}

fn needs_sftp(volume: &str, attribute: &'static str, deed: &str, version: &str) -> Issue {
    Issue::new(
        at(volume, attribute),
        format!("Incus {version} can't {deed}"),
        format!(
            "Upgrade to an Incus with the API extension `custom_volume_sftp`, such as 7.0. Or leave `{attribute}` \
             out, and run `chown` or `chmod` on the volume inside a workload."
        ),
    )
}
