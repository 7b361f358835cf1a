//! Starts and stops instances. Two image properties simulate broken images: `simulator.ends` makes the instance exit
//! soon after it starts, and `simulator.fails` makes the start fail.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::Incus;
use super::super::answer::{ApiError, HandlerResult};
use super::super::call::{Call, object_url};
use super::super::operation::{self, Job, now};
use super::super::state::{Key, State};
use super::{Instance, Power, card, hooks};

/// The uid and gid map of every container.
pub(super) const ID_MAP: &str = r#"[{"Isuid":true,"Isgid":false,"Hostid":1000000,"Nsid":0,"Maprange":1000000000},{"Isuid":false,"Isgid":true,"Hostid":1000000,"Nsid":0,"Maprange":1000000000}]"#;

/// The image property that makes instances exit by themselves. Its value is their console output.
pub(in super::super) const ENDS: &str = "image.simulator.ends";

/// The image property that makes starts fail. Its value is the error text.
const FAILS: &str = "image.simulator.fails";

/// How long an instance with [`ENDS`] runs. Real Incus took this long with an init process that exits immediately.
const EXIT_DELAY: Duration = Duration::from_millis(600);

/// The base for PIDs. The value is arbitrary: each start of an instance only has to get a new PID.
const FIRST_PID: u64 = 1_000;

#[derive(Deserialize, Default)]
#[serde(default)]
struct Put {
    action: String,
    force: bool,
}

/// A start, stop, restart, freeze or unfreeze.
#[derive(Clone, Copy)]
struct PowerChange {
    /// The operation name that appears in "Instance is busy" errors.
    work: &'static str,
    description: &'static str,
    /// The lifecycle event to send afterwards.
    event: &'static str,
}

pub(in super::super) fn set(incus: &Arc<Incus>, of: &Key, call: &Call) -> HandlerResult {
    let put: Put = call.json()?;
    let (work, description, event) = match (put.action.as_str(), put.force) {
        ("start", _) => ("start", "Starting instance", "instance-started"),
        ("stop", false) => ("stop", "Stopping instance", "instance-shutdown"),
        ("stop", true) => ("stop", "Stopping instance", "instance-stopped"),
        ("restart", _) => ("restart", "Restarting instance", "instance-restarted"),
        ("freeze", _) => ("freeze", "Freezing instance", "instance-paused"),
        ("unfreeze", _) => ("unfreeze", "Unfreezing instance", "instance-resumed"),
        (action, _) => return Err(ApiError::new(400, format!("Unknown action: '{action}'"))),
    };
    let act = PowerChange {
        work,
        description,
        event,
    };
    let location = incus.state().instance(of)?.location.clone();
    if work == "start" && is_evacuated(&incus.state(), &location) {
        return Err(evacuated());
    }
    let job = job(of, location, act.description);
    let (at, of) = (Arc::clone(incus), of.clone());
    Ok(operation::begin(incus, job, |_| switch(at, of, act)))
}

/// Whether this member is evacuated, and so neither creates nor starts instances.
pub(super) fn is_evacuated(state: &State, location: &str) -> bool {
    state.member(location).is_some_and(|one| one.is_evacuated)
}

pub(super) fn evacuated() -> ApiError {
    ApiError::new(403, "Cluster member is evacuated")
}

/// Describes an operation on one instance.
pub(in super::super) fn job(
    (project, name): &Key,
    location: String,
    description: &'static str,
) -> Job {
    Job {
        description,
        project: project.clone(),
        location,
        resources: json!({ "instances": [object_url("instances", name, project)] }),
        names_project: false,
    }
}

async fn switch(incus: Arc<Incus>, of: Key, act: PowerChange) -> Result<Value, ApiError> {
    {
        let mut state = incus.state();
        let instance = state.instance(&of)?;
        match (act.work, instance.power) {
            ("start", Power::Running | Power::Frozen) => {
                return Err(ApiError::new(500, "The instance is already running"));
            }
            ("stop" | "restart" | "freeze" | "unfreeze", Power::Stopped) => {
                return Err(ApiError::new(400, "The instance is already stopped"));
            }
            _ => instance.lock_for(act.work)?,
        }
    }
    incus.work().await;
    let starts = matches!(act.work, "start" | "restart");
    let fault = incus.state().instance(&of)?.fault();
    let fault = fault.or_else(|| card::conflict(&incus.state(), &of));
    // The program may have exited since the first check.
    let has_exited = matches!(act.work, "freeze" | "unfreeze")
        && incus.state().instance(&of)?.power == Power::Stopped;
    let exited = has_exited.then(|| ApiError::new(400, "The instance is already stopped"));
    if let Some(why) = fault.filter(|_| starts).or(exited) {
        incus.state().change(&of, |instance| instance.busy = None);
        return Err(why);
    }
    if starts {
        hooks::run(&incus, &of)?;
    }
    incus.state().change(&of, |instance| {
        instance.busy = None;
        match act.work {
            "start" => instance.start(),
            "restart" => {
                instance.stop();
                instance.start();
            }
            "stop" => instance.stop(),
            "freeze" => instance.power = Power::Frozen,
            _ => instance.power = Power::Running,
        }
    });
    send_event(&incus, act.event, &of);
    schedule_exit(&incus, &of);
    if starts {
        super::program::start(&incus, &of);
    }
    Ok(Value::Null)
}

/// Starts an instance immediately, without creating an Incus operation.
pub(in super::super) fn switch_on(incus: &Arc<Incus>, of: &Key) -> Result<(), ApiError> {
    let fault = incus.state().instance(of)?.fault();
    let fault = fault.or_else(|| card::conflict(&incus.state(), of));
    fault.map_or(Ok(()), Err)?;
    hooks::run(incus, of)?;
    incus.state().change(of, Instance::start);
    send_event(incus, "instance-started", of);
    schedule_exit(incus, of);
    super::program::start(incus, of);
    Ok(())
}

/// Schedules the exit of an instance whose image has the [`ENDS`] property.
fn schedule_exit(incus: &Arc<Incus>, of: &Key) {
    let (last_words, pid) = match incus.state().instance(of) {
        Ok(instance) if instance.power == Power::Running => {
            let Some(words) = instance.last_words() else {
                return;
            };
            (words.clone(), instance.pid)
        }
        _ => return,
    };
    let (incus, of) = (Arc::clone(incus), of.clone());
    tokio::spawn(async move {
        tokio::time::sleep(EXIT_DELAY).await;
        // The instance may have been stopped or restarted meanwhile.
        if incus.state().instance(&of).map(|instance| instance.pid) != Ok(pid) {
            return;
        }
        crash(&incus, &of, &last_words);
    });
}

/// Stops an instance as if it had exited by itself, so the lifecycle event names no client as its `requestor`.
pub(in super::super) fn crash(incus: &Incus, of: &Key, last_words: &str) {
    incus.state().change(of, |instance| {
        instance.stop();
        instance.console = format!("{last_words}\n");
    });
    send_event_with(incus, "instance-shutdown", of, false);
}

/// Sends a lifecycle event for a change that a client requested.
pub(in super::super) fn send_event(incus: &Incus, action: &str, of: &Key) {
    send_event_with(incus, action, of, true);
}

/// Sends a lifecycle event, with a requestor if `is_asked_for` is set.
fn send_event_with(incus: &Incus, action: &str, of: &Key, is_asked_for: bool) {
    let location = incus
        .state()
        .instances
        .get(of)
        .map(|one| one.location.clone());
    let (project, name) = of;
    incus.events.lifecycle(
        action,
        &object_url("instances", name, project),
        (project, &location.unwrap_or_default()),
        Some(name),
        is_asked_for,
    );
}

impl Instance {
    /// Returns the output of an instance that exits by itself, because of its image or of the variable `SIMULATOR_ENDS`.
    pub(in super::super) fn last_words(&self) -> Option<&String> {
        self.config
            .get(ENDS)
            .or(self.config.get("environment.SIMULATOR_ENDS"))
    }

    /// Returns the start error of an instance whose image has the [`FAILS`] property.
    fn fault(&self) -> Option<ApiError> {
        let why = self.config.get(FAILS);
        why.map(|why| ApiError::new(500, why.clone()))
    }

    pub(in super::super) fn start(&mut self) {
        self.power = Power::Running;
        self.last_used_at = now();
        self.starts += 1;
        self.pid = FIRST_PID + self.starts;
        self.console.clear();
        self.lxc_log.clear();
        self.config.remove("volatile.apply_template");
        self.config.remove("volatile.last_state.ready");
        self.set("volatile.last_state.power", "RUNNING");
        if self.kind == "container" {
            self.set("volatile.idmap.current", ID_MAP);
        }
        self.started_lxc = self.expanded.0.get("raw.lxc").cloned().unwrap_or_default();
        self.choose_hwaddrs();
    }

    /// Gives each NIC without a MAC address one that it keeps.
    pub(super) fn choose_hwaddrs(&mut self) {
        for (name, device) in &self.expanded.1 {
            if device.get("type").is_some_and(|kind| kind == "nic")
                && !device.contains_key("hwaddr")
            {
                let mut hasher = DefaultHasher::new();
                (self.config.get("volatile.uuid"), name).hash(&mut hasher);
                let [a, b, c, ..] = hasher.finish().to_le_bytes();
                let hwaddr = self.config.entry(format!("volatile.{name}.hwaddr"));
                hwaddr.or_insert_with(|| format!("10:66:6a:{a:02x}:{b:02x}:{c:02x}"));
            }
        }
    }

    pub(in super::super) fn stop(&mut self) {
        self.power = Power::Stopped;
        self.pid = 0;
        self.set("volatile.last_state.power", "STOPPED");
        self.set("volatile.last_state.ready", "false");
    }

    pub(in super::super) fn set(&mut self, key: &str, value: &str) {
        self.config.insert(key.to_owned(), value.to_owned());
    }
}
