//! Gives an agent's own container what leases need: the hook, the member's folder, and the card to the kernel's table.

use domain::app::observation::Workload;
use domain::app::spec::agent::{GATE_NIC, LEASE_DEVICE};
use domain::network_lease::guard;

use crate::agent::devices;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::service::bridge;

/// Where the container has the member's folder.
pub const MOUNT: &str = "/homelab/lease";

/// Returns the name of the agents' bridge.
pub async fn bridge(cluster: &Cluster, app: &str) -> Result<String, Error> {
    let bridge = bridge::get(cluster, app).await?.ok_or_else(|| {
        Error::refused(
            "the agents have no bridge yet; Incus creates one only while all members are online"
                .to_owned(),
        )
    })?;
    Ok(bridge.name)
}

/// Returns whether the hook is new. It runs at the agent's next start.
pub async fn add_hook(cluster: &Cluster, own: &Workload, bridge: &str) -> Result<bool, Error> {
    super::patch(cluster, &own.name, |instance| {
        let config = instance.expanded_config.clone().unwrap_or_default();
        guard::for_agent(&config, &cluster.fleet_project, bridge)
    })
    .await
}

/// Mounts the folder if it exists. At a boot, Incus looks for it before the hook has created it.
pub async fn mount_folder(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    devices::remove(cluster, own, |name| name == LEASE_DEVICE).await?;
    let disk = [
        ("type", "disk"),
        ("source", &guard::folder(&cluster.fleet_project)),
        ("path", MOUNT),
        ("required", "false"),
    ];
    Ok(devices::add(cluster, own, LEASE_DEVICE, &disk).await?)
}

/// Adds the card, or replaces it.
pub async fn attach_gate(cluster: &Cluster, own: &Workload, bridge: &str) -> Result<(), Error> {
    devices::remove(cluster, own, |name| name == GATE_NIC).await?;
    let nic = [
        ("type", "nic"),
        ("nictype", "bridged"),
        ("parent", bridge),
        ("name", GATE_NIC),
        ("host_name", &guard::gate_name(&cluster.project, &own.name)),
        // Incus refuses a second card on a bridge with DNS, unless it names another VLAN. This is the default one.
        ("vlan", "1"),
    ];
    Ok(devices::add(cluster, own, GATE_NIC, &nic).await?)
}

/// The tables stay until the member reboots. They guard nothing.
pub async fn remove(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    devices::remove(cluster, own, |name| {
        [GATE_NIC, LEASE_DEVICE].contains(&name)
    })
    .await?;
    super::remove_hook(cluster, &own.name).await
}
