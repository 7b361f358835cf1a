//! Finds the Incus of a new project, and reads what the project's files depend on.

use std::collections::BTreeSet;
use std::env;
use std::net::Ipv4Addr;
use std::path::Path;

use incus::{ClientPaths, Endpoint};
use reconcile::observe::facts::server_info;
use reconcile::snapshot;

use crate::fleet::Result;
use crate::fleet::connection::{connect, local_socket, variable};
use crate::project::ClusterConfig;

/// The files of `homelabctl cert new --output keys`.
const BREAK_GLASS: [&str; 2] = ["keys/break-glass.crt", "keys/break-glass.key"];

pub(super) struct Target {
    pub(super) config: ClusterConfig,
    pub(super) agent: Agent,
    /// The names under which a browser may open the console. Addresses always work.
    pub(super) hosts: BTreeSet<String>,
    /// A sentence about the Incus.
    pub(super) description: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Agent {
    Needed,
    /// The agent must wait until the module `cluster` has joined the machines.
    AfterCluster,
    /// The project can't declare an agent, for this reason.
    Impossible(&'static str),
}

/// Describes machines that are not installed yet. It sends no request.
pub(super) fn new_cluster(config: ClusterConfig) -> Result<Target> {
    let config = with_break_glass(config);
    if config.client_key_file.is_none() {
        return Err("a new cluster needs https:// endpoints and the files keys/break-glass.crt and .key. Run `homelabctl cert new --name home --output keys`".into());
    }
    connect(config.clone())?;
    let description = format!(
        "The project is for a new cluster at {}.",
        config.endpoints.join(", ")
    );
    Ok(Target {
        hosts: hosts(&config.endpoints, []),
        config,
        agent: Agent::AfterCluster,
        description,
    })
}

/// Without a flag or a variable, it takes the Incus that the `incus` command would use.
pub(super) async fn existing(mut config: ClusterConfig) -> Result<Target> {
    let environment = |name: &str| env::var_os(name);
    if !config.names_server()
        && let Some(paths) = ClientPaths::of(environment)
    {
        config.remote = paths.default_remote()?;
    }
    // A later shell may lack the variable.
    if !config.names_server() && environment("INCUS_DIR").is_some() {
        config
            .endpoints
            .extend(local_socket().map(|one| one.to_string()));
    }
    if variable("client_certificate").is_none() {
        config = with_break_glass(config);
    }
    let cluster = connect(config.clone())?;
    let snapshot = snapshot::read_basic(&cluster).await.map_err(|error| {
        format!(
            "nothing was written, because no Incus has answered: {}\nFor the Incus of this machine, your user must be in the group incus-admin. \
             For another one, pass --remote NAME or --endpoint URL. For machines without a system, see the guide \"Three mini PCs\"",
            error.describe()
        )
    })?;
    let urls = &snapshot.listing.urls;
    // If this computer reaches one member at its cluster address, the others can stand in for it.
    let parse = |url: &String| Endpoint::parse(url).ok();
    let is_given = |url: &String| config.endpoints.iter().any(|one| parse(one) == parse(url));
    if urls.values().any(is_given) {
        let others = Vec::from_iter(urls.values().filter(|url| !is_given(url)).cloned());
        config.endpoints.extend(others);
    }
    // A certificate from a CA changes with each renewal.
    if uses_https(&config) && config.server_fingerprints.is_empty() {
        config.server_fingerprints.extend(
            snapshot
                .cluster
                .iter()
                .filter(|known| known.host.is_none())
                .map(|known| known.certificate.to_string()),
        );
    }
    let server = server_info(&cluster).await?;
    let agent = if snapshot.fleet.agent().is_some() {
        Agent::Impossible("the fleet has an agent already")
    } else if server.is_restricted {
        Agent::Impossible("a restricted certificate can't run the agent")
    } else {
        Agent::Needed
    };
    let description = format!(
        "Found Incus {} on {}.",
        server.version,
        snapshot.listing.machine_names().join(", ")
    );
    Ok(Target {
        hosts: hosts(
            &config.endpoints,
            snapshot.listing.machine_names().iter().map(AsRef::as_ref),
        ),
        config,
        agent,
        description,
    })
}

/// Returns the host names among the endpoints and the machines.
fn hosts<'a>(
    endpoints: &'a [String],
    machines: impl IntoIterator<Item = &'a str>,
) -> BTreeSet<String> {
    let of_endpoints = endpoints
        .iter()
        .filter_map(|url| url.strip_prefix("https://")?.split([':', '/']).next());
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|one| one.is_ascii_alphanumeric() || one == b'-')
    };
    of_endpoints
        .chain(machines)
        .filter(|name| name.split('.').all(is_label) && name.parse::<Ipv4Addr>().is_err())
        .map(str::to_ascii_lowercase)
        .collect()
}

pub(super) fn uses_https(config: &ClusterConfig) -> bool {
    config
        .endpoints
        .iter()
        .any(|one| one.starts_with("https://"))
}

fn with_break_glass(mut config: ClusterConfig) -> ClusterConfig {
    if uses_https(&config) && BREAK_GLASS.iter().all(|file| Path::new(file).is_file()) {
        [config.client_certificate_file, config.client_key_file] =
            BREAK_GLASS.map(|file| Some(file.to_owned()));
    }
    config
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_console_gets_only_valid_host_names() {
        let endpoints = [
            "https://Nas.lan:8443",
            "https://10.0.0.1",
            "https://[fd00::1]:8443",
            "unix:///a",
        ]
        .map(str::to_owned);
        assert_eq!(
            Vec::from_iter(super::hosts(&endpoints, ["m1", "m_2"])),
            ["m1", "nas.lan"]
        );
    }
}
