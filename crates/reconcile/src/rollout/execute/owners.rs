//! Sets the owner (uid and gid) of each volume that a starting workload mounts.
//!
//! An OCI image may give its user as a name, such as `postgres`. The uid is then known only once the instance exists.

use domain_spec::app::{Extension, Owner};
use domain_workloads::render::{Target, parents};
use domain_workloads::rollout::step::{AttachedVolume, OwnerChange};
use incus::{file, instance};

use super::files::create_folder;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::volume::{self, Location};

/// Sets the owners of a workload's volumes, before and after the workload starts.
pub(super) struct Owners<'a> {
    pub(super) fence: &'a Fence<'a>,
    pub(super) target: &'a Target,
    /// The name of the instance.
    pub(super) workload: &'a str,
    pub(super) volumes: &'a [AttachedVolume],
}

impl Owners<'_> {
    /// Sets the volumes' owners before the workload starts, if the server has the API extensions for that.
    pub(super) async fn before_start(&self) -> Result<(), Error> {
        for (at, change) in self.changes() {
            if change.is_new {
                volume::delete_lost_and_found(self.fence, at).await?;
            }
            let Some(owner) = self.owner(change).await? else {
                continue;
            };
            // Chown the mount path: at the first start, Incus copies that folder and its owner to the volume.
            if change.is_new && self.target.has(Extension::INITIAL_COPY) {
                for folder in parents(&change.path).chain([change.path.as_str()]) {
                    create_folder(self.fence, self.workload, folder, Owner::ROOT).await?;
                }
                self.chown(&change.path, owner).await?;
            }
            if self.has_sftp(at).await? {
                volume::set_owner(self.fence, at, Some(owner), None).await?;
            }
        }
        Ok(())
    }

    /// If SFTP doesn't reach a volume, sets the volume's owner through the file API of the running workload. In any
    /// case, removes the config key `key::NEW` from new volumes.
    pub(super) async fn after_start(&self) -> Result<(), Error> {
        for (at, change) in self.changes() {
            if !self.has_sftp(at).await?
                && let Some(owner) = self.owner(change).await?
            {
                self.chown(&change.path, owner).await?;
            }
            if change.is_new {
                volume::unmark_new(self.fence, at).await?;
            }
        }
        Ok(())
    }

    async fn has_sftp(&self, at: Location<'_>) -> Result<bool, Error> {
        Ok(self.target.has(Extension::VOLUME_SFTP)
            && volume::sftp_location(self.fence.cluster(), at)
                .await?
                .is_some())
    }

    fn changes(&self) -> impl Iterator<Item = (Location<'_>, &OwnerChange)> {
        self.volumes.iter().filter_map(|attached| {
            let change = attached.owner_change.as_ref()?;
            let (pool, name, member) = (&attached.pool, &attached.source, change.member.as_deref());
            Some((Location { pool, name, member }, change))
        })
    }

    /// Returns the volume's declared owner, or else the user that the workload's process runs as.
    async fn owner(&self, change: &OwnerChange) -> Result<Option<Owner>, Error> {
        if change.declared.is_some() {
            return Ok(change.declared);
        }
        let cluster = self.fence.cluster();
        let instance = cluster
            .client
            .send(instance::get(&cluster.project, self.workload))
            .await?;
        Ok(volume::process_user(&instance))
    }

    async fn chown(&self, path: &str, owner: Owner) -> Result<(), Error> {
        let request = file::chown(
            &self.fence.cluster().project,
            self.workload,
            path,
            owner.ids(),
        );
        self.fence.send(request).await
    }
}
