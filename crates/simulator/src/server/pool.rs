//! Storage pool endpoints.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::state::{Config, Devices, State};

/// The drivers whose volumes all members share.
const SHARED: [&str; 3] = ["ceph", "cephfs", "lvmcluster"];

/// A storage driver. It decides how snapshots and copies fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Driver {
    Dir,
    Btrfs,
    Zfs,
}

impl Driver {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Dir => "dir",
            Self::Btrfs => "btrfs",
            Self::Zfs => "zfs",
        }
    }
}

pub(super) struct Pool {
    pub(super) driver: String,
    pub(super) config: Config,
    /// The members for which a create request with `target` has arrived. Empty once the pool is created.
    pending: BTreeSet<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    driver: String,
    config: Config,
}

impl Pool {
    pub(super) fn new(driver: &str) -> Self {
        Self {
            driver: driver.to_owned(),
            config: Config::new(),
            pending: BTreeSet::new(),
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        SHARED.contains(&self.driver.as_str())
    }

    /// Returns the driver that the pool's volumes imitate. Shared pools have atomic snapshots, like btrfs.
    pub(super) fn behaves_like(&self) -> Driver {
        match self.driver.as_str() {
            "dir" | "lvm" => Driver::Dir,
            "zfs" => Driver::Zfs,
            _ => Driver::Btrfs,
        }
    }

    pub(super) fn is_created(&self) -> bool {
        self.pending.is_empty()
    }
}

fn shown(state: &State, name: &str, pool: &Pool) -> Value {
    let uses = |devices: &Devices| {
        let mut devices = devices.values();
        devices.any(|device| device.get("pool").is_some_and(|used| used == name))
    };
    let instances = state.instances_of(None);
    let users = instances.filter(|(_, instance)| uses(&instance.expanded.1));
    let users = users.map(|((project, name), _)| object_url("instances", name, project));
    let members = state.members.iter().map(|member| &member.name);
    let members = members.filter(|name| pool.is_created() || pool.pending.contains(*name));
    let locations: Vec<String> = members.map(|name| state.location_of(name)).collect();
    json!({
        "config": pool.config, "description": "", "name": name, "driver": pool.driver, "locations": locations,
        "used_by": users.collect::<Vec<_>>(), "status": if pool.is_created() { "Created" } else { "Pending" },
    })
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let pools = state.pools.iter();
    let shown = pools.map(|(name, pool)| {
        if call.is_recursive() {
            shown(&state, name, pool)
        } else {
            json!(format!("/1.0/storage-pools/{name}"))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn get(incus: &Incus, name: &str) -> HandlerResult {
    let state = incus.state();
    let pool = state.pools.get(name).ok_or_else(no_pool)?;
    Ok(Answer::sync(&shown(&state, name, pool)))
}

/// Creates a pool. In a cluster, the client first sends one request per member, and then one without a target.
pub(super) fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let post: Post = call.json()?;
    let mut state = incus.state();
    let known = state.pools.get(&post.name);
    if known.is_some_and(Pool::is_created) {
        return Err(ApiError::new(409, "The storage pool already exists"));
    }
    let mut pending = known.map(|pool| pool.pending.clone()).unwrap_or_default();
    let mut pool = Pool::new(&post.driver);
    match call.target() {
        Some(member) => {
            pending.insert(member.to_owned());
            pool.pending = pending;
        }
        None if state.is_clustered() && post.config.contains_key("source") => {
            let text = "Config key \"source\" is cluster member specific";
            return Err(ApiError::new(400, text));
        }
        None if state.is_clustered() && pending.len() < state.members.len() => {
            return Err(ApiError::new(400, "Pool not defined on nodes"));
        }
        None => pool.config = post.config,
    }
    state.pools.insert(post.name.clone(), pool);
    Ok(Answer::created(format!("/1.0/storage-pools/{}", post.name)))
}

pub(super) fn patch(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let patch: Post = call.json()?;
    incus
        .state()
        .pools
        .get_mut(name)
        .ok_or_else(no_pool)?
        .config
        .extend(patch.config);
    Ok(Answer::done())
}

/// Deletes a pool and its dataset.
pub(super) fn delete(incus: &Incus, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let pool = state.pools.remove(name).ok_or_else(no_pool)?;
    if let (Some(machine), Some(source)) = (state.machine(state.first()), pool.config.get("source"))
    {
        machine.host().datasets.remove(source);
    }
    Ok(Answer::done())
}

pub(super) fn no_pool() -> ApiError {
    ApiError::new(404, "Storage pool not found")
}
