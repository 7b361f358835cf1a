//! Attaches a kept root disk to a workload, and detaches it. Incus has no root disk without an instance, so this turns
//! the disk's carrier (an instance that can't boot) into the workload, and back.

use domain_fleet::root_disk::carrier::{self, INSTANCE, LIVE_NAME};
use domain_fleet::root_disk::kept::KEPT;
use domain_fleet::volume_config::{self, Config};
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, Kind};
use domain_workloads::root_disk::{Machine, Settings, WORKLOAD_KEYS, marks, workload_keys};
use incus::instance;

use super::Disk;
use super::machine;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::root_disks::member_of;
use crate::volume::Location;
use crate::{clock, observe};

/// Makes the root disk of the workload `name` a volume of its app. The workload also gets the config `keys`.
pub(crate) async fn claim(
    fence: &Fence<'_>,
    spec: &AppSpec,
    name: &str,
    keys: Config,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let (seen, machine) = machine::read(cluster, name).await?;
    let pool = machine.root().and_then(|(_, root)| root.get("pool"));
    let (pool, volume) = (
        pool.map_or("", String::as_str),
        spec.volume_name(&Place::FIRST, ROOT_DISK),
    );
    let at = Location {
        pool,
        name: &volume,
        member: member_of(&seen.instance.location),
    };
    match super::find(cluster, at).await? {
        Some(disk) if disk.instance == name => {}
        Some(other) => {
            return Err(Error::refused(format!(
                "instance {} has the volume {volume} already",
                other.instance
            )));
        }
        None => {
            let declared = &spec.data_volumes()[ROOT_DISK];
            let disk = Disk {
                instance: name.to_owned(),
                kind: seen.instance.r#type.clone(),
                pool: pool.to_owned(),
                member: at.member.unwrap_or_default().to_owned(),
                config: volume_config::of_app(
                    spec,
                    &Place::FIRST,
                    ROOT_DISK,
                    declared,
                    &cluster.project,
                ),
            };
            let names = [
                (LIVE_NAME.to_owned(), volume),
                (INSTANCE.to_owned(), name.to_owned()),
            ];
            disk.configure(fence, &names.into()).await?;
        }
    }
    machine::patch(fence, name, |_| {
        marks().into_iter().chain(keys.clone()).collect()
    })
    .await
}

/// Turns the carrier of a disk into the stopped instance `name`.
pub(crate) async fn attach(
    fence: &Fence<'_>,
    at: Location<'_>,
    name: &str,
    kind: Kind,
    wanted: &Settings,
) -> Result<(), Error> {
    let disk = super::get(fence.cluster(), at).await?;
    disk.check_unused(at.name)?;
    if disk.kind != kind.instance_type() {
        return Err(Error::refused(format!(
            "volume {} is the disk of a {}. Change `workload.kind`",
            at.name, disk.kind
        )));
    }
    // Skip this for the copy in a restore test. It no longer counts as a volume, and is deleted with its instance.
    if wanted.config.contains_key(KEPT) {
        disk.configure(fence, &[(INSTANCE.to_owned(), name.to_owned())].into())
            .await?;
    }
    machine::patch(fence, &disk.instance, |_| workload_keys(wanted)).await?;
    fence
        .finish(instance::rename(
            &fence.cluster().project,
            &disk.instance,
            name,
        ))
        .await?;
    match machine::update(fence, name, |machine| machine.attached(wanted.clone())).await {
        Ok(()) => machine::patch(fence, name, Machine::identity_keys).await,
        // Detach again, so that a create with bad settings leaves no workload behind.
        Err(error) => detach(fence, name).await.and(Err(error)),
    }
}

/// Turns a stopped workload into the carrier of its disk. Returns false if the instance keeps no root disk.
pub(crate) async fn detach(fence: &Fence<'_>, name: &str) -> Result<bool, Error> {
    let (seen, machine) = match machine::read(fence.cluster(), name).await {
        Err(Error::Incus(error)) if error.is_not_found() => return Ok(false),
        read => read?,
    };
    if !machine.own.config.contains_key(KEPT) {
        return Ok(false);
    }
    if seen.instance.status != "Stopped" {
        return Err(Error::refused(format!("workload {name} doesn't stop")));
    }
    machine::update(fence, name, |machine| {
        let mut new = machine.carrier();
        new.config.extend(workload_keys(&machine.own));
        new
    })
    .await?;
    let carrier = &carrier::of_live_volume(clock::unique());
    fence
        .finish(instance::rename(&fence.cluster().project, name, carrier))
        .await?;
    finish_detach(fence, carrier).await?;
    Ok(true)
}

/// Finishes an interrupted [`detach`] of an app's disk, so that the user can delete its carrier.
pub(crate) async fn finish_detaches(fence: &Fence<'_>, app: &str) -> Result<(), Error> {
    let volumes = observe::volumes(fence.cluster(), app).await?;
    let instances = volumes.into_iter().filter_map(|volume| volume.instance);
    for name in instances.filter(|name| carrier::is_carrier(name)) {
        finish_detach(fence, &name).await?;
    }
    Ok(())
}

/// Removes the workload's config keys from a carrier. An interrupted [`detach`] leaves them there, including the delete
/// protection.
pub(super) async fn finish_detach(fence: &Fence<'_>, carrier: &str) -> Result<(), Error> {
    machine::patch(fence, carrier, |_| {
        WORKLOAD_KEYS
            .map(|key| (key.to_owned(), String::new()))
            .into()
    })
    .await
}
