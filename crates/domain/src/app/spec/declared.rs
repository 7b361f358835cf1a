//! What a user declared about an app, checked as a whole: every issue at once, each at its attribute.
//!
//! Before: `provider/src/resources/app/model.rs` reads the configuration. After: [`AppSpec`], normalised, once
//! everything is known. Unknown values are left alone: the same checks run again when they are known.

mod check;
mod curated;
mod exclusive;
mod file;
mod health;
mod image;
mod kind;
mod mount;
pub(crate) mod parse;
mod paths;
mod process;
mod secrets;
mod service;
mod stack;
mod volume;
mod workload;

use std::collections::{BTreeMap, BTreeSet};

use super::AppSpec;
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute};
use crate::value::name;

pub use file::DeclaredFile;
pub use mount::{DeclaredMount, DeclaredTmpfs};

#[cfg(test)]
mod tests;

/// A map of texts, each with its own answer.
pub type GivenMap = BTreeMap<String, Given<String>>;

/// Most workloads of one app: the ordinal and the generation must fit into an Incus instance name beside a name
/// of 48 characters.
pub const MOST_REPLICAS: u32 = 999;

/// An app as it stands in a configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Declared {
    /// `name`
    pub name: Given<String>,
    /// `type`
    pub r#type: Given<String>,
    /// `replicas`
    pub replicas: Given<String>,
    /// `image`
    pub image: Given<DeclaredImage>,
    /// `workload`
    pub workload: Given<DeclaredWorkload>,
    /// `health`
    pub health: Given<DeclaredHealth>,
    /// `service`
    pub service: Given<DeclaredService>,
    /// `volumes`
    pub volumes: Given<BTreeMap<String, Given<DeclaredVolume>>>,
    /// `placement`
    pub placement: Given<DeclaredPlacement>,
    /// `live_migration`
    pub live_migration: Given<bool>,
    /// `secrets_wo`: the names alone, since nothing may hold the values.
    pub secrets: Given<BTreeSet<String>>,
    /// `secrets_wo_version`
    pub secrets_version: Given<u64>,
    /// `node_secrets_wo`: the names alone, by machine.
    pub node_secrets: Given<BTreeMap<String, Given<BTreeSet<String>>>>,
    /// `node_secrets_wo_version`
    pub node_secrets_version: Given<u64>,
    /// Which secrets, by machine and name, have a line break or a NUL in them.
    pub of_many_lines: BTreeSet<(Option<String>, String)>,
    /// `params`
    pub params: Given<GivenMap>,
    /// `alloy`
    pub alloy: Given<DeclaredAlloy>,
    /// `primary`
    pub primary: Given<String>,
    /// `joiner_key_wo`: whether there is one.
    pub joiner_key: Given<()>,
    /// `joiner_key_wo_version`
    pub joiner_key_version: Given<u64>,
    /// `socket`
    pub socket: Given<String>,
    /// `files`
    pub files: Given<BTreeMap<String, Given<DeclaredFile>>>,
    /// `mounts`
    pub mounts: Given<BTreeMap<String, Given<DeclaredMount>>>,
    /// `stack`
    pub stack: Given<String>,
    /// `aliases`
    pub aliases: Given<Vec<Given<String>>>,
}

/// `service`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredService {
    /// `service.ports`
    pub ports: Given<Vec<Given<String>>>,
    /// `service.address`
    pub address: Given<String>,
    /// `service.drain`
    pub drain: Given<String>,
}

/// `volumes[…]`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredVolume {
    /// `volumes[…].class`
    pub class: Given<String>,
    /// `volumes[…].pool`
    pub pool: Given<String>,
    /// `volumes[…].path`
    pub path: Given<String>,
    /// `volumes[…].size`
    pub size: Given<String>,
    /// `volumes[…].owner`
    pub owner: Given<String>,
    /// `volumes[…].from_stack`
    pub from_stack: Given<String>,
    /// `volumes[…].read_only`
    pub read_only: Given<bool>,
}

/// `placement`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredPlacement {
    /// `placement.group`
    pub group: Given<String>,
    /// `placement.member`
    pub member: Given<String>,
}

/// `alloy`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredAlloy {
    /// `alloy.destinations`
    pub destinations: Given<BTreeMap<String, Given<DeclaredDestination>>>,
}

/// `alloy.destinations[…]`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredDestination {
    /// `alloy.destinations[…].loki_url`
    pub loki_url: Given<String>,
    /// `alloy.destinations[…].prometheus_url`
    pub prometheus_url: Given<String>,
    /// `alloy.destinations[…].username`
    pub username: Given<String>,
    /// `alloy.destinations[…].password_secret`
    pub password_secret: Given<String>,
}

/// `image`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredImage {
    /// `image.reference`
    pub reference: Given<String>,
    /// `image.server`
    pub server: Given<String>,
    /// `image.protocol`
    pub protocol: Given<String>,
    /// `image.alias`
    pub alias: Given<String>,
    /// `image.fingerprint`
    pub fingerprint: Given<String>,
    /// `image.track`
    pub track: Given<String>,
}

/// `workload`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredWorkload {
    /// `workload.kind`
    pub kind: Given<String>,
    /// `workload.config`
    pub config: Given<GivenMap>,
    /// `workload.devices`
    pub devices: Given<BTreeMap<String, Given<GivenMap>>>,
    /// `workload.profiles`
    pub profiles: Given<Vec<Given<String>>>,
    /// `workload.environment`
    pub environment: Given<GivenMap>,
    /// `workload.entrypoint`
    pub entrypoint: Given<Vec<Given<String>>>,
    /// `workload.command`
    pub command: Given<Vec<Given<String>>>,
    /// `workload.user`
    pub user: Given<String>,
    /// `workload.working_dir`
    pub working_dir: Given<String>,
    /// `workload.stop_signal`
    pub stop_signal: Given<String>,
    /// `workload.stop_grace_period`
    pub stop_grace_period: Given<String>,
    /// `workload.shm_size`
    pub shm_size: Given<String>,
    /// `workload.tmpfs`
    pub tmpfs: Given<BTreeMap<String, Given<DeclaredTmpfs>>>,
}

/// `health`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredHealth {
    /// `health.check`
    pub check: Given<DeclaredCheck>,
    /// `health.min_healthy_time`
    pub min_healthy_time: Given<String>,
    /// `health.healthy_deadline`
    pub healthy_deadline: Given<String>,
}

/// `health.check`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredCheck {
    /// `health.check.running`
    pub running: Given<()>,
    /// `health.check.exec`
    pub exec: Given<DeclaredExec>,
    /// `health.check.http`
    pub http: Given<DeclaredHttp>,
    /// `health.check.tcp`
    pub tcp: Given<DeclaredTcp>,
    /// `health.check.heartbeat_file`
    pub heartbeat_file: Given<DeclaredHeartbeatFile>,
}

/// `health.check.exec`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredExec {
    /// `health.check.exec.command`
    pub command: Given<Vec<Given<String>>>,
    /// `health.check.exec.timeout`
    pub timeout: Given<String>,
}

/// `health.check.http`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredHttp {
    /// `health.check.http.port`
    pub port: Given<u64>,
    /// `health.check.http.path`
    pub path: Given<String>,
}

/// `health.check.tcp`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredTcp {
    /// `health.check.tcp.port`
    pub port: Given<u64>,
}

/// `health.check.heartbeat_file`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredHeartbeatFile {
    /// `health.check.heartbeat_file.path`
    pub path: Given<String>,
}

/// Why a declaration is not a spec yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotASpec {
    /// It is wrong, in all these ways.
    Refused(Vec<Issue>),
    /// A part of it will only be known later.
    Unknown,
}

impl Declared {
    /// Everything that is wrong with what is known.
    pub fn check(&self) -> Vec<Issue> {
        self.read().1
    }

    /// The normalised declaration.
    ///
    /// # Errors
    /// If something is wrong, or not known yet.
    pub fn spec(&self) -> Result<AppSpec, NotASpec> {
        match self.read() {
            (_, issues) if !issues.is_empty() => Err(NotASpec::Refused(issues)),
            (Some(spec), _) => Ok(spec),
            (None, _) => Err(NotASpec::Unknown),
        }
    }

    /// Reads every part, so that no issue hides another; a part that is not known gives `None` and no issue.
    fn read(&self) -> (Option<AppSpec>, Vec<Issue>) {
        let mut issues = Vec::new();
        let name = self.read_name(&mut issues);
        let r#type = kind::read_type(&self.r#type, &mut issues);
        let replicas = kind::read_replicas(self, r#type, &mut issues);
        let image = image::read(&self.image, r#type, &mut issues);
        let workload = workload::read(self, &mut issues);
        let workload = workload.map(|one| curated::without_network(one, image.as_ref()));
        image::check_kind(image.as_ref(), workload.as_ref(), &mut issues);
        process::check_image(self, image.as_ref(), &mut issues);
        let health = health::read(&self.health, &mut issues);
        let service = service::read(&self.service, r#type, &mut issues);
        let volumes = volume::read(self, r#type, &mut issues);
        exclusive::check(self, r#type, replicas, &mut issues);
        let placement = kind::read_placement(self, &mut issues);
        let live_migration = kind::read_live_migration(self, &mut issues);
        let secrets = secrets::read(self, &mut issues);
        secrets::check_lines(self, r#type, &mut issues);
        secrets::check_metrics(self, r#type, &mut issues);
        curated::check_kind(self, r#type, &mut issues);
        let node_secrets = secrets::read_of_nodes(self, &mut issues);
        let params = curated::read_params(self, r#type, &mut issues);
        let destinations = curated::read_destinations(self, r#type, &mut issues);
        let primary = curated::read_primary(self, r#type, &mut issues);
        let files = file::read(self, &mut issues);
        let mounts = mount::read(self, &mut issues);
        paths::check(self, &mut issues);
        let stack = stack::read(self, r#type, replicas, &mut issues);
        let aliases = stack::read_aliases(self, r#type, &mut issues);
        let stack_volumes = stack::read_volumes(self, r#type, &mut issues);
        let spec = || {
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
        issues.extend(name::issue(attribute("name"), "app", text));
        Some(text.clone())
    }
}
