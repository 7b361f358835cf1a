//! Evacuates, restores and removes members. An evacuation moves instances to other members, but only stops those that
//! have a custom volume. A restore moves them back and starts them.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use super::super::answer::{Answer, ApiError, HandlerResult};
use super::super::call::Call;
use super::super::instance::{Instance, Power, power};
use super::super::operation::{self, Job};
use super::super::state::{Config, Key};
use super::super::{Incus, sleep_unless_zero};
use super::{POWER, boot};

/// How long Incus needs to move one instance.
const MOVE: Duration = Duration::from_secs(3);

/// The key that records the member an instance was evacuated from.
const ORIGIN: &str = "volatile.evacuate.origin";

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    action: String,
}

/// Evacuates or restores a member.
pub(in super::super) fn post_state(incus: &Arc<Incus>, call: &Call, name: &str) -> HandlerResult {
    let post: Post = call.json()?;
    if incus.state().member(name).is_none() {
        return Err(ApiError::new(404, "Cluster member not found"));
    }
    let job = |description| Job {
        description,
        // Evacuations and restores belong to no project.
        project: String::new(),
        location: name.to_owned(),
        resources: Value::Null,
        names_project: false,
    };
    let (at, name) = (Arc::clone(incus), name.to_owned());
    match post.action.as_str() {
        "evacuate" => Ok(operation::begin(
            incus,
            job("Evacuating cluster member"),
            |_| evacuate(at, name),
        )),
        "restore" => Ok(operation::begin(
            incus,
            job("Restoring cluster member"),
            |_| restore(at, name),
        )),
        other => Err(ApiError::new(400, format!("Unknown action \"{other}\""))),
    }
}

fn mark(incus: &Incus, name: &str, is_evacuated: bool) {
    let mut state = incus.state();
    let mut members = state.members.iter_mut();
    if let Some(member) = members.find(|member| member.name == name) {
        member.is_evacuated = is_evacuated;
    }
}

async fn evacuate(incus: Arc<Incus>, name: String) -> Result<Value, ApiError> {
    mark(&incus, &name, true);
    let here = incus.state().located(&name);
    for of in here {
        let Some(instance) = incus.state().instances.get(&of).cloned() else {
            continue;
        };
        let ran = instance.power != Power::Stopped;
        let target = if stays(&instance) {
            None
        } else {
            incus.state().emptiest()
        };
        // If no other member is reachable, the instance only stops.
        let target = target.filter(|target| incus.state().answers(target));
        incus.state().change(&of, |instance| {
            // A restore starts the instances with this value. One that has been stopped since a power cut still has it.
            if ran {
                instance.stop();
                instance.set(POWER, "RUNNING");
            }
            if target.is_some() && !instance.config.contains_key(ORIGIN) {
                instance.set(ORIGIN, &name);
            }
        });
        power::send_event(&incus, "instance-stopped", &of);
        if let Some(target) = target {
            relocate(&incus, &of, &target, ran).await;
        }
    }
    Ok(Value::Null)
}

/// Whether an evacuation stops the instance instead of moving it.
fn stays(instance: &Instance) -> bool {
    let (config, devices) = &instance.expanded;
    let mode = config.get("cluster.evacuate").map(String::as_str);
    let has_volume = |device: &Config| device.contains_key("pool") && device.contains_key("source");
    matches!(mode, Some("stop" | "force-stop")) || devices.values().any(has_volume)
}

async fn relocate(incus: &Arc<Incus>, of: &Key, target: &str, starts: bool) {
    sleep_unless_zero(MOVE).await;
    incus
        .state()
        .change(of, |instance| instance.location = target.to_owned());
    power::send_event(incus, "instance-migrated", of);
    if starts {
        // A failed start does not stop the remaining moves.
        let _ = power::switch_on(incus, of);
    }
}

async fn restore(incus: Arc<Incus>, name: String) -> Result<Value, ApiError> {
    // Incus reports the member as Online as soon as the restore begins.
    mark(&incus, &name, false);
    let resumed = incus.state().stopped_on(&name, boot::was_running);
    for of in resumed {
        power::switch_on(&incus, &of)?;
    }
    let moved: Vec<Key> = {
        let state = incus.state();
        let instances = state.instances.iter();
        let from_here = instances.filter(|(_, one)| one.config.get(ORIGIN) == Some(&name));
        from_here.map(|(of, _)| of.clone()).collect()
    };
    for of in moved {
        let Some(instance) = incus.state().instances.get(&of).cloned() else {
            continue;
        };
        // A busy or unreachable instance is not moved back, and keeps `volatile.evacuate.origin`.
        if instance.busy.is_some() || !incus.state().answers(&instance.location) {
            continue;
        }
        let ran = instance.power != Power::Stopped;
        incus.state().change(&of, Instance::stop);
        relocate(&incus, &of, &name, ran).await;
        incus.state().change(&of, |instance| {
            instance.config.remove(ORIGIN);
        });
    }
    Ok(Value::Null)
}

/// Removes a member. Fails if the member still has instances or volumes, unless `force` is set, which drops them.
pub(in super::super) fn remove(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let mut state = incus.state();
    if state.member(name).is_none() {
        return Err(ApiError::new(404, "Cluster member not found"));
    }
    let is_forced = call.query.get("force").is_some_and(|force| force == "1");
    if is_forced {
        state.instances.retain(|_, one| one.location != name);
        state.volumes.retain(|one| one.location != name);
    }
    let left = state.located(name);
    if !left.is_empty() {
        let names: Vec<String> = left.into_iter().map(|(_, name)| name).collect();
        let text = format!(
            "Node still has the following instances: {}",
            names.join(", ")
        );
        return Err(ApiError::new(400, text));
    }
    if state.volumes.iter().any(|volume| volume.location == name) {
        let text = "Node still has custom volumes";
        return Err(ApiError::new(400, text));
    }
    if let Some(machine) = state.machine(name).filter(|_| !is_forced) {
        if !machine.is_on() {
            return Err(super::does_not_answer(name));
        }
        machine.leave();
    }
    state.forwards.retain(|forward| forward.location != name);
    state.distrust_member(name);
    state.members.retain(|member| member.name != name);
    for bridge in state.networks.values_mut() {
        bridge.member_config.remove(name);
    }
    Ok(Answer::done())
}
