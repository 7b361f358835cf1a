//! Custom volume endpoints. A volume in a shared pool has no member. The responses for shared pools follow the Incus
//! sources and were not checked against a real cluster.

pub(super) mod copy;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::operation::now;
use super::pool::no_pool;
use super::state::{Config, State};

#[derive(Clone)]
pub(super) struct Volume {
    pool: String,
    pub(super) name: String,
    /// The member that stores the volume. Empty if all members share the pool.
    pub(super) location: String,
    pub(super) project: String,
    content_type: String,
    config: Config,
    created_at: String,
    /// The volume's content: the records that tests have written.
    pub(super) data: BTreeSet<u64>,
    snapshots: BTreeMap<String, BTreeSet<u64>>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    content_type: String,
    config: Config,
    source: Option<copy::Source>,
}

impl Volume {
    /// Returns `pool/name`, the form that server settings use.
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.pool, self.name)
    }

    fn is_attached(&self, state: &State) -> bool {
        state
            .instances_of(Some(&self.project))
            .any(|(_, instance)| self.is_attached_to(instance))
    }

    pub(super) fn is_attached_to(&self, instance: &super::instance::Instance) -> bool {
        let is_this = |device: &Config| {
            device.get("pool") == Some(&self.pool) && device.get("source") == Some(&self.name)
        };
        (self.location.is_empty() || self.location == instance.location)
            && instance.expanded.1.values().any(is_this)
    }

    fn is_used_by_daemon(&self, state: &State) -> bool {
        state.machine(&self.location).is_some_and(|machine| {
            let host = machine.host();
            let is_set = host.config.values().any(|value| *value == self.path());
            is_set || host.holds_logs && self.name == "logs"
        })
    }
}

pub(super) fn shown_volume(volume: &Volume) -> Value {
    json!({
        "config": volume.config, "description": "", "name": volume.name, "type": "custom", "used_by": [],
        "location": volume.location, "content_type": volume.content_type, "project": volume.project,
        "created_at": volume.created_at,
    })
}

fn address_of(volume: &Volume) -> String {
    let path = format!("storage-pools/{}/volumes/custom", volume.pool);
    let address = object_url(&path, &volume.name, &volume.project);
    match volume.location.as_str() {
        "" | "none" => address,
        location => {
            let sign = if address.contains('?') { '&' } else { '?' };
            format!("{address}{sign}target={location}")
        }
    }
}

pub(super) fn volumes(incus: &Incus, call: &Call, pool: &str) -> HandlerResult {
    let state = incus.state();
    state.pools.get(pool).ok_or_else(no_pool)?;
    let home = state.owning_project(call.project(), "storage.volumes")?;
    let listed =
        |volume: &&Volume| volume.pool == pool && (call.all_projects() || volume.project == home);
    let shown = state.volumes.iter().filter(listed);
    let shown = shown.map(|volume| {
        if call.is_recursive() {
            shown_volume(volume)
        } else {
            json!(address_of(volume))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

/// Returns the indexes of the volumes that match a request. Without `target`, volumes on several members can match.
fn matching_volumes(
    state: &State,
    call: &Call,
    pool: &str,
    name: &str,
) -> Result<Vec<usize>, ApiError> {
    state.pools.get(pool).ok_or_else(no_pool)?;
    let home = state.owning_project(call.project(), "storage.volumes")?;
    let is_meant = |volume: &Volume| {
        volume.pool == pool
            && volume.name == name
            && volume.project == home
            && (volume.location.is_empty()
                || call.target().is_none_or(|target| target == volume.location))
    };
    let volumes = state.volumes.iter().enumerate();
    let meant = volumes.filter(|(_, volume)| is_meant(volume));
    Ok(meant.map(|(index, _)| index).collect())
}

pub(super) fn volume(incus: &Incus, call: &Call, pool: &str, name: &str) -> HandlerResult {
    let state = incus.state();
    match matching_volumes(&state, call, pool, name)?.as_slice() {
        [] => Err(ApiError::new(404, "Storage pool volume not found")),
        [index] => Ok(Answer::sync(&shown_volume(&state.volumes[*index]))),
        _ => Err(more_than_one(name)),
    }
}

pub(super) async fn create_volume(incus: &Arc<Incus>, call: &Call, pool: &str) -> HandlerResult {
    let mut post: Post = call.json()?;
    if let Some(source) = post.source.take() {
        return copy::copy(incus, call, pool, post, source);
    }
    incus.work().await;
    let mut state = incus.state();
    let created = state.pools.get(pool).filter(|pool| pool.is_created());
    let shared = created.ok_or_else(no_pool)?.is_shared();
    let member = call.target().unwrap_or(state.first()).to_owned();
    let location = if shared {
        String::new()
    } else {
        state.location_of(&member)
    };
    let project = state
        .owning_project(call.project(), "storage.volumes")?
        .to_owned();
    let is_taken = |volume: &Volume| {
        (
            &volume.pool,
            &volume.name,
            &volume.project,
            &volume.location,
        ) == (&pool.to_owned(), &post.name, &project, &location)
    };
    if state.volumes.iter().any(is_taken) {
        let text = "Volume by that name already exists";
        return Err(ApiError::new(409, text));
    }
    state.volumes.push(Volume {
        pool: pool.to_owned(),
        name: post.name,
        location,
        project,
        content_type: match post.content_type.as_str() {
            "" => "filesystem".to_owned(),
            kind => kind.to_owned(),
        },
        config: post.config,
        created_at: now(),
        data: BTreeSet::new(),
        snapshots: BTreeMap::new(),
    });
    Ok(Answer::done())
}

pub(super) async fn patch_volume(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let patch: Post = call.json()?;
    incus.work().await;
    let mut state = incus.state();
    match matching_volumes(&state, call, pool, name)?.as_slice() {
        [] => Err(ApiError::new(404, "Storage pool volume not found")),
        [index] => {
            super::state::merge(&mut state.volumes[*index].config, patch.config);
            Ok(Answer::done())
        }
        _ => Err(more_than_one(name)),
    }
}

pub(super) async fn delete_volume(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    incus.work().await;
    let mut state = incus.state();
    match matching_volumes(&state, call, pool, name)?.as_slice() {
        [] => Err(ApiError::new(404, "Storage volume not found")),
        [index]
            if state.volumes[*index].is_attached(&state)
                || state.volumes[*index].is_used_by_daemon(&state) =>
        {
            Err(ApiError::new(400, "The storage volume is still in use"))
        }
        [index] => {
            state.volumes.remove(*index);
            Ok(Answer::done())
        }
        _ => Err(more_than_one(name)),
    }
}

fn more_than_one(name: &str) -> ApiError {
    let text = format!(
        "More than one cluster member has a volume named \"{name}\". Please target a specific member"
    );
    ApiError::new(500, text)
}
