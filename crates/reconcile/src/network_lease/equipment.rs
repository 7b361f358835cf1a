//! Adds what network leases need to an agent's own container: a start hook, a mount of the member's lease folder, and
//! the two NICs through which the agent reaches the kernel's packet filter table.

use domain_fleet::observation::{Member, Workload};
use domain_protection::network_lease::guard;
use domain_spec::app::agent::{ECHO_NIC, GATE_NIC, LEASE_DEVICE};

use crate::cluster::Cluster;
use crate::devices::agent;
use crate::error::Error;
use crate::service::bridge;

/// The path at which the container mounts the member's lease folder.
pub const MOUNT: &str = "/homelab/lease";

/// Creates the bridge for the agents' lease NICs, unless it exists. Incus refuses this while a member is offline.
pub async fn create_bridge(cluster: &Cluster, app: &str, members: &[Member]) -> Result<(), Error> {
    let (owner, config) = guard::bridge(app);
    bridge::create(cluster, &owner, &config, members).await
}

/// Adds the start hook to the agent's container, and returns whether it was missing. The hook runs at the agent's next
/// start.
pub async fn add_hook(cluster: &Cluster, own: &Workload, app: &str) -> Result<bool, Error> {
    super::patch(cluster, &own.name, |instance| {
        let config = instance.expanded_config.clone().unwrap_or_default();
        guard::for_agent(&config, &cluster.fleet_project, &bridge::name(cluster, app))
    })
    .await
}

/// Mounts the member's lease folder. The mount is optional, because at boot Incus looks for the folder before the hook
/// has created it.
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

/// Adds the two lease NICs, or replaces them.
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

/// Removes the NICs, the mount and the hook. The kernel's tables stay until the member reboots, but they no longer
/// guard any workload.
pub async fn remove(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    agent::remove(cluster, own, |name| {
        [GATE_NIC, ECHO_NIC, LEASE_DEVICE].contains(&name)
    })
    .await?;
    super::remove_hook(cluster, &own.name).await
}
