//! Exports and imports an instance. The archive is JSON here.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::server::answer::{Answer, ApiError, HandlerResult};
use crate::server::call::Call;
use crate::server::instance::power::job;
use crate::server::instance::{Instance, requested_key};
use crate::server::state::{Config, Devices, Key};
use crate::server::storage::record::Data;
use crate::server::{Incus, operation};

#[derive(Serialize, Deserialize)]
pub(in crate::server) struct Archive {
    kind: String,
    config: Config,
    devices: Devices,
    volume_config: Config,
    pub(in crate::server) data: Data,
}

/// The simulator writes the archive only when a client reads it.
pub(in crate::server) fn create(incus: &Arc<Incus>, of: &Key) -> HandlerResult {
    let job = job(
        of,
        incus.state().instance(of)?.location.clone(),
        "Backing up instance",
    );
    Ok(operation::begin(incus, job, |_| async { Ok(Value::Null) }))
}

pub(in crate::server) fn export(incus: &Incus, of: &Key) -> HandlerResult {
    let mut state = incus.state();
    let Instance {
        kind,
        config,
        devices,
        ..
    } = state.instance(of)?.clone();
    let volume = state.root_volume(of)?;
    let archive = Archive {
        kind,
        config,
        devices,
        volume_config: volume.config.clone(),
        data: volume.head.clone(),
    };
    Ok(Answer::raw(json!(archive).to_string().into()))
}

/// As in Incus, the member that gets the request gets the instance.
pub(in crate::server) fn import(incus: &Arc<Incus>, call: &Call) -> HandlerResult {
    let (archive, of): (Archive, _) = (
        call.json()?,
        requested_key(call, call.header("x-incus-name")),
    );
    let location = {
        let state = incus.state();
        let answering = state
            .members
            .iter()
            .map(|one| one.name.as_str())
            .find(|name| state.answers(name));
        state.location_of(call.asked.as_deref().or(answering).unwrap_or_default())
    };
    let (at, job) = (
        Arc::clone(incus),
        job(&of, location.clone(), "Restoring backup"),
    );
    let work = |_| async move {
        at.work().await;
        let mut state = at.state();
        state.check_space(&location)?;
        if state.instances.contains_key(&of) {
            return Err(ApiError::new(409, "Instance already exists"));
        }
        let mut instance = Instance::new(&archive.kind, &location);
        (instance.config, instance.devices) = (archive.config, archive.devices);
        state.put(of.clone(), instance);
        let volume = state.root_volume(&of)?;
        (volume.config, volume.head) = (archive.volume_config, archive.data);
        Ok(Value::Null)
    };
    Ok(operation::begin(incus, job, work))
}
