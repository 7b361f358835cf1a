//! Finds, copies, renames and deletes kept root disks, as `copies` does for custom volumes. A disk that no workload
//! uses is held by a carrier, an instance that can't boot. `domain_fleet::root_disk::carrier` explains how such a disk
//! counts as a volume.

pub(crate) mod archive;
mod copy;
pub(crate) mod machine;
mod workload;

use domain_fleet::root_disk::carrier::{self, INSTANCE, LIVE_NAME};
use domain_fleet::volume_config::Config;
use domain_spec::app::Kind;
use incus::storage::root;
use incus::storage::volume::Volume;
use incus::{UpgradedStream, file, instance};

use crate::clock;
use crate::cluster::{Cluster, on};
use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::observe::root_disks::{list, member_of};
use crate::volume::Location;

pub(crate) use copy::{clone, copy};
pub(crate) use workload::{attach, claim, detach, finish_detaches};

/// A root disk, and the instance that has it now.
pub(crate) struct Disk {
    pub(crate) instance: String,
    /// The type of the instance.
    kind: String,
    pool: String,
    /// Empty in a shared pool, and on a standalone server.
    member: String,
    config: Config,
}

/// Finds a disk. The result can go stale, because each change of the disk's role renames its instance.
pub(crate) async fn find(cluster: &Cluster, at: Location<'_>) -> Result<Option<Disk>, Error> {
    let is_there = |one: &Volume| {
        member_of(&one.location)
            .zip(at.member)
            .is_none_or(|(is, wanted)| is == wanted)
    };
    let found = list(cluster, at.pool)
        .await?
        .into_iter()
        .find(|one| one.name == at.name && is_there(one));
    Ok(found.map(|one| Disk {
        instance: one.config.get(INSTANCE).cloned().unwrap_or_default(),
        member: member_of(&one.location).unwrap_or_default().to_owned(),
        pool: at.pool.to_owned(),
        kind: one.r#type,
        config: one.config,
    }))
}

/// Like [`find`], for a disk that must exist.
pub(crate) async fn get(cluster: &Cluster, at: Location<'_>) -> Result<Disk, Error> {
    find(cluster, at)
        .await?
        .ok_or_else(|| Error::refused(format!("volume {} doesn't exist", at.name)))
}

/// Deletes a disk that no workload uses. Treats a missing one as success.
pub(crate) async fn delete(fence: &Fence<'_>, at: Location<'_>) -> Result<(), Error> {
    let Some(disk) = find(fence.cluster(), at).await? else {
        return Ok(());
    };
    disk.check_unused(at.name)?;
    ignore_not_found(workload::finish_detach(fence, &disk.instance).await)?;
    ignore_not_found(
        fence
            .finish(instance::delete(&fence.cluster().project, &disk.instance))
            .await,
    )
}

/// Changes the keys of a disk that no workload uses, and then its name.
pub(crate) async fn rename(
    fence: &Fence<'_>,
    at: Location<'_>,
    keys: &Config,
    name: &str,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let disk = get(cluster, at).await?;
    disk.check_unused(at.name)?;
    if find(cluster, Location { name, ..at }).await?.is_some() {
        return Err(Error::refused(format!("volume {name} exists already")));
    }
    let mut keys = keys.clone();
    let all = list(cluster, at.pool).await?;
    let instances = all.iter().filter_map(|one| one.config.get(INSTANCE));
    let taken = Vec::from_iter(instances.map(String::as_str));
    let carrier = carrier::of_renamed_copy(name, &taken).unwrap_or_else(|| {
        keys.insert(LIVE_NAME.to_owned(), name.to_owned());
        carrier::of_live_volume(clock::unique())
    });
    workload::finish_detach(fence, &disk.instance).await?;
    disk.configure(fence, &keys).await?;
    fence
        .finish(instance::rename(&cluster.project, &disk.instance, &carrier))
        .await
        .map(drop)
}

impl Disk {
    fn check_unused(&self, volume: &str) -> Result<(), Error> {
        if carrier::is_carrier(&self.instance) {
            return Ok(());
        }
        Err(Error::refused(format!(
            "volume {volume} is in use by {}",
            self.instance
        )))
    }

    /// Sets keys of the volume. An empty value removes a key.
    pub(crate) async fn configure(&self, fence: &Fence<'_>, keys: &Config) -> Result<(), Error> {
        let mut keys = Config::from_iter(self.config.clone().into_iter().chain(keys.clone()));
        let Cluster {
            client, project, ..
        } = fence.cluster();
        let mut seen = client
            .send(on(
                root::get(project, &self.pool, &self.kind, &self.instance),
                &self.member,
            ))
            .await?;
        keys.retain(|key, value| carrier::is_own_key(key) && !value.is_empty());
        seen.volume
            .config
            .retain(|key, _| !carrier::is_own_key(key));
        seen.volume.config.extend(keys);
        fence
            .send(on(root::update(project, &self.pool, &seen), &self.member))
            .await
    }

    /// Opens an SFTP connection to the files on the disk.
    pub(crate) async fn open_files(&self, cluster: &Cluster) -> Result<UpgradedStream, Error> {
        if self.kind == Kind::Vm.instance_type() {
            return Err(Error::refused("Incus can't read the files on the disk of a virtual machine. To boot the disk as another app, run `homelabctl restore OTHER --from APP`".to_owned()));
        }
        Ok(cluster
            .client
            .open_stream(file::sftp(&cluster.project, &self.instance))
            .await?)
    }

    /// Returns how many bytes the disk uses, or 0 if Incus doesn't say.
    pub(crate) async fn used_bytes(&self, cluster: &Cluster) -> Result<u64, Error> {
        let (_, machine) = machine::read(cluster, &self.instance).await?;
        let state = cluster
            .client
            .send(instance::state(&cluster.project, &self.instance))
            .await?;
        let root = machine.root().and_then(|(name, _)| state.disk.get(name));
        Ok(root.map_or(0, |disk| disk.usage.max(0).unsigned_abs()))
    }
}
