//! Endpoints for the snapshots of custom volumes. A snapshot is atomic, except on `dir`, which copies the files.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::record::Snapshot;
use super::{Post, Volume, find};
use crate::server::answer::{Answer, ApiError, HandlerResult};
use crate::server::call::Call;
use crate::server::operation::{self, Job, now};
use crate::server::state::NEVER;
use crate::server::{Driver, Incus};

/// How long `dir` needs to copy a volume's files to a snapshot.
const ON_DIR: Duration = Duration::from_secs(1);

fn job(call: &Call, volume: &Volume, description: &'static str) -> Job {
    let location = match volume.location.as_str() {
        "" => call.target().unwrap_or_default(),
        location => location,
    };
    Job {
        description,
        project: call.project().to_owned(),
        location: location.to_owned(),
        resources: json!({}),
        names_project: false,
    }
}

fn shown(volume: &Volume, snapshot: &Snapshot, name: &str) -> Value {
    json!({
        "name": name, "config": snapshot.config, "description": "", "content_type": volume.content_type,
        "created_at": snapshot.created_at, "expires_at": NEVER,
    })
}

/// Lists a volume's snapshots, oldest first. As in Incus, a recursive list names them `VOLUME/SNAPSHOT`.
pub(in crate::server) fn list(incus: &Incus, call: &Call, pool: &str, name: &str) -> HandlerResult {
    let state = incus.state();
    let volume = &state.volumes[find(&state, call, pool, name)?];
    let listed = volume.snapshots.iter().map(|one| {
        if call.is_recursive() {
            shown(volume, one, &format!("{name}/{}", one.name))
        } else {
            let volumes = format!("/1.0/storage-pools/{pool}/volumes/custom");
            json!(format!("{volumes}/{name}/snapshots/{}", one.name))
        }
    });
    Ok(Answer::sync(&listed.collect::<Vec<_>>()))
}

pub(in crate::server) fn get(
    incus: &Incus,
    call: &Call,
    pool: &str,
    (name, snapshot): (&str, &str),
) -> HandlerResult {
    let state = incus.state();
    let volume = &state.volumes[find(&state, call, pool, name)?];
    let found = volume.snapshot_named(snapshot)?;
    Ok(Answer::sync(&shown(volume, found, snapshot)))
}

pub(in crate::server) fn create(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let post: Post = call.json()?;
    let (job, volume, driver) = {
        let state = incus.state();
        let volume = &state.volumes[find(&state, call, pool, name)?];
        check_name(volume, &post.name)?;
        let job = job(call, volume, "Creating storage volume snapshot");
        (job, volume.id, state.pools[pool].behaves_like())
    };
    let work = |_| take(Arc::clone(incus), volume, post.name, driver);
    Ok(operation::begin(incus, job, work))
}

pub(super) fn check_name(volume: &Volume, name: &str) -> Result<(), ApiError> {
    match volume.snapshot_named(name) {
        Ok(_) => Err(ApiError::new(409, "Snapshot already in use")),
        Err(_) => Ok(()),
    }
}

/// Takes a snapshot. On `dir` it is a phantom until its files are copied, and torn if they change meanwhile.
async fn take(
    incus: Arc<Incus>,
    volume: u64,
    name: String,
    driver: Driver,
) -> Result<Value, ApiError> {
    incus.work().await;
    let (id, before) = {
        let mut state = incus.state();
        let location = state.volume(volume)?.location.clone();
        state.check_space(&location)?;
        let id = state.new_storage_id();
        let volume = state.volume(volume)?;
        check_name(volume, &name)?;
        volume.snapshots.push(Snapshot {
            id,
            name,
            config: volume.config.clone(),
            created_at: now(),
            instance: None,
            data: (driver != Driver::Dir).then(|| volume.head.clone()),
        });
        (id, volume.head.clone())
    };
    if driver == Driver::Dir {
        sleep(ON_DIR).await;
        let mut state = incus.state();
        let volume = state.volume(volume)?;
        volume.snapshot(id)?.data = Some(before.read_until(&volume.head));
    }
    Ok(Value::Null)
}

pub(in crate::server) fn delete(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    (name, snapshot): (&str, &str),
) -> HandlerResult {
    let job = {
        let mut state = incus.state();
        let index = find(&state, call, pool, name)?;
        let volume = &mut state.volumes[index];
        let id = volume.snapshot_named(snapshot)?.id;
        volume.snapshots.retain(|one| one.id != id);
        job(call, volume, "Deleting storage volume snapshot")
    };
    Ok(operation::begin(incus, job, |_| async { Ok(Value::Null) }))
}
