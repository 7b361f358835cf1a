//! Endpoints for the snapshots of instances. Each is atomic, because Incus freezes an instance on `dir`.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::server::answer::{Answer, HandlerResult};
use crate::server::call::Call;
use crate::server::instance::power::job;
use crate::server::state::{ARCHITECTURE, Key};
use crate::server::storage::Post;
use crate::server::storage::record::Snapshot;
use crate::server::storage::snapshot::check_name;
use crate::server::{Incus, operation};

pub(in crate::server) fn list(incus: &Incus, of: &Key) -> HandlerResult {
    let mut state = incus.state();
    let snapshots = state.root_volume(of)?.snapshots.iter();
    let urls = snapshots.map(|one| format!("/1.0/instances/{}/snapshots/{}", of.1, one.name));
    Ok(Answer::sync(&Vec::from_iter(urls)))
}

pub(in crate::server) fn get(incus: &Incus, of: &Key, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let then = state
        .root_volume(of)?
        .snapshot_named(name)?
        .instance
        .clone()
        .unwrap_or_default();
    Ok(Answer::sync(&json!({
        "name": name,
        "architecture": ARCHITECTURE,
        "config": then.config,
        "devices": then.devices,
        "expanded_config": then.expanded.0,
        "expanded_devices": then.expanded.1,
        "profiles": then.profiles,
    })))
}

pub(in crate::server) fn create(incus: &Arc<Incus>, of: &Key, call: &Call) -> HandlerResult {
    let Post { name, .. } = call.json()?;
    let job = job(
        of,
        incus.state().instance(of)?.location.clone(),
        "Snapshotting instance",
    );
    let (at, of) = (Arc::clone(incus), of.clone());
    let work = |_| async move {
        at.work().await;
        let mut state = at.state();
        let instance = state.instance(&of)?.clone();
        state.check_space(&instance.location)?;
        let id = state.new_storage_id();
        let volume = state.root_volume(&of)?;
        check_name(volume, &name)?;
        volume.snapshots.push(Snapshot {
            id,
            name,
            config: volume.config.clone(),
            created_at: operation::now(),
            data: Some(volume.head.clone()),
            instance: Some(Box::new(instance)),
        });
        Ok(Value::Null)
    };
    Ok(operation::begin(incus, job, work))
}

pub(in crate::server) fn delete(incus: &Arc<Incus>, of: &Key, name: &str) -> HandlerResult {
    let job = {
        let mut state = incus.state();
        let volume = state.root_volume(of)?;
        let id = volume.snapshot_named(name)?.id;
        volume.snapshots.retain(|one| one.id != id);
        job(
            of,
            state.instance(of)?.location.clone(),
            "Deleting snapshot",
        )
    };
    Ok(operation::begin(incus, job, |_| async { Ok(Value::Null) }))
}
