//! The flags that select the cluster. Flags override the provider's `HOMELAB_…` variables. The default is the local
//! Incus socket.

use std::env;

use clap::Args;
use incus::{Client, ClientPaths, Endpoint, Fingerprint, Identity, Limits, Trust};
use reconcile::cluster::{Cluster, Settings};
use reconcile::image;

use super::Result;

#[derive(Args, Clone)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Connection {
    /// Connect to this remote of your Incus client [env: HOMELAB_REMOTE]
    #[arg(long, value_name = "NAME", conflicts_with = "endpoint")]
    remote: Option<String>,
    /// Connect to unix:///PATH or https://HOST:PORT; can be repeated. For https, set HOMELAB_CLIENT_CERTIFICATE and
    /// HOMELAB_CLIENT_KEY, and optionally HOMELAB_SERVER_FINGERPRINTS to pin the server [env: HOMELAB_ENDPOINTS]
    #[arg(long, value_name = "URL")]
    endpoint: Vec<String>,
    /// The Incus project in which the apps run [env: HOMELAB_PROJECT] [default: default]
    #[arg(long, value_name = "NAME")]
    project: Option<String>,
    /// The Incus project that stores the declarations of the apps [env: HOMELAB_FLEET_PROJECT] [default: homelab]
    #[arg(long, value_name = "NAME")]
    fleet_project: Option<String>,
}

impl Connection {
    /// Builds the cluster client from the flags and the environment, without sending a request.
    pub(super) fn cluster(self) -> Result<Cluster> {
        let (remote, written) = match (self.remote, self.endpoint) {
            (None, written) if written.is_empty() => (variable("remote"), list("endpoints")),
            flags => flags,
        };
        let mut trust = Trust {
            identity: Identity::from_pem(
                variable("client_certificate").as_deref(),
                variable("client_key").as_deref(),
            )?,
            ..Trust::default()
        };
        let environment = |name: &str| env::var_os(name);
        let endpoints = match (remote, written.is_empty()) {
            (Some(_), false) => {
                return Err(
                    "HOMELAB_REMOTE and HOMELAB_ENDPOINTS are both set. Unset one of them".into(),
                );
            }
            (Some(name), true) => {
                let folders = ClientPaths::of(environment).ok_or("the configuration of your Incus client was not found. Set INCUS_CONF, or use --endpoint")?;
                let remote = folders.remote(&name, trust.identity)?;
                trust = remote.trust;
                remote.endpoints
            }
            (None, true) => Endpoint::of_this_machine(environment),
            (None, false) => written
                .iter()
                .map(|text| Ok(Endpoint::parse(text)?))
                .collect::<Result<_>>()?,
        };
        for text in list("server_fingerprints") {
            trust.server_fingerprints.push(Fingerprint::parse(&text)?);
        }
        let mut settings = Settings::read(variable);
        settings.project = self.project.unwrap_or(settings.project);
        settings.fleet_project = self.fleet_project.unwrap_or(settings.fleet_project);
        let client = Client::with_trust(endpoints, Limits::default(), trust);
        Ok(Cluster::new(client, settings).with_agent_images(image::agent_images()))
    }
}

/// Reads the `HOMELAB_…` variable for an attribute of the provider block. An empty variable counts as unset.
pub(super) fn variable(attribute: &str) -> Option<String> {
    let value = env::var(format!("HOMELAB_{}", attribute.to_uppercase()));
    value.ok().filter(|value| !value.is_empty())
}

fn list(attribute: &str) -> Vec<String> {
    let line = variable(attribute).unwrap_or_default();
    let parts = line
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty());
    parts.map(str::to_owned).collect()
}
