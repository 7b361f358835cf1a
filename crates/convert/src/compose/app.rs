//! A service while it becomes a `homelab_app` or a `homelab_job`.

use std::collections::HashMap;

use super::context::Context;
use super::converted::{ConvertedService, ConvertedVolume};
use super::label::host_label;
use super::text::Text;
use super::variables::secrets_file;
use crate::hcl::{Attribute, Block, Expr, Names, Object};
use crate::report::{Diagnostic, Location, Result};
use crate::yaml::{Fields, Node};

/// The order of the attributes in the result.
const ORDER: &[&str] = &[
    "name",
    "replicas",
    "stack",
    "aliases",
    "placement",
    "image",
    "service",
    "lan",
    "network_of",
    "private_networks",
    "private_aliases",
    "workload",
    "volumes",
    "mounts",
    "files",
    "secrets_wo",
    "secrets_wo_version",
    "health",
    "needs",
    "depends_on",
];

/// The resource that a service becomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    App,
    Job,
}

pub(super) struct App<'a> {
    /// The name of the service.
    pub(super) service: &'a str,
    pub(super) node: &'a Node,
    pub(super) fields: Fields<'a>,
    /// The service as a name of HCL.
    pub(super) label: String,
    resource: String,
    pub(super) name: String,
    pub(super) role: Role,
    /// The lines above the resource.
    pub(super) comments: Vec<String>,
    pub(super) body: Object,
    /// The variables of the process that are no secrets.
    pub(super) environment: HashMap<String, Text>,
    /// Variables with more secrets, which `secrets_wo` overrides.
    pub(super) secret_maps: Vec<Expr>,
    /// The names of devices and volumes, which share a namespace in Incus.
    pub(super) device_names: Names,
    /// The names that a secret for a file or a share can't have: those of the variables, and of other such secrets.
    pub(super) secret_names: Names,
    /// The first setting that only one member can satisfy.
    pub(super) member_setting: Option<Location>,
    /// The hosts at which its settings expect a Docker engine.
    pub(super) engines: Vec<(String, Location)>,
    /// Whether a setting has the name `host.docker.internal`.
    pub(super) names_docker_host: bool,
    pub(super) volumes: Vec<ConvertedVolume>,
    /// The paths in the container whose source is one of the user's on the member.
    pub(super) member_paths: Vec<String>,
}

impl<'a> App<'a> {
    pub(super) fn new(
        service: &'a str,
        node: &'a Node,
        label: String,
        name: String,
        context: &Context<'_>,
    ) -> Result<Self> {
        let body = Object::default()
            .with("name", name.as_str())
            .with("type", "generic-exclusive")
            .with("replicas", Expr::Number(1));
        let mut device_names = Names::default();
        for taken in ["root", "eth0", "eth1"] {
            device_names.claim(taken, '-');
        }
        Ok(Self {
            service,
            node,
            fields: Fields::of(node)?,
            resource: context.qualify(&label),
            label,
            name,
            role: Role::App,
            comments: Vec::new(),
            body,
            environment: HashMap::new(),
            secret_maps: Vec::new(),
            device_names,
            secret_names: Names::default(),
            member_setting: None,
            engines: Vec::new(),
            names_docker_host: false,
            volumes: Vec::new(),
            member_paths: Vec::new(),
        })
    }

    /// Calls `convert` if the service has `key`, and reports its error.
    pub(super) fn convert<T>(
        &mut self,
        key: &'static str,
        context: &mut Context<'_>,
        convert: impl FnOnce(&mut Self, &'a Node, &mut Context<'_>) -> Result<T>,
    ) -> Option<T> {
        let node = self.fields.take(key)?;
        let result = convert(self, node, context);
        context.report.ok(result)
    }

    /// Returns the error for a service that can't work as it is written.
    pub(super) fn refuse(
        &self,
        location: &Location,
        reason: &str,
        alternative: &str,
    ) -> Diagnostic {
        let service = self.service;
        Diagnostic::error(
            location,
            format!(
                "The service {service} {reason}. {alternative}, or convert the rest with `--skip {service}`."
            ),
        )
    }

    pub(super) fn workload(&mut self) -> &mut Object {
        self.body.child("workload")
    }

    /// Sets a key of Incus.
    pub(super) fn config(&mut self, key: &str, value: impl Into<Expr>) -> &mut Attribute {
        self.workload().child("config").set(key, value)
    }

    /// Adds a device of Incus under a free name.
    pub(super) fn device(&mut self, name: &str, device: Object) -> &mut Attribute {
        let name = self.device_names.claim(&host_label(name, "device"), '-');
        self.workload().child("devices").set(&name, device)
    }

    /// Like [`Self::device`] for a device that equal machines all have, so that it ties the app to no member.
    pub(super) fn device_everywhere(&mut self, name: &str, device: Object) -> &mut Attribute {
        let name = self.device_names.claim(&host_label(name, "device"), '-');
        let workload = self.workload();
        workload.child("devices");
        let mut names = match workload.get("devices_everywhere").map(|one| &one.value) {
            Some(Expr::List(names)) => names.clone(),
            _ => Vec::new(),
        };
        names.push(name.as_str().into());
        workload.set("devices_everywhere", Expr::List(names));
        workload.child("devices").set(&name, device)
    }

    pub(super) fn secrets(&mut self) -> &mut Object {
        self.body.set("secrets_wo_version", Expr::Number(1));
        self.body.child("secrets_wo")
    }

    pub(super) fn bind_to_member(&mut self, location: &Location) {
        self.member_setting.get_or_insert_with(|| location.clone());
    }

    /// Returns the error for a service that needs Docker's API. `reason` says how it reaches that.
    pub(super) fn refuse_docker(&self, location: &Location, reason: &str) -> Diagnostic {
        let mut names = self.raw_image().split(['/', ':', '@']);
        let alternative = if names.any(|name| matches!(name, "traefik" | "caddy-docker-proxy")) {
            "The module `proxy` takes over its routes. Remove the service"
        } else {
            "Remove the line if the app works without Docker"
        };
        self.refuse(
            location,
            &format!("{reason}, and Incus has no Docker engine"),
            alternative,
        )
    }

    /// Returns the image as the file has it, or "" if it has none.
    pub(super) fn raw_image(&self) -> &'a str {
        self.node
            .get("image")
            .and_then(|image| image.text().ok())
            .unwrap_or_default()
    }

    pub(super) fn is_job(&self) -> bool {
        self.role == Role::Job
    }

    fn resource_type(&self) -> &'static str {
        match self.role {
            Role::App => "homelab_app",
            Role::Job => "homelab_job",
        }
    }

    pub(super) fn address(&self) -> String {
        format!("{}.{}", self.resource_type(), self.resource)
    }

    /// Reports the unknown keys and what the provider would refuse, and returns the resource.
    pub(super) fn finish(mut self, context: &mut Context<'_>) -> Block {
        let (r#type, is_job) = (self.resource_type(), self.is_job());
        let converted = ConvertedService {
            project: context.project.name_variable.clone().unwrap_or_default(),
            service: self.service.to_owned(),
            file: context.file_name(),
            name: self.name.clone(),
            address: self.address(),
            is_job,
            stack: self
                .body
                .get("stack")
                .map(|_| context.stack_name().to_owned()),
            has_service: self.body.get("service").is_some(),
            volumes: std::mem::take(&mut self.volumes),
            member_paths: std::mem::take(&mut self.member_paths),
        };
        context.output.services.push(converted);
        if !self.secret_maps.is_empty() {
            let own = self.secrets().clone();
            self.secret_maps
                .extend((!own.is_empty()).then(|| own.into()));
        }
        if self.body.get("image").is_some() {
            // A job has a part of the attributes of an exclusive app, with the same rules.
            crate::validate::app(&self.body, &self.node.location, &mut context.report);
        }
        let secrets = if self.secret_maps.len() > 1 {
            Some(Expr::Call("merge", self.secret_maps))
        } else {
            self.secret_maps.pop()
        };
        if let Some(secrets) = secrets {
            self.body.set("secrets_wo", secrets);
        }
        self.fields.finish(&mut context.report);
        // The validation above needs these values, and the result leaves them to the defaults.
        let mut defaults = vec!["type"];
        match self
            .body
            .get("secrets_wo")
            .and_then(|secrets| secrets_file::version(&secrets.value))
        {
            Some(version) => self.body = self.body.with("secrets_wo_version", version),
            None => defaults.push("secrets_wo_version"),
        }
        if is_job || self.body.get("stack").is_some() {
            defaults.push("replicas");
        }
        let mut block = Block::new(
            "resource",
            &[r#type, &self.resource],
            self.body.ordered(ORDER, &defaults),
        );
        block.comments = self.comments;
        block
    }
}
