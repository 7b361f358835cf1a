//! Validates the attributes of `homelab_app` and converts them to an [`AppSpec`]. Reports all issues at once.
//! Skips unknown values, because the same checks run again once OpenTofu knows them.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::AppSpec;
use crate::agent::DeclaredAgentSettings;
use crate::app::noun::Noun;
use crate::value::given::Given;
use crate::value::input::without_nulls;
use crate::value::issue::{Issue, attribute};
use crate::value::name;

pub use file::DeclaredFile;
pub use lan::{DeclaredLan, DeclaredLanNetwork};
pub use mount::{DeclaredMount, DeclaredTmpfs};
pub use needs::Needs;
pub use networking::DeclaredNetworking;
pub use reload::DeclaredReload;
pub use root_disk::DeclaredRootDisk;
pub use share::DeclaredShare;
pub use stack::is_host_name;

mod check;
mod check_address;
mod devices_everywhere;
mod disk_image;
mod exclusive;
pub mod file;
pub mod health;
mod image;
mod kind;
mod lan;
pub mod mount;
mod needs;
mod networking;
pub mod parse;
pub mod paths;
pub mod process;
mod protection;
mod reload;
mod root_disk;
pub mod secrets;
pub mod service;
mod share;
mod stack;
#[cfg(test)]
mod tests;
mod track;
mod type_specific;
mod vm_devices;
mod volume;
pub mod workload;
mod write_once;

/// A map of strings in which each value can be null or unknown.
pub type GivenMap = BTreeMap<String, Given<String>>;

/// The limit for `replicas`. It keeps `APP-ORDINAL-gGENERATION` within the 63 characters of an instance name.
pub const MAX_REPLICAS: u32 = 999;

/// The attributes of `homelab_app` as the user wrote them, before validation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Declared {
    /// The word that messages use for the resource.
    #[serde(skip)]
    pub noun: Noun,
    pub name: Given<String>,
    pub r#type: Given<String>,
    pub replicas: Given<String>,
    pub image: Given<DeclaredImage>,
    pub workload: Given<DeclaredWorkload>,
    pub health: Given<DeclaredHealth>,
    pub service: Given<DeclaredService>,
    #[serde(default, deserialize_with = "without_nulls")]
    pub volumes: Given<BTreeMap<String, Given<DeclaredVolume>>>,
    pub root_disk: Given<DeclaredRootDisk>,
    pub placement: Given<DeclaredPlacement>,
    pub live_migration: Given<bool>,
    /// The names in `secrets_wo`. The values stay out of this struct.
    #[serde(skip)]
    pub secrets: Given<BTreeSet<String>>,
    #[serde(rename = "secrets_wo_version")]
    pub secrets_version: Given<u64>,
    /// The names in `node_secrets_wo`, by machine.
    #[serde(skip)]
    pub node_secrets: Given<BTreeMap<String, Given<BTreeSet<String>>>>,
    #[serde(rename = "node_secrets_wo_version")]
    pub node_secrets_version: Given<u64>,
    /// The secrets whose value contains a line break or a NUL, by machine and name.
    #[serde(skip)]
    pub multiline_secrets: BTreeSet<(Option<String>, String)>,
    pub alloy: Given<DeclaredAlloy>,
    pub primary: Given<String>,

    pub socket: Given<String>,
    #[serde(skip)]
    pub agent_settings: DeclaredAgentSettings,
    #[serde(default, deserialize_with = "without_nulls")]
    pub files: Given<BTreeMap<String, Given<DeclaredFile>>>,
    #[serde(default, deserialize_with = "without_nulls")]
    pub mounts: Given<BTreeMap<String, Given<DeclaredMount>>>,
    pub stack: Given<String>,
    pub aliases: Given<Vec<Given<String>>>,
    pub needs: Given<Vec<Given<String>>>,
    #[serde(skip)]
    pub networking: DeclaredNetworking,
    #[serde(skip)]
    pub protection: crate::protection::declared::DeclaredProtection,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredService {
    pub ports: Given<Vec<Given<String>>>,
    pub address: Given<String>,
    pub drain: Given<String>,
}

/// An element of `volumes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredVolume {
    pub class: Given<String>,
    pub pool: Given<String>,
    pub path: Given<String>,
    pub size: Given<String>,
    pub owner: Given<String>,
    pub from_stack: Given<String>,
    pub subpath: Given<String>,
    pub read_only: Given<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredPlacement {
    pub group: Given<String>,
    pub member: Given<String>,
    pub allow_stop: Given<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredAlloy {
    #[serde(default, deserialize_with = "without_nulls")]
    pub destinations: Given<BTreeMap<String, Given<DeclaredDestination>>>,
}

/// An element of `alloy.destinations`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredDestination {
    pub loki_url: Given<String>,
    pub prometheus_url: Given<String>,
    pub username: Given<String>,
    pub password_secret: Given<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredImage {
    pub reference: Given<String>,
    pub server: Given<String>,
    pub protocol: Given<String>,
    pub alias: Given<String>,
    pub fingerprint: Given<String>,
    pub file: Given<String>,
    pub url: Given<String>,
    pub checksum: Given<String>,
    pub track: Given<String>,
    pub min_age: Given<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredWorkload {
    pub kind: Given<String>,
    pub config: Given<GivenMap>,
    #[serde(default, deserialize_with = "without_nulls")]
    pub devices: Given<BTreeMap<String, Given<GivenMap>>>,
    pub devices_everywhere: Given<Vec<Given<String>>>,
    pub profiles: Given<Vec<Given<String>>>,
    pub environment: Given<GivenMap>,
    pub entrypoint: Given<Vec<Given<String>>>,
    pub command: Given<Vec<Given<String>>>,
    pub user: Given<String>,
    pub working_dir: Given<String>,
    pub stop_signal: Given<String>,
    pub init: Given<bool>,
    pub hostname: Given<String>,
    pub extra_hosts: Given<GivenMap>,
    pub groups: Given<Vec<Given<String>>>,
    pub tty: Given<bool>,
    pub stop_grace_period: Given<String>,
    pub logs: Given<String>,
    pub shm_size: Given<String>,
    #[serde(default, deserialize_with = "without_nulls")]
    pub tmpfs: Given<BTreeMap<String, Given<DeclaredTmpfs>>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredHealth {
    pub check: Given<DeclaredCheck>,
    pub min_healthy_time: Given<String>,
    pub healthy_deadline: Given<String>,
    pub interval: Given<String>,
    pub on_failure: Given<String>,
    pub address: Given<String>,
}

/// The attribute `health.check`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredCheck {
    pub running: Given<()>,
    pub image: Given<()>,
    pub exec: Given<DeclaredExec>,
    pub http: Given<DeclaredHttp>,
    pub tcp: Given<DeclaredTcp>,
    pub heartbeat_file: Given<DeclaredHeartbeatFile>,
}

/// The attribute `health.check.exec`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredExec {
    pub command: Given<Vec<Given<String>>>,
    pub timeout: Given<String>,
}

/// The attribute `health.check.http`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredHttp {
    pub port: Given<u64>,
    pub path: Given<String>,
}

/// The attribute `health.check.tcp`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredTcp {
    pub port: Given<u64>,
}

/// The attribute `health.check.heartbeat_file`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredHeartbeatFile {
    pub path: Given<String>,
}

/// The reason why a declaration can't be converted to a spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpecError {
    /// The declaration is invalid.
    Refused(Vec<Issue>),
    /// A value is not known until apply.
    Unknown,
}

impl Declared {
    /// Returns all issues in the known values.
    pub fn check(&self) -> Vec<Issue> {
        self.read().1
    }

    /// Converts the declaration to a spec. Fails if a value is invalid or still unknown.
    pub fn spec(&self) -> Result<AppSpec, SpecError> {
        match self.read() {
            (_, issues) if !issues.is_empty() => Err(SpecError::Refused(issues)),
            (Some(spec), _) => Ok(spec),
            (None, _) => Err(SpecError::Unknown),
        }
    }

    /// Reads every attribute, so that one issue doesn't hide another. An unknown value gives `None` and no issue.
    fn read(&self) -> (Option<AppSpec>, Vec<Issue>) {
        let mut issues = Vec::new();
        let name = self.read_name(&mut issues);
        let r#type = kind::read_type(&self.r#type, &mut issues);
        let replicas = kind::read_replicas(self, r#type, &mut issues);
        let image = image::read(&self.image, r#type, &mut issues);
        let image = track::read(self, r#type, image, &mut issues);
        let workload = workload::read(self, &mut issues);
        let workload =
            workload.map(|one| type_specific::default_agent_profiles(one, image.as_ref()));
        image::check_kind(image.as_ref(), workload.as_ref(), &mut issues);
        disk_image::check_kind(self, &mut issues);
        process::check_image(self, image.as_ref(), &mut issues);
        let health = health::read(&self.health, r#type, &mut issues);
        check_address::check_one_workload(self, r#type, replicas, &mut issues);
        let service = service::read(&self.service, r#type, &mut issues);
        let volumes = volume::read(self, r#type, &mut issues);
        let root_disk = root_disk::read(self, r#type, replicas, image.as_ref(), &mut issues);
        exclusive::check(self, r#type, replicas, &mut issues);
        let placement = kind::read_placement(self, &mut issues);
        let live_migration = kind::read_live_migration(self, &mut issues);
        vm_devices::check(self, &mut issues);
        let secrets = secrets::read(self, &mut issues);
        secrets::check_lines(self, r#type, &mut issues);
        secrets::check_metrics(self, r#type, &mut issues);
        type_specific::check_kind(self, r#type, &mut issues);
        let node_secrets = secrets::read_node_secrets(self, &mut issues);
        let params = type_specific::read_params(self, r#type, &mut issues);
        let destinations = type_specific::read_destinations(self, r#type, &mut issues);
        let primary = type_specific::read_primary(self, r#type, &mut issues);
        let files = file::read(self, image.as_ref(), &mut issues);
        let mounts = mount::read(self, &mut issues);
        paths::check(self, &mut issues);
        let stack = stack::read(self, r#type, replicas, &mut issues);
        let aliases = stack::read_aliases(self, r#type, &mut issues);
        let stack_volumes = stack::read_volumes(self, r#type, &mut issues);
        let protection = protection::read(self, replicas, &mut issues);
        let devices_everywhere = devices_everywhere::read(self, &mut issues);
        let networking = networking::read(self, &mut issues);
        let health = health.map(|health| lan::with_check_address(health, networking.as_ref()));
        networking::check(self, r#type, replicas, image.as_ref(), &mut issues);
        let agent_settings = self.agent_settings.read(&mut issues);
        let needs = needs::read(self, r#type, &mut issues);
        let spec = || {
            agent_settings?;
            needs?;
            Some(AppSpec {
                name: name?,
                r#type: r#type?,
                replicas: replicas?,
                image: image?,
                workload: workload?,
                health: health?,
                volumes: volumes?,
                placement: placement?,
                live_migration: live_migration?,
                secrets: secrets?,
                node_secrets: node_secrets?,
                secrets_revision: None,
                adopts: Vec::new(),
                params: params?,
                destinations: destinations?,
                primary: primary?,
                service: service?,
                files: files?,
                mounts: mounts?,
                stack: stack?,
                aliases: aliases?,
                stack_volumes: stack_volumes?,
                has_own_bridge: false,
                is_isolated: false,
                protection: protection?,
                devices_everywhere: devices_everywhere?,
                networking: networking?,
                root_disk: root_disk?,
            })
        };
        (spec(), issues)
    }

    fn is_vm(&self) -> bool {
        let kind = self
            .workload
            .known()
            .and_then(|workload| workload.kind.known());
        kind.is_some_and(|kind| kind == "vm")
    }

    fn read_name(&self, issues: &mut Vec<Issue>) -> Option<String> {
        let text = self.name.known()?;
        issues.extend(name::issue(attribute("name"), self.noun.as_str(), text));
        Some(text.clone())
    }
}
