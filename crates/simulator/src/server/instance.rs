//! The instance record, and the endpoints that read instances. Each record caches its JSON, so that listing ten
//! thousand instances only copies bytes.

pub(super) mod card;
pub(super) mod change;
mod check;
mod copy;
pub(super) mod create;
mod hooks;
pub(super) mod inside;
pub(super) mod power;
pub(super) mod program;
pub(super) mod sftp;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use http::header::ETAG;
use serde::Serialize;
use serde_json::json;

use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::operation::now;
use super::state::{ARCHITECTURE, Config, Devices, Key, NEVER, State, key};
use super::{Incus, member};

#[derive(Clone, Default)]
pub(super) struct Instance {
    /// `container` or `virtual-machine`.
    pub(super) kind: String,
    pub(super) location: String,
    pub(super) description: String,
    pub(super) config: Config,
    pub(super) devices: Devices,
    pub(super) profiles: Vec<String>,
    pub(super) created_at: String,
    pub(super) last_used_at: String,
    pub(super) power: Power,
    /// The name of the operation that currently locks the instance.
    pub(super) busy: Option<&'static str>,
    /// The host PID of the init process; 0 when stopped.
    pub(super) pid: u64,
    /// The number of starts.
    pub(super) starts: u64,
    /// The value of `raw.lxc` at the last start. A later change has no effect until the next one.
    pub(super) started_lxc: String,
    /// The file `lxc.log`, which only a missing share and the exit of a simulated program write to.
    pub(super) lxc_log: String,
    /// The files written through the API, by path.
    pub(super) files: BTreeMap<String, inside::File>,
    /// The recorded output of commands, by log file name.
    pub(super) outputs: BTreeMap<String, Bytes>,
    pub(super) console: String,
    /// The id of its storage volume. Most instances have none, because no request asks for it.
    pub(super) root_volume: Option<u64>,
    /// What tests have written to the root disk before it has got that volume.
    pub(super) records: BTreeSet<u64>,
    /// The configuration and devices, merged with those of the profiles.
    pub(super) expanded: (Config, Devices),
    rendered: Bytes,
}

/// The `last_used_at` of an instance that was never started.
const NEVER_USED: &str = "1970-01-01T00:00:00Z";

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Power {
    #[default]
    Stopped,
    Running,
    Frozen,
}

#[derive(Serialize)]
struct Shown<'a> {
    architecture: &'a str,
    config: &'a Config,
    devices: &'a Devices,
    ephemeral: bool,
    profiles: &'a [String],
    stateful: bool,
    description: &'a str,
    created_at: &'a str,
    expanded_config: &'a Config,
    expanded_devices: &'a Devices,
    name: &'a str,
    status: &'a str,
    status_code: u16,
    last_used_at: &'a str,
    location: &'a str,
    r#type: &'a str,
    project: &'a str,
}

impl Power {
    /// Returns the Incus status and status code.
    pub(super) fn shown(self) -> (&'static str, u16) {
        match self {
            Self::Stopped => ("Stopped", 102),
            Self::Running => ("Running", 103),
            Self::Frozen => ("Frozen", 110),
        }
    }
}

impl Instance {
    pub(super) fn new(kind: &str, location: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            location: location.to_owned(),
            created_at: now(),
            last_used_at: NEVER_USED.to_owned(),
            ..Self::default()
        }
    }

    /// Stores the expanded configuration and devices, and refreshes the cached JSON.
    pub(super) fn render(&mut self, (project, name): &Key, config: Config, devices: Devices) {
        self.expanded = (config, devices);
        let (status, status_code) = self.power.shown();
        let shown = Shown {
            architecture: ARCHITECTURE,
            config: &self.config,
            devices: &self.devices,
            ephemeral: false,
            profiles: &self.profiles,
            stateful: false,
            description: &self.description,
            created_at: &self.created_at,
            expanded_config: &self.expanded.0,
            expanded_devices: &self.expanded.1,
            name,
            status,
            status_code,
            last_used_at: &self.last_used_at,
            location: &self.location,
            r#type: &self.kind,
            project,
        };
        // Serialising maps with string keys cannot fail.
        self.rendered = serde_json::to_vec(&shown).unwrap_or_default().into();
    }

    /// Returns the list entry of an instance whose member is unreachable.
    fn unreachable_entry(&self, (project, name): &Key) -> Bytes {
        let shown = json!({
            "architecture": "", "config": null, "devices": null, "ephemeral": false, "profiles": null,
            "stateful": false, "description": "", "created_at": NEVER, "expanded_config": null,
            "expanded_devices": null, "name": name, "status": "Error", "status_code": 400, "last_used_at": NEVER,
            "location": self.location, "type": self.kind, "project": project,
        });
        shown.to_string().into()
    }

    fn etag(&self) -> String {
        super::etag::of(&(&self.expanded, &self.profiles))
    }

    /// Fails if the request has an ETag from before the instance's last change.
    fn check_etag(&self, call: &Call) -> Result<(), ApiError> {
        super::etag::check(call, &self.etag())
    }

    /// Locks the instance for an operation. Fails if another operation holds the lock.
    pub(super) fn lock_for(&mut self, work: &'static str) -> Result<(), ApiError> {
        if let Some(busy) = self.busy {
            let text = format!(
                "Failed to create instance {work} operation: Instance is busy running a \"{busy}\" operation"
            );
            return Err(ApiError::new(500, text));
        }
        self.busy = Some(work);
        Ok(())
    }
}

impl State {
    /// Returns an instance, or a 404 error.
    pub(super) fn instance(&mut self, of: &Key) -> Result<&mut Instance, ApiError> {
        let found = self.instances.get_mut(of);
        found.ok_or_else(not_found)
    }
}

pub(super) fn not_found() -> ApiError {
    ApiError::new(404, "Instance not found")
}

pub(super) fn requested_key(call: &Call, name: &str) -> Key {
    key(call.project(), name)
}

/// Lists the instances of one project or of all. An unknown project gives an empty list.
pub(super) async fn list(incus: &Incus, call: &Call) -> HandlerResult {
    if call.is_recursive() {
        member::wait_for_silent_members(incus).await;
    }
    let project = (!call.all_projects()).then(|| call.project());
    let mut state = incus.state();
    let omitted = state.omitted.take();
    let instances = state.instances_of(project);
    let instances = instances.filter(|(_, one)| Some(&one.location) != omitted.as_ref());
    Ok(if call.is_recursive() {
        let shown = instances.map(|(of, instance)| {
            if state.answers(&instance.location) {
                instance.rendered.clone()
            } else {
                instance.unreachable_entry(of)
            }
        });
        let shown: Vec<Bytes> = shown.collect();
        Answer::list(shown.iter().map(|one| &one[..]))
    } else {
        let of = |(project, name): &Key| object_url("instances", name, project);
        Answer::sync(&instances.map(|(key, _)| of(key)).collect::<Vec<_>>())
    })
}

/// Returns the true state of all instances, including those on unreachable members.
pub(super) fn list_unfiltered(incus: &Incus) -> Bytes {
    let state = incus.state();
    let instances = state.instances.values();
    Answer::list(instances.map(|instance| &instance.rendered[..])).body
}

/// Waits until the instance's member is reachable. Fails if the member stays unreachable for too long.
pub(super) async fn reach(incus: &Incus, of: &Key) -> Result<(), ApiError> {
    let found = incus
        .state()
        .instances
        .get(of)
        .map(|one| one.location.clone());
    match found {
        Some(location) => member::reach(incus, &location).await,
        None => Ok(()),
    }
}

pub(super) fn get(incus: &Incus, of: &Key) -> HandlerResult {
    let mut state = incus.state();
    let instance = state.instance(of)?;
    let mut answer = Answer::rendered(&[&instance.rendered]);
    answer.headers.push((ETAG, instance.etag()));
    Ok(answer)
}

pub(super) use status::state;
