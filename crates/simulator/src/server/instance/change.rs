//! Endpoints that update, rename, move and delete an instance. Unlike a profile, an instance is locked during a change,
//! so no update is lost. Live migration follows the Incus sources and was not checked against a real cluster.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::Incus;
use super::super::answer::{Answer, ApiError, HandlerResult};
use super::super::call::Call;
use super::super::operation::{self, Job};
use super::super::state::{Config, Devices, Key, State, check_keys, is_on, key, merge};
use super::check::no_member;
use super::power::{job, send_event};
use super::{Instance, Power};

#[derive(Deserialize)]
struct Patch {
    #[serde(default)]
    config: Config,
    devices: Option<Devices>,
    profiles: Option<Vec<String>>,
    /// As in a real Incus, a PATCH without a description clears the description. Other omitted fields stay unchanged.
    #[serde(default)]
    description: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Put {
    config: Config,
    devices: Devices,
    profiles: Vec<String>,
    description: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    migration: bool,
    live: bool,
}

pub(in super::super) async fn patch(incus: &Incus, of: &Key, call: &Call) -> HandlerResult {
    let patch: Patch = call.json()?;
    {
        let mut state = incus.state();
        let instance = state.instance(of)?;
        let invalid =
            |refusal: ApiError| ApiError::new(500, format!("Invalid config: {}", refusal.text));
        instance.check_etag(call)?;
        check_keys(&patch.config).map_err(invalid)?;
        instance.lock_for("update")?;
    }
    incus.work().await;
    incus.state().change(of, |instance| {
        instance.busy = None;
        merge(&mut instance.config, patch.config);
        instance.devices.extend(patch.devices.unwrap_or_default());
        patch
            .profiles
            .into_iter()
            .for_each(|profiles| instance.profiles = profiles);
        instance.description = patch.description;
    });
    send_event(incus, "instance-updated", of);
    Ok(Answer::done())
}

/// Replaces the configuration, devices and profiles. This is the only way to remove a device.
pub(in super::super) fn put(incus: &Arc<Incus>, of: &Key, call: &Call) -> HandlerResult {
    let put: Put = call.json()?;
    incus.state().instance(of)?.check_etag(call)?;
    let location = incus.state().instance(of)?.location.clone();
    let invalid =
        |refusal: ApiError| ApiError::new(400, format!("Invalid config: {}", refusal.text));
    check_keys(&put.config).map_err(invalid)?;
    let job = job(of, location, "Updating instance");
    let (at, incus, of) = (Arc::clone(incus), Arc::clone(incus), of.clone());
    let work = |_| async move {
        check_live_update(incus.state().instance(&of)?, &put.config)?;
        incus.state().instance(&of)?.lock_for("update")?;
        incus.work().await;
        incus.state().change(&of, |instance| {
            instance.busy = None;
            instance.config = put.config;
            instance.config.retain(|_, value| !value.is_empty());
            instance.devices = put.devices;
            instance.profiles = put.profiles;
            instance.description = put.description;
        });
        // Incus gives a new NIC its MAC address at once, also in a stopped instance.
        incus.state().change(&of, Instance::choose_hwaddrs);
        send_event(&incus, "instance-updated", &of);
        Ok(Value::Null)
    };
    Ok(operation::begin(&at, job, work))
}

/// Incus 6.0.4 can't add memory to a virtual machine that runs.
fn check_live_update(instance: &Instance, config: &Config) -> Result<(), ApiError> {
    let changes_memory = instance.config.get("limits.memory") != config.get("limits.memory");
    if changes_memory && instance.kind == "virtual-machine" && instance.power != Power::Stopped {
        return Err(ApiError::new(500, "Failed updating memory limit"));
    }
    Ok(())
}

/// Renames an instance or moves it to another member.
pub(in super::super) fn post(incus: &Arc<Incus>, of: &Key, call: &Call) -> HandlerResult {
    let post: Post = call.json()?;
    match call.target() {
        Some(target) if post.migration => relocate(incus, of, target, post.live),
        _ => rename(incus, of, &post.name),
    }
}

/// Moves an instance whose member is Offline, if its root disk is on a shared pool. Incus changes only its database.
pub(in super::super) fn take_off_offline_member(
    incus: &Arc<Incus>,
    of: &Key,
    call: &Call,
) -> Option<HandlerResult> {
    let (target, mut state) = (call.target()?, incus.state());
    let instance = state.instances.get(of)?;
    state
        .member(&instance.location)
        .filter(|member| member.is_offline())?;
    let root = instance
        .expanded
        .1
        .values()
        .find(|device| device.get("path").is_some_and(|path| path == "/"))?;
    state
        .pools
        .get(root.get("pool")?)
        .filter(|pool| pool.is_shared())?;
    state.change(of, |instance| {
        (instance.location, instance.power, instance.pid) = (target.to_owned(), Power::Stopped, 0)
    });
    drop(state);
    Some(Ok(operation::begin(
        incus,
        job(of, target.to_owned(), "Migrating instance"),
        |_| async { Ok(Value::Null) },
    )))
}

fn rename(incus: &Arc<Incus>, of: &Key, name: &str) -> HandlerResult {
    let to = key(&of.0, name);
    let location = {
        let mut state = incus.state();
        let location = state.instance(of)?.location.clone();
        if state.instances.contains_key(&to) {
            let text = format!("Name \"{name}\" already in use");
            return Err(ApiError::new(409, text));
        }
        location
    };
    let job = job(of, location, "Renaming instance");
    let (incus, of) = (Arc::clone(incus), of.clone());
    let at = Arc::clone(&incus);
    let work = |_| async move {
        let is_up = incus.state().instance(&of)?.power != Power::Stopped;
        if is_up {
            return Err(ApiError::new(
                500,
                "Renaming of running instance not allowed",
            ));
        }
        incus.state().instance(&of)?.lock_for("rename")?;
        incus.work().await;
        let mut state = incus.state();
        if let Some(mut instance) = state.instances.remove(&of) {
            instance.busy = None;
            instance.set("volatile.apply_template", "rename");
            state.put(to.clone(), instance);
        }
        drop(state);
        send_event(&incus, "instance-renamed", &to);
        Ok(Value::Null)
    };
    Ok(operation::begin(&at, job, work))
}

fn relocate(incus: &Arc<Incus>, of: &Key, target: &str, live: bool) -> HandlerResult {
    let location = {
        let mut state = incus.state();
        state.instance(of)?;
        check_move(&state, &state.instances[of], target, live)?;
        state.instances[of].location.clone()
    };
    let job = Job {
        description: "Migrating instance",
        ..job(of, location, "")
    };
    let (at, incus) = (Arc::clone(incus), Arc::clone(incus));
    let (of, target) = (of.clone(), target.to_owned());
    let work = |_| async move {
        incus.state().instance(&of)?.lock_for("migrate")?;
        incus.work().await;
        incus.state().change(&of, |instance| {
            instance.busy = None;
            instance.location = target;
        });
        send_event(&incus, "instance-migrated", &of);
        Ok(Value::Null)
    };
    Ok(operation::begin(&at, job, work))
}

fn check_move(
    state: &State,
    instance: &Instance,
    target: &str,
    live: bool,
) -> Result<(), ApiError> {
    if !state.has_member(target) {
        return Err(no_member(target));
    }
    if instance.location == target {
        let text = "Requested target server is the same as current server";
        return Err(ApiError::new(400, text));
    }
    if instance.power == Power::Stopped {
        return Ok(());
    }
    if !live {
        let text = "Instance must be stopped to be moved statelessly";
        return Err(ApiError::new(400, text));
    }
    if instance.kind == "virtual-machine" && is_on(&instance.expanded.0, "migration.stateful") {
        Ok(())
    } else {
        Err(ApiError::new(
            400,
            "Instance must be stopped to be moved: it cannot migrate live",
        ))
    }
}

pub(in super::super) fn delete(incus: &Arc<Incus>, of: &Key) -> HandlerResult {
    let location = {
        let mut state = incus.state();
        let instance = state.instance(of)?;
        if instance.power != Power::Stopped {
            return Err(ApiError::new(400, "Instance is running"));
        }
        instance.location.clone()
    };
    let job = job(of, location, "Deleting instance");
    let (at, incus, of) = (Arc::clone(incus), Arc::clone(incus), of.clone());
    let work = |_| async move {
        if is_on(
            &incus.state().instance(&of)?.expanded.0,
            "security.protection.delete",
        ) {
            return Err(ApiError::new(500, "Instance is protected"));
        }
        incus.state().instance(&of)?.lock_for("delete")?;
        incus.work().await;
        send_event(&incus, "instance-deleted", &of);
        let mut state = incus.state();
        state.remove_instance(&of);
        Ok(json!(null))
    };
    Ok(operation::begin(&at, job, work))
}
