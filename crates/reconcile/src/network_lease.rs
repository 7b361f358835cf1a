//! Sends the Incus requests for network leases. A member passes the packets of a unit with automatic failover only
//! while it holds the unit's lease, which a majority of the agents renews.
//!
//! `domain_protection::network_lease` makes the decisions, and the agent talks to the kernel and the LAN.

pub mod equipment;
pub(crate) mod fence;
pub(crate) mod removal;
pub(crate) mod shutdown;

use domain_fleet::store::network_lease::LeaseMember;
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::Config;
use domain_protection::network_lease::Step;
use domain_protection::network_lease::guard::{self, Patch};
use domain_spec::app::AppSpec;
use domain_spec::app::device::Devices;
use incus::instance::{self, Instance};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::store::{self, note};

pub use fence::{PollRequest, Polls};

/// Executes a step once, without retries. The agent that holds the lease decides again after its next read.
///
/// # Errors
/// For [`Step::AddHook`], a permanent error means that the lease can't be enforced for the workload.
pub async fn execute(cluster: &Cluster, step: &Step) -> Result<(), Error> {
    match step {
        Step::Write(unit, epoch, record) => {
            store::holder::write(cluster, unit, *epoch, record).await
        }
        Step::AddHook(workload) => write_guard(cluster, workload, guard::for_workload).await,
        Step::RemoveHook(workload) => remove_hook(cluster, workload).await,
    }
}

/// Extends the guard of a workload that was edited in place to its new NICs. Call it before the workload starts.
pub(crate) async fn extend_guard(
    cluster: &Cluster,
    spec: &AppSpec,
    name: &str,
) -> Result<(), Error> {
    let fleet = store::read_fleet(cluster).await?;
    if !fleet.needs_network_lease(&Unit::of(spec)) {
        return Ok(());
    }
    write_guard(cluster, name, guard::after_edit).await
}

async fn write_guard(
    cluster: &Cluster,
    name: &str,
    decide: fn(&Config, &Devices) -> Result<Patch, String>,
) -> Result<(), Error> {
    let change = |instance: &Instance| {
        decide(
            &instance.expanded_config.clone().unwrap_or_default(),
            &instance.expanded_devices.clone().unwrap_or_default(),
        )
    };
    patch(cluster, name, change).await.map(drop)
}

async fn remove_hook(cluster: &Cluster, name: &str) -> Result<(), Error> {
    let removal =
        |instance: &Instance| Ok(guard::removal(&instance.config.clone().unwrap_or_default()));
    patch(cluster, name, removal).await.map(drop)
}

/// Changes an instance, unless another process has changed it since the read. Returns whether it needed a change.
pub(crate) async fn patch(
    cluster: &Cluster,
    name: &str,
    decide: impl FnOnce(&Instance) -> Result<Patch, String>,
) -> Result<bool, Error> {
    let (client, project) = (&cluster.client, &cluster.project);
    let read = client.send(instance::get_with_etag(project, name)).await?;
    let patch = decide(&read.instance).map_err(Error::refused)?;
    if patch == Patch::default() {
        return Ok(false);
    }
    let request = instance::patch_devices(project, &read.instance, &patch.devices, &patch.config);
    client.send(read.unless_changed(request)).await?;
    Ok(true)
}

/// Writes the lease state of a member to the fleet project, or deletes it if `state` is `None`.
pub async fn publish(
    cluster: &Cluster,
    member: &str,
    state: Option<&LeaseMember>,
) -> Result<(), Error> {
    match state {
        Some(state) => note::write(cluster, member, state).await,
        None => note::delete::<LeaseMember>(cluster, member).await,
    }
}
