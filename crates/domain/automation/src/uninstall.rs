//! Decides what `homelabctl uninstall` deletes: the objects that `tofu destroy` leaves in Incus. An object counts as
//! ours only if both its name and its markers match, so a user's copy of one is kept.

use std::collections::BTreeMap;

use domain_fleet::store::{Fleet, Progress};
use domain_fleet::volume_copy::{ROLE, Role, StoredVolume};
use domain_protection::unused::is_unused;
use domain_spec::app::key;
use domain_spec::bridge_name;
use domain_workloads::preflight::dry_run;

const KEY_PREFIX: &str = "user.homelab-ops.";

type Config = BTreeMap<String, String>;

/// Our objects, in the order of their deletion.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    pub instances: Vec<String>,
    /// The members that may have our rules in Docker's firewall; `None` for a single server.
    pub firewalls: Vec<Option<String>>,
    /// Caches and temporary volumes.
    pub volumes: Vec<StoredVolume>,
    pub images: Vec<String>,
    pub bridges: Vec<String>,
    /// The project and the name of each profile.
    pub profiles: Vec<(String, String)>,
    pub project: Option<String>,
    /// The volumes that may hold the only copy of some data.
    pub data: Vec<StoredVolume>,
}

impl Leftovers {
    /// Adds the volume if it is ours, and none of the user's instances uses it.
    pub fn add_volume(&mut self, mut volume: StoredVolume) {
        volume.users.retain(|user| !self.instances.contains(user));
        let is_copy = volume.name.starts_with("homelab.")
            && volume.config.contains_key(ROLE)
            && volume.users.is_empty();
        if is_copy
            && [Role::Cache, Role::Scratch, Role::Backup]
                .iter()
                .any(|role| role.is_role_of(&volume))
        {
            self.volumes.push(volume);
        } else if is_copy || is_unused(&Fleet::default(), &volume) {
            self.data.push(volume);
        }
    }
}

/// Refuses to uninstall while anything is declared or running. `instances` are all instances except our helpers. They
/// may belong to another fleet, whose volumes look like ours.
pub fn check<'a>(
    fleet: &Fleet,
    instances: impl Iterator<Item = (&'a str, Option<&'a Config>)>,
) -> Result<(), String> {
    let apps = fleet
        .apps
        .iter()
        .filter(|(_, record)| record.progress() != Progress::Gone)
        .map(|(name, _)| format!("app {name}"));
    let stacks = fleet
        .stacks
        .keys()
        .filter(|name| fleet.stack(name).is_some())
        .map(|name| format!("stack {name}"));
    let jobs = fleet.live_jobs().map(|(name, _)| format!("job {name}"));
    let networks = fleet
        .networks
        .keys()
        .map(|name| format!("private network {name}"));
    let declared = Vec::from_iter(apps.chain(jobs).chain(stacks).chain(networks));
    if !declared.is_empty() {
        return Err(format!(
            "the fleet still has {}. Destroy them first, as the reference page \"Uninstall\" shows",
            declared.join(", ")
        ));
    }
    let workloads =
        instances.filter(|(_, config)| config.is_none_or(|config| config.contains_key(key::APP)));
    match Vec::from_iter(workloads.map(|(name, _)| name)).as_slice() {
        [] => Ok(()),
        names => Err(format!(
            "these instances may be workloads of another fleet: {}. Check --fleet-project, and that all members are online",
            names.join(", ")
        )),
    }
}

/// Whether any of these instances, given by their configs, needs our rules in Docker's firewall. All fleets of a
/// cluster share the rules.
pub fn needs_firewall<'a>(mut staying: impl Iterator<Item = Option<&'a Config>>) -> bool {
    staying.any(|config| {
        config.is_none_or(|config| config.keys().any(|key| key.starts_with(KEY_PREFIX)))
    })
}

/// Whether a profile is ours. Records count only in our fleet project, because the project of our workloads may hold
/// the records of another fleet.
pub fn is_our_profile(name: &str, config: &Config, is_fleet_project: bool) -> bool {
    name.starts_with(dry_run::PREFIX)
        || is_fleet_project
            && name != "default"
            && config.keys().any(|key| key.starts_with(KEY_PREFIX))
}

/// Whether homelab created this bridge for an app in `project`.
pub fn is_our_bridge(project: &str, name: &str, description: &str) -> bool {
    description
        .strip_prefix("homelab app ")
        .is_some_and(|owner| {
            owner.split('/').next() == Some(project) && bridge_name::of(owner) == name
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_volumes_are_deleted_and_copies_count_as_data() {
        let mut found = Leftovers {
            instances: vec!["homelab-restic-1798452396873".to_owned()],
            ..Leftovers::default()
        };
        let of_app = [(key::APP, "db"), (key::VOLUME, "data")];
        for (name, config, user) in [
            ("db-data", &of_app[..], None),
            ("my-copy", &of_app, None),
            ("homelab.mine", &[], None),
            ("homelab.rescue.1.0", &[(ROLE, "rescue")], None),
            (
                "homelab.rescue.2.0",
                &[(ROLE, "rescue")],
                Some("homelab-test-box"),
            ),
            (
                "homelab.cache.1",
                &[(ROLE, "cache")],
                Some("homelab-restic-1798452396873"),
            ),
        ] {
            found.add_volume(StoredVolume {
                name: name.to_owned(),
                config: config
                    .iter()
                    .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                    .collect(),
                users: user.map(str::to_owned).into_iter().collect(),
                ..StoredVolume::default()
            });
        }
        let names =
            |volumes: Vec<StoredVolume>| Vec::from_iter(volumes.into_iter().map(|one| one.name));
        assert_eq!(names(found.volumes), ["homelab.cache.1"]);
        assert_eq!(names(found.data), ["db-data", "homelab.rescue.1.0"]);
    }
}
