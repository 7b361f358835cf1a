//! Checks whether the members can run virtual machines, and whether they have the devices in
//! `workload.devices_everywhere`. `domain_workloads::hardware` does the comparison.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_spec::app::{AppSpec, Kind};
use domain_workloads::hardware::{self, Bus, Listed, Requirement};
use domain_workloads::preflight::mounts::Probe;
use futures_util::future::join_all;
use incus::resources::hardware::{self as request, Device};
use tokio::time::{Instant, timeout};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::preflight::mounts;

/// How long an answer is cached. Rollouts and copies ask often, and hardware rarely changes.
const MAX_AGE: Duration = Duration::from_secs(5 * 60);

/// The timeout for one member, so that a member that has just failed doesn't delay the failover.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Whether each member meets each requirement, and when it has answered.
#[derive(Default)]
struct Answers(Mutex<BTreeMap<(String, Requirement), (bool, Instant)>>);

/// Excludes the members that lack one of the app's devices. For a member that doesn't answer, uses its last cached
/// answer. Sends no request for a container without `devices_everywhere`.
pub(crate) async fn annotate(
    cluster: &Cluster,
    spec: &AppSpec,
    facts: &Facts,
    observation: &mut Observation,
) {
    let (members, mut lacking) = (hardware::members_to_ask(observation), BTreeMap::new());
    for (device, requirement) in hardware::requirements(spec) {
        let asked = members
            .iter()
            .map(|member| Box::pin(is_met(cluster, (spec, facts), member, &requirement)));
        for (member, answer) in members.iter().zip(join_all(asked).await) {
            if answer == Some(false) {
                lacking.insert(member.clone(), device.to_owned());
            }
        }
    }
    observation.exclude_lacking(lacking);
    if spec.workload.kind == Kind::Vm {
        for server in Box::pin(without_qemu(cluster, (spec, facts), &members)).await {
            hardware::qemu::exclude(spec, observation, &server);
        }
    }
}

/// Returns the members, or the single server, that can't run virtual machines.
async fn without_qemu(
    cluster: &Cluster,
    (spec, facts): (&AppSpec, &Facts),
    members: &[String],
) -> Vec<String> {
    if !facts.server.is_clustered {
        let server = cluster.server().await.ok().filter(|one| one.lacks_qemu());
        return Vec::from_iter(server.map(|one| one.environment.server_name.clone()));
    }
    let asked = members.iter().map(|member| {
        Box::pin(is_met(
            cluster,
            (spec, facts),
            member,
            &Requirement::VirtualMachines,
        ))
    });
    let answers = members.iter().zip(join_all(asked).await);
    answers
        .filter(|(_, answer)| *answer == Some(false))
        .map(|(member, _)| member.clone())
        .collect()
}

async fn is_met(
    cluster: &Cluster,
    (spec, facts): (&AppSpec, &Facts),
    member: &str,
    requirement: &Requirement,
) -> Option<bool> {
    let answers = || {
        cluster
            .shared::<Answers>()
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    };
    let key = (member.to_owned(), requirement.clone());
    let known = answers().get(&key).copied();
    if let Some((is_met, _)) = known.filter(|(_, at)| at.elapsed() < MAX_AGE) {
        return Some(is_met);
    }
    let ask = async {
        Ok::<_, Error>(match requirement {
            Requirement::Listed(..) => requirement.is_met_by(&list(cluster, member).await?),
            Requirement::VirtualMachines => {
                let request = incus::server::get().target(member);
                !cluster.client.send(request).await?.lacks_qemu()
            }
            Requirement::Path(path) => {
                mounts::run(cluster, Probe::of_path(spec, facts, member, path))
                    .await?
                    .is_none()
            }
        })
    };
    let Ok(Ok(is_met)) = timeout(TIMEOUT, ask).await else {
        return known.map(|(is_met, _)| is_met);
    };
    answers().insert(key, (is_met, Instant::now()));
    Some(is_met)
}

async fn list(cluster: &Cluster, member: &str) -> Result<Vec<Listed>, Error> {
    let found = cluster.client.send(request::get().target(member)).await?;
    let buses = [
        (Bus::Gpu, found.gpu.cards),
        (Bus::Usb, found.usb.devices),
        (Bus::Pci, found.pci.devices),
    ];
    let listed = |bus, device: Device| {
        let values = [
            ("vendorid", device.vendor_id),
            ("productid", device.product_id),
            ("serial", device.serial),
            ("pci", device.pci_address.clone()),
            ("address", device.pci_address),
            (
                "id",
                device.drm.map(|drm| drm.id.to_string()).unwrap_or_default(),
            ),
        ];
        (bus, values.into())
    };
    let of_bus = |(bus, devices): (Bus, Option<Vec<Device>>)| {
        devices
            .into_iter()
            .flatten()
            .map(move |device| listed(bus, device))
    };
    Ok(buses.into_iter().flat_map(of_bus).collect())
}
