//! Runs restic in a short-lived container. The secrets reach it as the environment of each command, and as files.

mod command;
mod share;

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::data::backup::stored::backup_path;
use domain_fleet::helper::Helper;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, StoredVolume, VolumeCopy};
use domain_protection::backup::location::{self, RepositoryAccess};
use domain_protection::backup::restic;
use domain_spec::app::keys::EVACUATE;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{Kind, Owner};
use domain_spec::protection::Backup;
use domain_workloads::render::{File, Files};
use futures_util::FutureExt as _;
use incus::instance::{self, InstancePost, Source};
use tokio::time::timeout;

use crate::cluster::{Cluster, on};
use crate::context::fence::Fence;
use crate::error::Error;
use crate::image::{self, PullContext};
use crate::rollout::execute;
use crate::volume::root_disk::archive;
use crate::{clock, workload};

/// The maximum lifetime of a container. It applies even if the process that has started the container is killed.
const LIFETIME: Duration = crate::protection::moves::TIMEOUT;
/// The time that restic gets to delete its lock before its container is killed.
const GRACE: Duration = Duration::from_secs(10);

pub(super) type Device = BTreeMap<String, String>;

/// A container that is about to start.
pub(super) struct Container<'a> {
    fence: &'a Fence<'a>,
    site: &'a Site,
    unit: &'a Unit,
    /// The config key and value by which the next attempt finds an orphaned container.
    mark: (&'static str, String),
    pub(super) member: String,
    /// `None` leaves the network to the profile `default`.
    pub(super) nic: Option<Device>,
    pub(super) disks: Vec<Device>,
    pub(super) access: RepositoryAccess,
}

/// A running container with restic.
pub struct Restic<'a> {
    fence: &'a Fence<'a>,
    unit: &'a Unit,
    backup: &'a Backup,
    secrets: &'a Secrets,
    name: String,
}

/// Interrupts a restic that still runs in this container, so that it deletes its repository lock. A stale lock blocks
/// backups for 30 minutes.
pub(super) async fn interrupt(fence: &Fence<'_>, container: &str) {
    let command = command::plain(restic::interrupt());
    let request = instance::exec(&fence.cluster().project, container, &command);
    // The container may be gone, or have no shell. The caller deletes it in any case.
    let _ = timeout(GRACE, Box::pin(fence.finish(request))).await;
}

/// Returns the device that mounts `source` at `path`.
pub(super) fn disk(pool: &str, source: &str, path: &str, is_read_only: bool) -> Device {
    let settings = [
        ("type", "disk"),
        ("pool", pool),
        ("source", source),
        ("path", path),
        ("readonly", &is_read_only.to_string()),
    ];
    settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

impl<'a> Container<'a> {
    /// Returns a container for the member that has the data of the unit, or else for any online member.
    pub(super) fn new(
        fence: &'a Fence<'a>,
        site: &'a Site,
        unit: &'a Unit,
        mark: (&'static str, String),
    ) -> Self {
        Self {
            fence,
            site,
            unit,
            mark,
            member: restic::member(site, unit),
            nic: restic::nic(site),
            disks: Vec::new(),
            access: RepositoryAccess::Read,
        }
    }

    /// Starts the container. The caller must call [`Restic::end`].
    pub(super) async fn start(self) -> Result<Restic<'a>, Error> {
        let Self {
            fence, site, unit, ..
        } = self;
        let backup = site
            .fleet
            .backup(unit)
            .ok_or_else(|| Error::refused(format!("{unit} has no `backup`")))?;
        let lost = || {
            Error::refused("the secrets of the backup are missing. Change `backup.secrets_wo_version` or `backup_secrets_wo_version`, and run `tofu apply`".to_owned())
        };
        let secrets = &site.fleet.backup_secrets.get(unit).ok_or_else(lost)?.values;
        let pull = PullContext {
            app: unit.name(),
            kind: Kind::Container,
            deadline: &fence.context.deadline,
        };
        let image = image::ensure(fence.cluster(), &backup.image, &pull).await?;
        let restic = Restic {
            fence,
            unit,
            backup,
            secrets,
            name: format!("{}{}", restic::NAME_PREFIX, clock::unique().0),
        };
        let post = self.post(&restic.name, &image.fingerprint);
        let files = secrets
            .shared
            .iter()
            .filter(|(name, _)| name.starts_with('/'));
        let files = Files(
            files
                .map(|(path, secret)| File {
                    path: path.clone(),
                    mode: 0o600,
                    owner: Owner::ROOT,
                    content: secret.expose().into(),
                })
                .collect(),
        );
        let started = async {
            match location::mount(backup, self.access) {
                Some(mount) => {
                    Box::pin(restic.create_with_share(post, &self.member, mount)).await?
                }
                None => restic.create(&post, &self.member).await?,
            }
            execute::write_files(fence, &restic.name, &files).await
        };
        match started.await {
            Ok(()) => Ok(restic),
            Err(error) => restic.end(Err(error)).await,
        }
    }

    fn post(&self, name: &str, fingerprint: &str) -> InstancePost {
        let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        let pool = restic::root_pool(self.site).unwrap_or(self.fence.cluster().storage_pool());
        let nic = self.nic.clone();
        let profiles = nic.is_some().then(Vec::new);
        let mut devices = BTreeMap::from([(
            "root".to_owned(),
            [("type", "disk"), ("path", "/"), ("pool", pool)]
                .map(owned)
                .into(),
        )]);
        devices.extend(nic.map(|nic| ("eth0".to_owned(), nic)));
        devices.extend(
            self.disks
                .iter()
                .enumerate()
                .map(|(index, disk)| (format!("data{index}"), disk.clone())),
        );
        let entrypoint = format!("sleep {}", LIFETIME.as_secs());
        InstancePost {
            description: Helper::Restic.description(self.unit),
            config: [
                ("oci.entrypoint", entrypoint.as_str()),
                (self.mark.0, &self.mark.1),
                ("boot.autostart", "false"),
                (EVACUATE, "force-stop"),
            ]
            .map(owned)
            .into(),
            devices,
            profiles,
            start: true,
            ephemeral: true,
            ..InstancePost::new(name, Source::Fingerprint(fingerprint.to_owned()))
        }
    }
}

impl Restic<'_> {
    async fn create(&self, post: &InstancePost, member: &str) -> Result<(), Error> {
        let request = instance::create(&self.fence.cluster().project, post);
        self.fence.finish(on(request, member)).await.map(drop)
    }

    /// Deletes the container, and returns `result`. If the deletion fails, the container is removed by the next attempt
    /// or at the end of its lifetime.
    pub(super) async fn end<T>(self, result: Result<T, Error>) -> Result<T, Error> {
        super::snapshot::log_leftover(
            self.unit,
            workload::delete(self.fence, &self.name, Duration::ZERO)
                .await
                .map(drop),
        );
        result
    }

    /// Gives the running container the data of the clones in `set`, at the paths of their live volumes.
    pub(super) async fn load(&self, set: &VolumeCopy) -> Result<(), Error> {
        let mut disks = Vec::new();
        for (index, source) in set.volumes.iter().enumerate() {
            let clone = set.new_volume(Role::Backup, index, BTreeMap::new());
            if is_root_disk(&source.name) {
                let export = archive::export(self.fence, &clone, &source.name, &self.name).boxed();
                self.fence
                    .context
                    .deadline
                    .wait_for(self.unit.name(), "being exported", export)
                    .await??;
            } else {
                disks.push(disk(
                    &clone.pool,
                    &clone.name,
                    &backup_path(&source.name),
                    true,
                ));
            }
        }
        self.attach(disks).await
    }

    /// Creates the root disk `new` from what restic has restored of the volume `origin`.
    pub(super) async fn import(&self, new: &StoredVolume, origin: &str) -> Result<(), Error> {
        let import = archive::import(self.fence, new, origin, &self.name).boxed();
        self.fence
            .context
            .deadline
            .wait_for(self.unit.name(), "being imported", import)
            .await?
    }

    /// Mounts further volumes in the running container.
    async fn attach(&self, disks: Vec<Device>) -> Result<(), Error> {
        let Cluster {
            client, project, ..
        } = self.fence.cluster();
        let named = disks
            .into_iter()
            .enumerate()
            .map(|(index, disk)| (format!("added{index}"), disk));
        let instance = client.send(instance::get(project, &self.name)).await?;
        // Use a long timeout, because Incus may first have to shift the owners of all files.
        self.fence
            .send(
                instance::patch_devices(project, &instance, &named.collect(), &BTreeMap::new())
                    .with_timeout(LIFETIME),
            )
            .await
    }
}
