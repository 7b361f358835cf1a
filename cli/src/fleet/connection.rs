//! The flags that select the cluster. Flags override the provider's `HOMELAB_…` variables, and those override the
//! project's file. The default is the local Incus socket.

mod default_server;
pub(super) mod first_contact;

use std::env;
use std::io::{self, Write as _};
use std::path::Path;

use clap::Args;
use incus::{Client, ClientPaths, Endpoint, Fingerprint, Identity, Limits, Trust};
use reconcile::cluster::{Cluster, Settings};
use reconcile::image;

use super::Result;
use crate::output::plain;
use crate::project::{self, ClusterConfig};

#[derive(Args, Clone, Default)]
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
    /// Builds the cluster client, without sending a request.
    pub(super) fn cluster(self) -> Result<Cluster> {
        let (cluster, warnings) = self.cluster_with_warnings()?;
        for warning in warnings {
            writeln!(io::stderr(), "{}", plain(&warning))?;
        }
        Ok(cluster)
    }

    pub(super) fn cluster_with_warnings(self) -> Result<(Cluster, Vec<String>)> {
        let config = self.config()?;
        if config.names_server() {
            let cluster = connect(config.clone())?;
            first_contact::watch(&config, &cluster);
            return Ok((cluster, Vec::new()));
        }
        let (file, warnings) = default_server::Surroundings::read()?.choose();
        Ok((connect(config.or(file))?, warnings))
    }

    /// Like [`Self::cluster`], for a second client of the same command: it prints no warning, and pins no fingerprint.
    pub(super) fn second_cluster(self) -> Result<Cluster> {
        let config = self.config()?;
        if config.names_server() {
            return connect(config);
        }
        connect(config.or(default_server::Surroundings::read()?.choose().0))
    }

    /// Merges the flags, the variables and the project's file.
    pub(super) fn config(self) -> Result<ClusterConfig> {
        self.config_in(Path::new(""))
    }

    fn config_in(self, folder: &Path) -> Result<ClusterConfig> {
        let (remote, endpoints) = match (self.remote, self.endpoint) {
            (None, written) if written.is_empty() => (variable("remote"), list("endpoints")),
            flags => flags,
        };
        let given = ClusterConfig {
            remote,
            endpoints,
            server_fingerprints: list("server_fingerprints"),
            project: self.project.or_else(|| variable("project")),
            fleet_project: self.fleet_project.or_else(|| variable("fleet_project")),
            ..ClusterConfig::default()
        };
        Ok(given.or(ClusterConfig::read(folder)?))
    }
}

/// Builds the client for the project in `folder`, without sending a request.
pub(crate) fn cluster_of(folder: &Path) -> Result<Cluster> {
    connect(Connection::default().config_in(folder)?)
}

pub(super) fn local_socket() -> Option<Endpoint> {
    let mut sockets = Endpoint::of_this_machine(|name| env::var_os(name)).into_iter();
    sockets.find(|one| matches!(one, Endpoint::Unix(path) if path.exists()))
}

/// Returns the client's certificate and its key, each from its variable or else from its file.
pub(super) fn credentials(config: &ClusterConfig) -> Result<[Option<String>; 2]> {
    let read = |attribute: &str, file: &Option<String>| match (variable(attribute), file) {
        (None, Some(file)) if config.endpoints.iter().any(|one| !one.starts_with("unix:")) => {
            project::read_text(Path::new(file))
                .map(Some)
                .map_err(|error| {
                    format!(
                        "can't read {file}: {error}. Copy it into this folder, or set HOMELAB_{}",
                        attribute.to_uppercase()
                    )
                })
        }
        (given, _) => Ok(given),
    };
    Ok([
        read("client_certificate", &config.client_certificate_file)?,
        read("client_key", &config.client_key_file)?,
    ])
}

pub(super) fn connect(config: ClusterConfig) -> Result<Cluster> {
    let [certificate, key] = credentials(&config)?;
    let mut trust = Trust {
        identity: Identity::from_pem(certificate.as_deref(), key.as_deref())?,
        ..Trust::default()
    };
    let environment = |name: &str| env::var_os(name);
    let endpoints = match (config.remote, config.endpoints.is_empty()) {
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
        (None, false) => config
            .endpoints
            .iter()
            .map(|text| Ok(Endpoint::parse(text)?))
            .collect::<Result<_>>()?,
    };
    for text in config.server_fingerprints {
        trust.server_fingerprints.push(Fingerprint::parse(&text)?);
    }
    let mut settings = Settings::read(variable);
    settings.project = config.project.unwrap_or(settings.project);
    settings.fleet_project = config.fleet_project.unwrap_or(settings.fleet_project);
    let client = Client::with_trust(endpoints, Limits::default(), trust);
    Ok(Cluster::new(client, settings).with_agent_images(image::agent_images()))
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
