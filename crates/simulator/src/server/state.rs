//! The whole state of the server, kept under one lock. Also resolves which project holds an object, and expands an
//! instance's profiles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;

use serde::Serialize;
use tokio::time::Instant;

use super::answer::ApiError;
use super::forward::Forward;
use super::image::{Alias, Image};
use super::instance::Instance;
use super::member::Member;
use super::network::{BRIDGE, Bridge};
use super::operation::Operations;
use super::others;
use super::pool::Pool;
use super::restic::Repository;
use super::storage::Volume;
use super::trust::{self, Trusted};
use super::{Certificate, Options, PowerEvent};

/// Project and name.
pub(super) type Key = (String, String);

pub(super) type Config = BTreeMap<String, String>;

/// Devices, by name.
pub(super) type Devices = BTreeMap<String, Config>;

/// The pool that every member has. It is also the provider's default pool.
pub(super) const POOL: &str = "local";

/// The architecture of every member.
pub(super) const ARCHITECTURE: &str = "x86_64";

#[derive(Default)]
pub(super) struct State {
    pub(super) program_starts: Vec<super::instance::program::ProgramStart>,
    /// The starts and stops since a test has last asked for them; `None` until one does.
    pub(super) power_log: Option<Vec<PowerEvent>>,
    /// The cluster members. With only one member and no `certificate`, the server is standalone.
    pub(super) members: Vec<Member>,
    /// The cluster certificate, if clustering was enabled through the API. With it, even one member forms a cluster.
    pub(super) certificate: Option<Certificate>,
    /// The trusted certificates, by fingerprint.
    pub(super) trusted: BTreeMap<String, Trusted>,
    /// When the latest election of a database leader ends.
    pub(super) election_ends: Option<Instant>,
    /// Whether no share can be mounted.
    pub(super) is_nas_off: bool,
    /// The descriptions of the cluster groups other than `default`, by name.
    pub(super) groups: BTreeMap<String, String>,
    pub(super) config: Config,
    pub(super) projects: BTreeMap<String, Project>,
    pub(super) profiles: BTreeMap<Key, Profile>,
    pub(super) images: BTreeMap<Key, Image>,
    pub(super) aliases: BTreeMap<Key, Alias>,
    pub(super) pools: BTreeMap<String, Pool>,
    pub(super) volumes: Vec<Volume>,
    /// The id of the newest volume or snapshot.
    pub(super) last_storage_id: u64,
    pub(super) networks: BTreeMap<String, Bridge>,
    /// The keys that members have set for bridges that don't exist yet, by bridge and member.
    pub(super) pending_networks: BTreeMap<String, BTreeMap<String, Config>>,
    /// The number of the last subnet that the server has chosen for a bridge.
    pub(super) last_subnet: u8,
    /// The name of each member's bridge to the LAN.
    pub(super) uplink: Option<&'static str>,
    pub(super) acls: BTreeSet<String>,
    pub(super) forwards: Vec<Forward>,
    pub(super) instances: BTreeMap<Key, Instance>,
    /// A member whose instances will be missing from the next response that lists instances.
    pub(super) omitted: Option<String>,
    pub(super) operations: Operations,
    pub(super) repository: Repository,
    /// The API extensions of later releases that the server claims to have.
    pub(super) later_extensions: Vec<&'static str>,
}

#[derive(Clone)]
pub(super) struct Project {
    pub(super) description: String,
    pub(super) config: Config,
}

#[derive(Clone, Default, Serialize)]
pub(super) struct Profile {
    pub(super) description: String,
    pub(super) config: Config,
    pub(super) devices: Devices,
    /// The other fields as a JSON object, once a request has read them.
    #[serde(skip)]
    pub(super) rendered: std::sync::OnceLock<Vec<u8>>,
}

impl State {
    /// Creates a database without pools or networks.
    pub(super) fn empty(members: Vec<Member>) -> Self {
        let mut state = Self {
            members,
            ..Self::default()
        };
        state.make_project("default", "Default Incus project", all_features());
        state
    }

    pub(super) fn new(options: &Options) -> Self {
        let names = (1..=options.members.max(1)).map(|number| format!("m{number}"));
        let members = names.clone().map(|name| Member::new(name, Weak::new()));
        let mut state = Self::empty(members.collect());
        for name in names.filter(|_| options.members > 1) {
            state.trust_member(&name, trust::fingerprint(&name));
        }
        state.networks.insert(BRIDGE.to_owned(), Bridge::standard());
        state
            .pools
            .insert(POOL.to_owned(), Pool::new(options.driver.name()));
        if let Some(name) = &options.shared_pool {
            state.pools.insert(name.clone(), Pool::new("ceph"));
        }
        others::add_filler_instances(&mut state, options.instances_of_others);
        state
    }

    /// Adds a project, and its default profile if it has `features.profiles`.
    pub(super) fn make_project(&mut self, name: &str, description: &str, config: Config) {
        let has_profiles = is_on(&config, "features.profiles");
        let project = Project {
            description: description.to_owned(),
            config,
        };
        self.projects.insert(name.to_owned(), project);
        if has_profiles {
            let description = match name {
                "default" => "Default Incus profile".to_owned(),
                name => format!("Default Incus profile for project {name}"),
            };
            let profile = Profile {
                description,
                ..Profile::default()
            };
            self.profiles.insert(key(name, "default"), profile);
        }
    }

    /// Returns `project` if it has `features.<kind>` on, such as `features.profiles`. Otherwise returns `default`.
    pub(super) fn owning_project<'a>(
        &self,
        project: &'a str,
        kind: &str,
    ) -> Result<&'a str, ApiError> {
        let Some(found) = self.projects.get(project) else {
            let text = format!("Failed loading project \"{project}\": Project not found");
            return Err(ApiError::new(404, text));
        };
        Ok(if is_on(&found.config, &format!("features.{kind}")) {
            project
        } else {
            "default"
        })
    }

    pub(super) fn is_clustered(&self) -> bool {
        self.members.len() > 1 || self.certificate.is_some()
    }

    pub(super) fn has_member(&self, name: &str) -> bool {
        self.members.iter().any(|member| member.name == name)
    }

    /// Returns the member that receives requests by default.
    pub(super) fn first(&self) -> &str {
        self.members.first().map_or("", |member| &member.name)
    }

    /// Whether `place` is a member other than the one that receives requests by default.
    pub(super) fn is_elsewhere(&self, place: &str) -> bool {
        self.is_clustered() && place != self.first()
    }

    /// Returns the `location` that Incus reports for a member, which is `none` on a standalone server.
    pub(super) fn location_of(&self, member: &str) -> String {
        if self.is_clustered() {
            member.to_owned()
        } else {
            "none".to_owned()
        }
    }

    /// Returns the named profiles, skipping those that don't exist.
    pub(super) fn profiles_of<'a>(
        &'a self,
        project: &str,
        names: &'a [String],
    ) -> impl Iterator<Item = &'a Profile> {
        let home = self
            .owning_project(project, "profiles")
            .unwrap_or("default");
        let home = home.to_owned();
        names
            .iter()
            .filter_map(move |name| self.profiles.get(&key(&home, name)))
    }

    /// Changes an instance, if it exists, and refreshes its cached JSON.
    pub(super) fn change(&mut self, of: &Key, change: impl FnOnce(&mut Instance)) {
        if let Some(mut instance) = self.instances.remove(of) {
            let (pid, starts) = (instance.pid, instance.starts);
            change(&mut instance);
            if let Some(log) = &mut self.power_log {
                let stop = (pid != 0 && pid != instance.pid).then_some(false);
                let start = (starts != instance.starts).then_some(true);
                log.extend(stop.into_iter().chain(start).map(|is_start| PowerEvent {
                    instance: of.1.clone(),
                    member: instance.location.clone(),
                    is_start,
                    raw_lxc: instance.started_lxc.clone(),
                }));
            }
            self.put(of.clone(), instance);
        }
    }

    /// Inserts or replaces an instance, after expanding its profiles and caching its JSON.
    pub(super) fn put(&mut self, of: Key, mut instance: Instance) {
        let mut config = Config::new();
        let mut devices = Devices::new();
        for profile in self.profiles_of(&of.0, &instance.profiles) {
            config.extend(profile.config.clone());
            devices.extend(profile.devices.clone());
        }
        config.extend(instance.config.clone());
        devices.extend(instance.devices.clone());
        instance.render(&of, config, devices);
        self.follow_instance(&of, &instance);
        self.instances.insert(of, instance);
    }

    /// Returns the instances of one project, or of all projects.
    pub(super) fn instances_of(
        &self,
        project: Option<&str>,
    ) -> impl Iterator<Item = (&Key, &Instance)> {
        let from = key(project.unwrap_or_default(), "");
        self.instances
            .range(from..)
            .take_while(move |(of, _)| project.is_none_or(|project| of.0 == project))
    }

    /// Returns the schedulable member with the fewest instances.
    pub(super) fn emptiest(&self) -> Option<String> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for instance in self.instances.values() {
            *counts.entry(instance.location.as_str()).or_default() += 1;
        }
        let count = |member: &&Member| counts.get(member.name.as_str()).copied().unwrap_or(0);
        let members = self.members.iter().filter(|one| one.takes_instances());
        members.min_by_key(count).map(|member| member.name.clone())
    }
}

pub(super) fn key(project: &str, name: &str) -> Key {
    (project.to_owned(), name.to_owned())
}

pub(super) fn is_on(config: &Config, key: &str) -> bool {
    config.get(key).map(String::as_str) == Some("true")
}

/// The valid prefixes of config keys, such as `limits` in `limits.cpu`. The simulator checks only the prefix.
const GROUPS: [&str; 17] = [
    "agent",
    "boot",
    "cloud-init",
    "cluster",
    "environment",
    "image",
    "limits",
    "linux",
    "migration",
    "nvidia",
    "oci",
    "raw",
    "security",
    "snapshots",
    "systemd",
    "user",
    "volatile",
];

pub(super) fn check_keys(config: &Config) -> Result<(), ApiError> {
    let is_known = |key: &str| {
        key.split_once('.')
            .is_some_and(|(group, _)| GROUPS.contains(&group))
    };
    match config.keys().find(|key| !is_known(key)) {
        Some(key) => Err(ApiError::new(
            400,
            format!("Unknown configuration key: {key}"),
        )),
        None => Ok(()),
    }
}

/// Merges `changes` into `config`. An empty value removes the key.
pub(super) fn merge(config: &mut Config, changes: Config) {
    for (key, value) in changes {
        if value.is_empty() {
            config.remove(&key)
        } else {
            config.insert(key, value)
        };
    }
}

fn all_features() -> Config {
    [
        "images",
        "networks",
        "networks.zones",
        "profiles",
        "storage.buckets",
        "storage.volumes",
    ]
    .map(|feature| (format!("features.{feature}"), "true".to_owned()))
    .into()
}

/// Go's zero time, which Incus reports for events that never happened.
pub(super) const NEVER: &str = "0001-01-01T00:00:00Z";
