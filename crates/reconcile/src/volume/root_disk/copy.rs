//! Copies a root disk into a carrier, an Incus instance that can't boot and only holds the disk.

use domain_fleet::root_disk::carrier::{self, INSTANCE, LIVE_NAME};
use domain_fleet::volume_copy::{ORIGIN, Role, StoredVolume, VolumeCopy};
use incus::instance::{self, Instance, InstancePost, Source};
use incus::storage::copy::CopySource;

use super::{Disk, machine};
use crate::cluster::{Cluster, on};
use crate::context::fence::Fence;
use crate::error::Error;
use crate::volume::Location;
use crate::volume::copies::location;

/// Creates or refreshes the copy of the disk `job.volumes[index]` that has `role`.
pub(crate) async fn copy(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    (role, index): (Role, usize),
    from: CopySource<'_>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let (name, snapshot) = from
        .name
        .split_once('/')
        .map_or((from.name, None), |(name, snapshot)| (name, Some(snapshot)));
    let holder = super::get(
        cluster,
        Location {
            pool: from.pool,
            name,
            member: Some(from.member),
        },
    )
    .await?;
    let new = job.new_volume(role, index, holder.config.clone());
    let post = post(cluster, &holder, snapshot, &new, from.refresh).await?;
    // Update the devices first, because a refresh keeps the copy's settings, and the disk may have grown.
    if let Some(copy) = super::find(cluster, location(&new)).await? {
        machine::update(fence, &copy.instance, |machine| {
            machine.with_devices(&post.devices)
        })
        .await?;
    }
    create(fence, &post, &new).await
}

/// Creates the disk `new` with the data of another disk, or of one of its snapshots.
pub(crate) async fn clone(
    fence: &Fence<'_>,
    from: Location<'_>,
    snapshot: Option<&str>,
    new: &StoredVolume,
) -> Result<(), Error> {
    let holder = super::get(fence.cluster(), from).await?;
    create(
        fence,
        &post(fence.cluster(), &holder, snapshot, new, false).await?,
        new,
    )
    .await
}

async fn post(
    cluster: &Cluster,
    holder: &Disk,
    snapshot: Option<&str>,
    new: &StoredVolume,
    refresh: bool,
) -> Result<InstancePost, Error> {
    let (project, instance) = (&cluster.project, &holder.instance);
    let (name, request) = match snapshot {
        Some(snapshot) => (
            format!("{instance}/{snapshot}"),
            instance::snapshot::get(project, instance, snapshot),
        ),
        None => (instance.clone(), instance::get(project, instance)),
    };
    let source = Instance {
        r#type: holder.kind.clone(),
        ..cluster.client.send(request).await?
    };
    let architecture = source.architecture.clone();
    let settings = machine::convert(source).carrier_of_copy(&new.pool);
    Ok(InstancePost {
        r#type: holder.kind.clone(),
        description: settings.description,
        config: settings.config,
        devices: settings.devices,
        profiles: Some(settings.profiles),
        ..InstancePost::new(
            carrier_of(new)?,
            Source::Copy {
                name,
                architecture,
                refresh,
            },
        )
    })
}

pub(super) fn carrier_of(copy: &StoredVolume) -> Result<String, Error> {
    carrier::of_copy(&copy.name)
        .ok_or_else(|| Error::refused(format!("volume {} can't hold a root disk", copy.name)))
}

async fn create(fence: &Fence<'_>, post: &InstancePost, new: &StoredVolume) -> Result<(), Error> {
    fence
        .finish(on(
            instance::create(&fence.cluster().project, post),
            &new.member,
        ))
        .await?;
    set_keys(fence, new, &post.r#type).await
}

/// Replaces the keys that a new disk has inherited. `kind` is the type of its instance.
pub(super) async fn set_keys(
    fence: &Fence<'_>,
    new: &StoredVolume,
    kind: &str,
) -> Result<(), Error> {
    let StoredVolume {
        pool,
        member,
        config,
        ..
    } = new.clone();
    let (instance, origin) = (
        carrier_of(new)?,
        config.get(ORIGIN).cloned().unwrap_or_default(),
    );
    let names = [
        (INSTANCE.to_owned(), instance.clone()),
        (LIVE_NAME.to_owned(), origin),
    ];
    let disk = Disk {
        instance,
        kind: kind.to_owned(),
        pool,
        member,
        config,
    };
    disk.configure(fence, &names.into()).await
}
