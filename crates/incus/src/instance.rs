//! Instances: `/1.0/instances`.
//! Lists use `recursion=1`, because `recursion=2` queries the state of every running instance.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::envelope;
use crate::lenient::{Devices, KeysOf};
use crate::operation::Operation;
use crate::request::{Request, path};

pub mod backup;
mod etag;
pub mod snapshot;
mod state;

pub use etag::{InstanceWithEtag, get_with_etag, remove_devices, update};
pub use state::{Address, Counters, DiskState, InstanceState, InterfaceState};

/// A container or virtual machine.
///
/// If the instance's member is unreachable, Incus reports only name, location, project and type. Config, devices and
/// profiles are then `None`, which is not the same as empty. `Debug` omits the values, which may be secrets.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Instance {
    pub name: String,
    /// `Running`, `Stopped`, `Error` and so on.
    pub status: String,
    pub status_code: u16,
    /// The member that hosts the instance; `none` on a standalone server.
    pub location: String,
    pub project: String,
    /// `container` or `virtual-machine`.
    pub r#type: String,
    pub architecture: String,
    pub created_at: String,
    /// The time of the last start. It is empty or in 1970 if the instance was never started.
    pub last_used_at: String,
    /// Whether Incus deletes the instance when it stops.
    pub ephemeral: bool,
    pub description: String,
    /// The instance's own config, without that of its profiles.
    pub config: Option<BTreeMap<String, String>>,
    /// The instance's own devices, without those of its profiles.
    pub devices: Option<Devices>,
    /// The config merged with that of the profiles.
    pub expanded_config: Option<BTreeMap<String, String>>,
    /// The devices merged with those of the profiles.
    pub expanded_devices: Option<Devices>,
    /// The profiles in order. A later profile overrides an earlier one.
    pub profiles: Option<Vec<String>>,
}

/// The source of a new instance.
#[derive(Debug, Clone, PartialEq)]
pub enum Source {
    /// No image: the instance is empty.
    Empty,
    /// The local image with this fingerprint.
    Fingerprint(String),
    /// The local image with this alias.
    Alias(String),
    /// Another instance with its snapshots, or one snapshot. On the same member, the copy also gets each config key and
    /// device of the source that the request doesn't name.
    Copy {
        /// `INSTANCE` or `INSTANCE/SNAPSHOT`.
        name: String,
        /// Incus needs it for a copy to another member.
        architecture: String,
        /// Whether to update an existing copy, which keeps its settings.
        refresh: bool,
    },
}

/// The body of a request that creates an instance. `Debug` omits the config values, which may be secrets.
#[derive(Clone, PartialEq)]
pub struct InstancePost {
    pub name: String,
    pub description: String,
    /// `container` or `virtual-machine`; empty means container.
    pub r#type: String,
    pub source: Source,
    pub config: BTreeMap<String, String>,
    pub devices: Devices,
    /// The profiles. With `None`, Incus applies the `default` profile.
    pub profiles: Option<Vec<String>>,
    /// Whether to start the instance after creating it.
    pub start: bool,
    /// Whether Incus deletes the instance when it stops.
    pub ephemeral: bool,
}

/// A change of an instance's running state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Start,
    Stop,
    Restart,
    Freeze,
    Unfreeze,
}

/// A command to run in an instance. `Debug` omits the arguments and the variables' values, which may be secrets.
#[derive(Clone, Default, PartialEq)]
pub struct Command {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Environment variables in addition to those of the instance.
    pub environment: BTreeMap<String, String>,
    /// The working folder; empty means root's home.
    pub folder: String,
    pub user: u32,
    pub group: u32,
}

/// Lists a project's instances without their state. This takes 20 seconds while a member is unreachable but not yet
/// marked offline.
pub fn list(project: &str) -> Request<Vec<Instance>> {
    list_as(project)
}

/// Like [`list`], but deserializes each instance as a `T`.
pub fn list_as<T: serde::de::DeserializeOwned>(project: &str) -> Request<Vec<T>> {
    let doing = format!("listing the instances of project {project}");
    Request::get(path(&["instances"]), doing, envelope::list)
        .project(project)
        .recursive()
}

/// Lists the instances of all projects.
pub fn list_everywhere() -> Request<Vec<Instance>> {
    let doing = "listing the instances of all projects";
    Request::get(path(&["instances"]), doing, envelope::list)
        .query("all-projects", "true")
        .recursive()
}

/// Lists the names of a project's instances.
pub fn names(project: &str) -> Request<Vec<String>> {
    let doing = format!("listing the instances of project {project}");
    Request::get(path(&["instances"]), doing, envelope::names).project(project)
}

/// Reads an instance.
pub fn get(project: &str, name: &str) -> Request<Instance> {
    let doing = format!("reading instance {name}");
    Request::get(path(&["instances", name]), doing, envelope::metadata).project(project)
}

/// Creates an instance; add `Request::target` to choose the member.
pub fn create(project: &str, post: &InstancePost) -> Request<Operation> {
    let doing = format!("creating instance {}", post.name);
    Request::post(path(&["instances"]), doing, envelope::operation)
        .project(project)
        .json(post.to_json())
}

/// Sets the given config keys of an instance and keeps the others. An empty value removes a key. Pass the current
/// `description`, because Incus 6.0.4 clears it if a PATCH omits it.
pub fn patch_config(
    project: &str,
    name: &str,
    config: &BTreeMap<String, String>,
    description: &str,
) -> Request<()> {
    let doing = format!("changing the configuration of instance {name}");
    Request::patch(path(&["instances", name]), doing, envelope::nothing)
        .project(project)
        .json(json!({ "config": config, "description": description }))
}

/// Lets Incus delete an instance when it stops. Resends the description, like [`patch_config`].
pub fn make_ephemeral(project: &str, name: &str, description: &str) -> Request<()> {
    let doing = format!("making instance {name} ephemeral");
    Request::patch(path(&["instances", name]), doing, envelope::nothing)
        .project(project)
        .json(json!({ "ephemeral": true, "description": description }))
}

/// Adds or replaces the given devices and config keys of an instance, even while it runs, and keeps the others. An
/// empty value removes a key. Resends the description, like [`patch_config`]. To remove a device, use
/// [`remove_devices`].
pub fn patch_devices(
    project: &str,
    instance: &Instance,
    devices: &Devices,
    config: &BTreeMap<String, String>,
) -> Request<()> {
    let name = &instance.name;
    let doing = format!("changing the devices of instance {name}");
    Request::patch(path(&["instances", name]), doing, envelope::nothing)
        .project(project)
        .json(json!({
            "devices": devices,
            "config": config,
            "description": instance.description,
        }))
}

/// Starts, stops, restarts, freezes or unfreezes an instance. A stop waits up to `timeout`, unless `force` is set.
pub fn set_state(
    project: &str,
    name: &str,
    action: Action,
    timeout: Duration,
    force: bool,
) -> Request<Operation> {
    let doing = match action {
        Action::Start => format!("starting instance {name}"),
        Action::Stop => format!("stopping instance {name}"),
        Action::Restart => format!("restarting instance {name}"),
        Action::Freeze => format!("freezing instance {name}"),
        Action::Unfreeze => format!("unfreezing instance {name}"),
    };
    Request::put(
        path(&["instances", name, "state"]),
        doing,
        envelope::operation,
    )
    .project(project)
    .json(json!({ "action": action, "timeout": timeout.as_secs(), "force": force }))
}

/// Reads the runtime state of an instance, including its addresses.
pub fn state(project: &str, name: &str) -> Request<InstanceState> {
    let doing = format!("reading the state of instance {name}");
    Request::get(
        path(&["instances", name, "state"]),
        doing,
        envelope::metadata,
    )
    .project(project)
}

/// Deletes an instance, which must be stopped.
pub fn delete(project: &str, name: &str) -> Request<Operation> {
    let doing = format!("deleting instance {name}");
    Request::delete(path(&["instances", name]), doing, envelope::operation).project(project)
}

/// Renames an instance, which must be stopped.
pub fn rename(project: &str, name: &str, new_name: &str) -> Request<Operation> {
    let doing = format!("renaming instance {name} to {new_name}");
    Request::post(path(&["instances", name]), doing, envelope::operation)
        .project(project)
        .json(json!({ "name": new_name }))
}

/// Moves an instance to the member that `Request::target` names.
pub fn migrate(project: &str, name: &str, is_live: bool) -> Request<Operation> {
    let doing = format!("migrating instance {name}");
    Request::post(path(&["instances", name]), doing, envelope::operation)
        .project(project)
        .json(json!({ "name": name, "migration": true, "live": is_live }))
}

/// Reads the recent console output of a container, even a stopped one. The next start may overwrite it.
pub fn console_log(project: &str, name: &str) -> Request<String> {
    let doing = format!("reading the console log of instance {name}");
    Request::get(path(&["instances", name, "console"]), doing, envelope::text).project(project)
}

/// Reads one of an instance's log files, such as `lxc.log`, which says why a start failed.
pub fn log_file(project: &str, name: &str, file: &str) -> Request<String> {
    let doing = format!("reading log {file} of instance {name}");
    Request::get(
        path(&["instances", name, "logs", file]),
        doing,
        envelope::text,
    )
    .project(project)
}

/// Runs a command and records its output in log files, which [`crate::exec::exec_recorded`] reads and deletes.
pub fn exec(project: &str, name: &str, command: &Command) -> Request<Operation> {
    let streams = json!({
        "record-output": true,
        "interactive": false,
        "wait-for-websocket": false,
    });
    exec_with(project, name, command, streams)
}

/// Runs a command. `body` is a JSON object with the fields that configure its input and output.
pub(crate) fn exec_with(
    project: &str,
    name: &str,
    command: &Command,
    mut body: Value,
) -> Request<Operation> {
    body["command"] = json!(command.command);
    body["environment"] = json!(command.environment);
    body["cwd"] = json!(command.folder);
    body["user"] = json!(command.user);
    body["group"] = json!(command.group);
    let doing = format!("running a command in instance {name}");
    let path = path(&["instances", name, "exec"]);
    Request::post(path, doing, envelope::operation)
        .project(project)
        .json(body)
}

impl InstancePost {
    /// Returns the request body for a container with default settings.
    pub fn new(name: impl Into<String>, source: Source) -> Self {
        Self {
            name: name.into(),
            description: String::new(),
            r#type: String::new(),
            source,
            config: BTreeMap::new(),
            devices: BTreeMap::new(),
            profiles: None,
            start: false,
            ephemeral: false,
        }
    }

    fn to_json(&self) -> Value {
        let source = match &self.source {
            Source::Empty => json!({ "type": "none" }),
            Source::Fingerprint(fingerprint) => {
                json!({ "type": "image", "fingerprint": fingerprint })
            }
            Source::Alias(alias) => json!({ "type": "image", "alias": alias }),
            Source::Copy { name, refresh, .. } => {
                json!({ "type": "copy", "source": name, "refresh": refresh })
            }
        };
        let kind = match self.r#type.as_str() {
            "" => "container",
            kind => kind,
        };
        let mut body = json!({
            "name": self.name,
            "description": self.description,
            "type": kind,
            "source": source,
            "config": self.config,
            "devices": self.devices,
            "start": self.start,
        });
        if let Source::Copy { architecture, .. } = &self.source {
            body["architecture"] = json!(architecture);
        }
        if self.ephemeral {
            body["ephemeral"] = json!(true);
        }
        if let Some(profiles) = &self.profiles {
            body["profiles"] = json!(profiles);
        }
        body
    }
}

impl fmt::Debug for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Instance")
            .field("name", &self.name)
            .field("status", &self.status)
            .field("location", &self.location)
            .field("project", &self.project)
            .field("config", &self.config.as_ref().map(KeysOf))
            .field("devices", &self.devices.as_ref().map(KeysOf))
            .field("profiles", &self.profiles)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for InstancePost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InstancePost")
            .field("name", &self.name)
            .field("source", &self.source)
            .field("config", &KeysOf(&self.config))
            .field("devices", &KeysOf(&self.devices))
            .field("profiles", &self.profiles)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Command")
            .field("program", &self.command.first())
            .field("environment", &KeysOf(&self.environment))
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
