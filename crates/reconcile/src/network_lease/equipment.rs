//! Gives an agent's own container what leases need: the hook, the member's folder, and the cards to the kernel's table.

use domain_fleet::observation::{Member, Workload};
use domain_protection::network_lease::guard;
use domain_spec::app::agent::{ECHO_NIC, GATE_NIC, LEASE_DEVICE};

use crate::cluster::Cluster;
use crate::devices::agent;
use crate::error::Error;
use crate::service::bridge;

/// Where the container has the member's folder.
pub const MOUNT: &str = "/homelab/lease";

/// Creates the bridge of the agents' cards, unless it exists. Incus refuses this while a member is offline.
pub async fn create_bridge(cluster: &Cluster, app: &str, members: &[Member]) -> Result<(), Error> {
    let (owner, config) = guard::bridge(app);
    bridge::create(cluster, &owner, &config, members).await
}

/// Returns whether the hook is new. It runs at the agent's next start.
pub async fn add_hook(cluster: &Cluster, own: &Workload, app: &str) -> Result<bool, Error> {
    super::patch(cluster, &own.name, |instance| {
        let config = instance.expanded_config.clone().unwrap_or_default();
        guard::for_agent(&config, &cluster.fleet_project, &bridge::name(cluster, app))
    })
    .await
}

/// Mounts the folder if it exists. At a boot, Incus looks for it before the hook has created it.
pub async fn mount_folder(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    agent::remove(cluster, own, |name| name == LEASE_DEVICE).await?;
    let disk = [
        ("type", "disk"),
        ("source", &guard::folder(&cluster.fleet_project)),
        ("path", MOUNT),
        ("required", "false"),
    ];
    Ok(agent::add(cluster, own, LEASE_DEVICE, &disk).await?)
}

/// Adds the two cards, or replaces them.
pub async fn attach_cards(cluster: &Cluster, own: &Workload, app: &str) -> Result<(), Error> {
    let (owner, _) = guard::bridge(app);
    let bridge = bridge::get(cluster, &owner).await?.ok_or_else(|| {
        Error::refused(
            "the agents have no bridge for leases yet; Incus creates one only while all members are online".to_owned(),
        )
    })?;
    agent::remove(cluster, own, |name| [GATE_NIC, ECHO_NIC].contains(&name)).await?;
    let gate = guard::gate_name(&cluster.project, &own.name);
    for (name, host_name) in [(ECHO_NIC, None), (GATE_NIC, Some(("host_name", &*gate)))] {
        let nic = [
            ("type", "nic"),
            ("nictype", "bridged"),
            ("parent", &*bridge.name),
            ("name", name),
        ];
        let nic = Vec::from_iter(nic.into_iter().chain(host_name));
        agent::add(cluster, own, name, &nic).await?;
    }
    Ok(())
}

/// The tables stay until the member reboots. They guard nothing.
pub async fn remove(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    agent::remove(cluster, own, |name| {
        [GATE_NIC, ECHO_NIC, LEASE_DEVICE].contains(&name)
    })
    .await?;
    super::remove_hook(cluster, &own.name).await
}
