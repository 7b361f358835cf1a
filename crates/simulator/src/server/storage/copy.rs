//! Endpoints that snapshot, copy and rename custom volumes, and report their space. These responses were not compared
//! with those of a real cluster.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::{Post, Volume, matching_volumes, more_than_one};
use crate::server::Incus;
use crate::server::answer::{Answer, ApiError, HandlerResult};
use crate::server::call::Call;
use crate::server::operation::{self, Job};
use crate::server::state::State;

/// The size of one record in a volume, and of each member's pool.
const RECORD_SIZE: usize = 1 << 20;
const POOL_SIZE: usize = 100 << 30;

#[derive(Deserialize)]
pub(super) struct Source {
    name: String,
    location: String,
    refresh: bool,
}

fn find<'a>(
    state: &'a mut State,
    call: &Call,
    pool: &str,
    name: &str,
) -> Result<&'a mut Volume, ApiError> {
    match matching_volumes(state, call, pool, name)?.as_slice() {
        [] => Err(not_found()),
        [index] => Ok(&mut state.volumes[*index]),
        _ => Err(more_than_one(name)),
    }
}

fn not_found() -> ApiError {
    ApiError::new(404, "Storage volume not found")
}

fn job(call: &Call, description: &'static str) -> Job {
    let location = call.target().unwrap_or_default().to_owned();
    Job {
        description,
        project: call.project().to_owned(),
        location,
        resources: json!({}),
        names_project: false,
    }
}

/// Returns the response to a change that has already happened.
fn finished(incus: &Arc<Incus>, call: &Call, description: &'static str) -> HandlerResult {
    Ok(operation::begin(incus, job(call, description), |_| async {
        Ok(Value::Null)
    }))
}

pub(in crate::server) fn snapshot(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let post: Post = call.json()?;
    {
        let mut state = incus.state();
        let volume = find(&mut state, call, pool, name)?;
        if volume.snapshots.contains_key(&post.name) {
            return Err(ApiError::new(409, "Snapshot already in use"));
        }
        volume.snapshots.insert(post.name, volume.data.clone());
    }
    finished(incus, call, "Creating storage volume snapshot")
}

pub(in crate::server) fn snapshots(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let mut state = incus.state();
    let names = find(&mut state, call, pool, name)?.snapshots.keys();
    let urls = names.map(|snapshot| {
        format!("/1.0/storage-pools/{pool}/volumes/custom/{name}/snapshots/{snapshot}")
    });
    Ok(Answer::sync(&urls.collect::<Vec<_>>()))
}

pub(in crate::server) fn delete_snapshot(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    (name, snapshot): (&str, &str),
) -> HandlerResult {
    find(&mut incus.state(), call, pool, name)?
        .snapshots
        .remove(snapshot)
        .ok_or_else(not_found)?;
    finished(incus, call, "Deleting storage volume snapshot")
}

/// Copies a volume, or clones a snapshot. As in Incus, a refresh overwrites its target even if that is in use.
pub(super) fn copy(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    post: Post,
    source: Source,
) -> HandlerResult {
    let (job, at, pool) = (
        job(call, "Creating storage volume"),
        Arc::clone(incus),
        pool.to_owned(),
    );
    let target = job.location.clone();
    let work = |_| async move {
        at.work().await;
        crate::server::member::reach(&at, &source.location).await?;
        let mut state = at.state();
        let (name, snapshot) = source.name.split_once('/').unzip();
        let is_at = |one: &Volume, name: &str, member: &str| {
            one.pool == pool && one.name == name && one.location == member
        };
        let original = state
            .volumes
            .iter()
            .find(|one| is_at(one, name.unwrap_or(&source.name), &source.location));
        let mut copy = Volume {
            name: post.name,
            location: target,
            config: post.config,
            ..original.ok_or_else(not_found)?.clone()
        };
        if let Some(snapshot) = snapshot {
            copy.data = core::mem::take(&mut copy.snapshots)
                .remove(snapshot)
                .ok_or_else(not_found)?;
        }
        match state
            .volumes
            .iter_mut()
            .find(|one| is_at(one, &copy.name, &copy.location))
        {
            Some(old) if source.refresh => (old.data, old.snapshots) = (copy.data, copy.snapshots),
            Some(_) => return Err(ApiError::new(409, "Volume by that name already exists")),
            None => state.volumes.push(copy),
        }
        Ok(Value::Null)
    };
    Ok(operation::begin(incus, job, work))
}

pub(in crate::server) fn rename(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let (post, mut state): (Post, _) = (call.json()?, incus.state());
    if !matching_volumes(&state, call, pool, &post.name)?.is_empty() {
        return Err(ApiError::new(409, "Volume by that name already exists"));
    }
    find(&mut state, call, pool, name)?.name = post.name;
    Ok(Answer::done())
}

pub(in crate::server) fn usage(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let used = find(&mut incus.state(), call, pool, name)?.data.len() * RECORD_SIZE;
    Ok(Answer::sync(
        &json!({ "usage": { "used": used, "total": 0 } }),
    ))
}

pub(in crate::server) fn pool_usage(incus: &Incus, call: &Call, pool: &str) -> HandlerResult {
    let state = incus.state();
    let here = state
        .volumes
        .iter()
        .filter(|one| one.pool == pool && Some(one.location.as_str()) == call.target());
    let used = here
        .map(|one| one.data.len() * RECORD_SIZE)
        .sum::<usize>()
        .min(POOL_SIZE);
    Ok(Answer::sync(
        &json!({ "space": { "used": used, "total": POOL_SIZE } }),
    ))
}
