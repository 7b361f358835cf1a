//! Custom volume endpoints. A volume in a shared pool has no member. The responses for shared pools follow the Incus
//! sources and were not checked against a real cluster.

mod copy;
mod record;
pub(super) mod root;
pub(super) mod snapshot;
pub(super) mod space;
mod transfer;
pub(super) mod truth;

use std::sync::Arc;

use http::header::ETAG;
use serde::Deserialize;
use serde_json::json;

use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::instance::Power;
use super::pool::no_pool;
use super::state::{Config, Key, State, merge};
use super::{Incus, etag, member};

use record::Place;
pub(super) use record::Volume;

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    content_type: String,
    config: Option<Config>,
    source: Option<copy::Source>,
}

pub(super) fn volumes(incus: &Incus, call: &Call, pool: &str) -> HandlerResult {
    let state = incus.state();
    state.pools.get(pool).ok_or_else(no_pool)?;
    let home = state.owning_project(call.project(), "storage.volumes")?;
    let listed = |volume: &&Volume| {
        !volume.is_root() && volume.pool == pool && (call.all_projects() || volume.project == home)
    };
    let shown = state.volumes.iter().filter(listed);
    let shown = shown.map(|volume| {
        if call.is_recursive() {
            volume.shown(&state)
        } else {
            json!(volume.address())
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
        !volume.is_root()
            && volume.pool == pool
            && volume.name == name
            && volume.project == home
            && (volume.location.is_empty()
                || call.target().is_none_or(|target| target == volume.location))
    };
    let volumes = state.volumes.iter().enumerate();
    let meant = volumes.filter(|(_, volume)| is_meant(volume));
    Ok(meant.map(|(index, _)| index).collect())
}

/// Returns the index of the one volume that a request means.
fn find(state: &State, call: &Call, pool: &str, name: &str) -> Result<usize, ApiError> {
    match matching_volumes(state, call, pool, name)?.as_slice() {
        [] => Err(not_found()),
        [index] => Ok(*index),
        _ => Err(more_than_one(name)),
    }
}

/// Waits until the volume's member is reachable. Fails if the member stays unreachable for too long.
pub(super) async fn reach(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> Result<(), ApiError> {
    let location = {
        let state = incus.state();
        find(&state, call, pool, name).map(|index| state.volumes[index].location.clone())
    };
    match location {
        Ok(location) => member::reach(incus, &location).await,
        Err(_) => Ok(()),
    }
}

pub(super) fn volume(incus: &Incus, call: &Call, pool: &str, name: &str) -> HandlerResult {
    let state = incus.state();
    match matching_volumes(&state, call, pool, name)?.as_slice() {
        [] => Err(ApiError::new(404, "Storage pool volume not found")),
        [index] => {
            let volume = &state.volumes[*index];
            let mut answer = Answer::sync(&volume.shown(&state));
            answer.headers.push((ETAG, etag::of(&volume.config)));
            Ok(answer)
        }
        _ => Err(more_than_one(name)),
    }
}

pub(super) async fn create_volume(incus: &Arc<Incus>, call: &Call, pool: &str) -> HandlerResult {
    let mut post: Post = call.json()?;
    if let Some(source) = post.source.take() {
        return copy::copy(incus, call, pool, post, source).await;
    }
    incus.work().await;
    let mut state = incus.state();
    let member = state.requested_member(call);
    let place = Place::new(&state, call, pool, &post.name, member)?;
    if state.volume_at(&place).is_some() {
        return Err(name_is_taken());
    }
    state.add_volume(place, &post.content_type, post.config.unwrap_or_default());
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
            etag::check(call, &etag::of(&state.volumes[*index].config))?;
            merge(
                &mut state.volumes[*index].config,
                patch.config.unwrap_or_default(),
            );
            Ok(Answer::done())
        }
        _ => Err(more_than_one(name)),
    }
}

/// Renames a volume. As in Incus, the devices of stopped instances follow it.
pub(super) fn rename_volume(incus: &Incus, call: &Call, pool: &str, name: &str) -> HandlerResult {
    let (post, mut state): (Post, _) = (call.json()?, incus.state());
    let index = find(&state, call, pool, name)?;
    let volume = &state.volumes[index];
    let renamed = Place::new(&state, call, pool, &post.name, &volume.location)?;
    if state.volume_at(&renamed).is_some() {
        return Err(name_is_taken());
    }
    if volume
        .users(&state)
        .any(|(_, one)| one.power != Power::Stopped)
    {
        return Err(ApiError::new(
            500,
            "Volume is still in use by running instances",
        ));
    }
    let users: Vec<Key> = volume.users(&state).map(|(of, _)| of.clone()).collect();
    for of in users {
        state.change(&of, |instance| {
            let devices = instance.devices.values_mut();
            for device in devices.filter(|device| record::attaches(device, pool, name)) {
                let source = device["source"].replacen(name, &post.name, 1);
                device.insert("source".to_owned(), source);
            }
        });
    }
    state.volumes[index].name = post.name;
    Ok(Answer::done())
}

pub(super) async fn delete_volume(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    incus.work().await;
    let mut state = incus.state();
    let index = find(&state, call, pool, name)?;
    let volume = &state.volumes[index];
    if volume.users(&state).next().is_some() || volume.is_used_by_daemon(&state) {
        return Err(ApiError::new(400, "The storage volume is still in use"));
    }
    state.volumes.remove(index);
    Ok(Answer::done())
}

fn not_found() -> ApiError {
    ApiError::new(404, "Storage volume not found")
}

fn name_is_taken() -> ApiError {
    ApiError::new(409, "Volume by that name already exists")
}

fn more_than_one(name: &str) -> ApiError {
    let text = format!(
        "More than one cluster member has a volume named \"{name}\". Please target a specific member"
    );
    ApiError::new(500, text)
}
