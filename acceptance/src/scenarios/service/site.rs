//! The fixture of the service scenarios: one app with a service, and its workspace.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::client::Client;
use crate::lab::{Lab, NETWORK, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::{endpoint, provider};
use crate::workspace::{Run, Workspace};

/// The settings of the app, which a scenario changes between applies.
pub(crate) struct Site<'a> {
    pub(crate) lab: &'a Lab,
    pub(crate) workspace: Workspace,
    pub(crate) endpoint: String,
    pub(crate) fleet: String,
    pub(crate) name: String,
    pub(crate) r#type: &'static str,
    pub(crate) replicas: u32,
    pub(crate) image: &'static str,
    pub(crate) check: &'static str,
    pub(crate) min_healthy_time: &'static str,
    pub(crate) devices: String,
    pub(crate) environment: String,
    pub(crate) service: String,
}

impl<'a> Site<'a> {
    /// Prepares a stateless app whose service forwards `port` to its web server.
    pub(crate) fn new(context: &Context, lab: &'a Lab, name: &str, port: u16) -> Result<Self> {
        let mut workspace = context.workspace(&format!("service-{name}"))?;
        workspace.inside(lab.operator()?);
        Ok(Self {
            lab,
            workspace,
            endpoint: endpoint(&lab.gateway().socket()),
            fleet: format!("validate-{name}"),
            name: name.to_owned(),
            r#type: "generic-stateless",
            replicas: 1,
            image: VERSION_1,
            check: "running = {}",
            min_healthy_time: "0s",
            devices: format!("eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }}"),
            environment: String::new(),
            service: service(port),
        })
    }

    pub(crate) fn declare(&self) -> Result<&Workspace> {
        let Self {
            name,
            r#type: kind,
            replicas,
            image,
            check,
            min_healthy_time,
            devices,
            environment,
            service,
            ..
        } = self;
        let block = provider(std::slice::from_ref(&self.endpoint), &self.fleet);
        self.workspace.main(&format!(
            r#"{block}
resource "homelab_app" "app" {{
  name     = "{name}"
  type     = "{kind}"
  replicas = {replicas}
  image    = {{ alias = "{image}" }}
  workload = {{ devices = {{ {devices} }}, environment = {{ {environment} }} }}
  health   = {{ check = {{ {check} }}, min_healthy_time = "{min_healthy_time}", healthy_deadline = "2m" }}
  service  = {service}
}}
"#
        ))?;
        Ok(&self.workspace)
    }

    pub(crate) fn apply(&self) -> Result<Run> {
        self.declare()?.apply()?.succeeded()
    }

    /// Switches to the other test image.
    pub(crate) fn next_image(&mut self) {
        self.image = if self.image == VERSION_1 {
            VERSION_2
        } else {
            VERSION_1
        };
    }

    /// Returns a client for each endpoint in the state.
    pub(crate) fn clients(&self) -> Result<Vec<Client>> {
        let state = self.workspace.attributes("homelab_app.app")?;
        let endpoints = state["endpoints"].as_array().into_iter().flatten();
        endpoints
            .filter_map(Value::as_str)
            .map(|one| Client::new(self.lab, one))
            .collect()
    }

    pub(crate) fn client(&self) -> Result<Client> {
        self.clients()?
            .into_iter()
            .next()
            .context("the state has no endpoint")
    }

    /// Counts the ports and config keys that name the app in all network forwards.
    pub(crate) fn count_forward_entries(&self) -> Result<usize> {
        let all = self
            .lab
            .observer()
            .get(&format!("{}?recursion=1", forwards()))?
            .to_string();
        let count = |end| all.matches(&format!("default/{}{end}", self.name)).count();
        Ok(count(' ') + count('"'))
    }

    pub(crate) fn destroy(&self) -> Result<()> {
        self.workspace.destroy()?.succeeded()?;
        ensure!(
            self.count_forward_entries()? == 0,
            "a forward still names {}",
            self.name
        );
        Ok(())
    }
}

/// Returns the HCL of a service that forwards `port` to the web server.
pub(crate) fn service(port: u16) -> String {
    format!("{{ ports = [\"{port}:80\"], drain = \"2m\" }}")
}

pub(crate) fn forwards() -> String {
    format!("/1.0/networks/{NETWORK}/forwards")
}
