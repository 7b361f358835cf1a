//! Reads a machine directly, before or after it joins.

use super::convert::{is_incusos, managed, version};
use crate::cluster::Cluster;
use crate::error::{Error, StepError};
use core::time::Duration;
use domain_fleet::member::Address;
use domain_machines::install::seed::TOKEN_EXPIRY_KEY;
use domain_machines::member::observation::{Candidate, Server as Machine, System};
use domain_machines::member::os_change::INCUS_APPLICATIONS;
use futures_util::future::try_join_all;
use incus::operation::{self, Progress};
use incus::server::{self, Server};
use incus::storage::{self, volume};
use incus::{Client, Endpoint, Fingerprint, Limits, instance, network, os};

/// Short timeouts, because a single machine answers promptly or not at all.
const LIMITS: Limits = Limits {
    next_endpoint: Duration::from_secs(2),
    health_check: Duration::from_secs(10),
    wait_slice: Duration::from_secs(30),
    event_silence: Duration::from_secs(35),
};

/// Returns a client for the machine at `address`. If `server` is set, the machine's certificate must match it.
pub(in super::super) fn machine(
    cluster: &Cluster,
    address: &Address,
    server: Option<Fingerprint>,
) -> Result<Client, Error> {
    let text = format!("https://{address}");
    let endpoint = Endpoint::parse(&text).map_err(|cause| {
        Error::Member(StepError::Address {
            address: text.clone(),
            cause,
        })
    })?;
    Ok(cluster.client.for_server(endpoint, server, LIMITS))
}

pub(super) async fn candidate(cluster: &Cluster, address: &Address) -> Result<Candidate, Error> {
    // Use a new client each time, because a machine gets the cluster's certificate when it joins.
    let client = machine(cluster, address, None)?;
    match client.send(server::get()).await {
        Err(error) => Ok(
            match (error.untrusting_server(), error.server_without_database()) {
                (Some(fingerprint), _) => Candidate::Untrusting {
                    fingerprint: fingerprint.to_string(),
                },
                (None, Some(fingerprint)) => Candidate::NoDatabase {
                    fingerprint: fingerprint.to_string(),
                    why: error.to_string(),
                },
                (None, None) => Candidate::Unreachable(error.to_string()),
            },
        ),
        Ok(server) => match read_machine(&client, server).await {
            Ok(machine) => Ok(Candidate::Trusting(Box::new(machine))),
            // Treat a failed read as an unreachable machine: Incus may be restarting, as it does during a join.
            Err(error) => Ok(Candidate::Unreachable(error.to_string())),
        },
    }
}

async fn read_machine(client: &Client, server: Server) -> Result<Machine, incus::Error> {
    let fingerprint = client.cluster().map(|fingerprint| fingerprint.to_string());
    let operations = client.send(operation::list("default")).await?;
    // Detect a running bootstrap or join: only those operations have the key `cluster` in `resources`.
    let busy = operations.iter().any(|one| {
        let runs = one.class == "task" && one.progress() == Progress::Running;
        runs && one.resources.contains_key("cluster")
    });
    let key = |name: &str| {
        server
            .config
            .get(name)
            .filter(|value| !value.is_empty())
            .cloned()
    };
    let machine = Machine {
        fingerprint: fingerprint.unwrap_or_default(),
        name: server.environment.server_name.clone(),
        version: version(&server),
        clustered: server.environment.server_clustered,
        busy,
        cluster_address: key("cluster.https_address"),
        https_address: key("core.https_address"),
        has_token_expiry: key(TOKEN_EXPIRY_KEY).is_some(),
        ..Machine::default()
    };
    // Pools, networks and instances matter only before the machine joins.
    if machine.clustered || busy {
        Ok(machine)
    } else {
        with_resources(client, &server, machine).await
    }
}

async fn with_resources(
    client: &Client,
    server: &Server,
    machine: Machine,
) -> Result<Machine, incus::Error> {
    let (pools, networks, instances, system) = tokio::try_join!(
        client.send(storage::pools()),
        client.send(network::list("default")),
        client.send(instance::list_everywhere()),
        system(client, server),
    )?;
    let names = pools.into_iter().map(|pool| pool.name);
    let names: Vec<String> = names.collect();
    let volumes = names.iter().map(|pool| client.send(volume::list(pool)));
    let volumes = try_join_all(volumes).await?;
    let paths = names.iter().zip(volumes).flat_map(|(pool, volumes)| {
        let path = move |volume: volume::Volume| format!("{pool}/{}", volume.name);
        volumes.into_iter().map(path)
    });
    Ok(Machine {
        system,
        volumes: paths.collect(),
        pools: names.iter().cloned().collect(),
        networks: managed(networks).collect(),
        instances: instances.into_iter().map(|one| one.name).collect(),
        ..machine
    })
}

async fn system(client: &Client, server: &Server) -> Result<System, incus::Error> {
    let initialized = match initialized(client).await? {
        None if !is_incusos(server) => return Ok(System::Other),
        // An IncusOS machine that doesn't list the Incus application yet counts as not initialized. Treating it as
        // another system would run steps that break IncusOS.
        initialized => initialized.unwrap_or_default(),
    };
    Ok(System::IncusOs { initialized })
}

/// Whether IncusOS has finished applying the Incus seed. `None` if it lists no Incus application, or the system is not
/// IncusOS.
pub(super) async fn initialized(client: &Client) -> Result<Option<bool>, incus::Error> {
    for name in INCUS_APPLICATIONS {
        if let Some(application) = client.send(os::application(name)).await? {
            return Ok(Some(application.initialized));
        }
    }
    Ok(None)
}
