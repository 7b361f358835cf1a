//! Finds the file system that has a path of a workload. Incus mounts no disks into a stopped instance.

use std::collections::BTreeMap;

use domain_fleet::observation::{Status, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::volume_copy::{ACTIVATED_BY, StoredVolume};
use domain_protection::moves::check_upload;
use domain_spec::app::device::split_source;
use domain_spec::stack;
use reconcile::cluster::Cluster;
use reconcile::protection::files;
use reconcile::snapshot::Snapshot;

use super::remote::Remote;
use super::subfolder;
use crate::fleet::{Result, replica};

pub(super) struct Mounts<'a> {
    cluster: &'a Cluster,
    app: &'a str,
    workload: Option<&'a Workload>,
    /// By the parts of their paths. A folder of the member and a share have no volume.
    disks: BTreeMap<Vec<String>, Option<Disk<'a>>>,
}

/// A mounted volume.
pub(super) struct Disk<'a> {
    pub(super) volume: &'a StoredVolume,
    /// The parts of the mounted folder; none for the whole volume.
    pub(super) subpath: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MountAccess {
    Read,
    Write,
    /// Write to one disk, whatever is mounted below it.
    Fill,
}

impl<'a> Mounts<'a> {
    pub(super) async fn read(
        cluster: &'a Cluster,
        snapshot: &'a Snapshot,
        app: &'a str,
        workload: Option<&'a Workload>,
    ) -> Result<Self> {
        // A write during a move or a restore could go to the volume that it replaces.
        operation::check(
            &snapshot.fleet,
            Kind::FileCopy,
            &[Target::App(app)],
            snapshot.at,
        )?;
        let Some(workload) = workload else {
            return Ok(Self::declared(cluster, snapshot, app));
        };
        if !workload.status.is_reachable() || workload.released {
            return Err(format!(
                "the files of {} are out of reach. `homelabctl status {app}` says why",
                workload.name_and_member()
            )
            .into());
        }
        let devices = replica::thawed(cluster, &workload.name)
            .await?
            .expanded_devices
            .unwrap_or_default();
        let disks = devices.values().filter_map(|device| {
            let source = device.get("source").filter(|source| {
                device.get("type").is_some_and(|kind| kind == "disk")
                    && !source.starts_with("tmpfs")
            })?;
            let (name, subpath) = split_source(source);
            let volume = snapshot.stored_volumes.iter().find(|one| {
                one.name == name
                    && Some(&one.pool) == device.get("pool")
                    && one.is_on(workload.member.as_deref().unwrap_or_default())
            });
            let subpath = parts(subpath.unwrap_or_default());
            Some((
                parts(device.get("path")?),
                volume.map(|volume| Disk { volume, subpath }),
            ))
        });
        let spec = snapshot
            .fleet
            .apps
            .get(app)
            .and_then(|record| record.spec());
        let shares = spec.into_iter().flat_map(|spec| spec.shares());
        let disks = disks.chain(shares.map(|(_, mount, _)| (parts(&mount.path), None)));
        Ok(Self {
            cluster,
            app,
            workload: Some(workload),
            disks: disks.collect(),
        })
    }

    /// Returns the shared volumes of an app that has no workload.
    fn declared(cluster: &'a Cluster, snapshot: &'a Snapshot, app: &'a str) -> Self {
        let spec = snapshot
            .fleet
            .apps
            .get(app)
            .and_then(|record| record.spec());
        let mounts = spec
            .into_iter()
            .flat_map(|spec| spec.stack_volumes.values());
        let disks = mounts.filter_map(|mount| {
            let stack = snapshot.fleet.stack(spec?.stack.as_ref()?)?.spec.as_ref()?;
            let name = stack::volume_name(&stack.name, &mount.volume);
            let volume = snapshot.stored_volumes.iter().find(|one| {
                one.name == name && stack.member.iter().all(|member| one.is_on(member))
            })?;
            let subpath = parts(mount.subpath.as_deref().unwrap_or_default());
            Some((parts(&mount.path), Some(Disk { volume, subpath })))
        });
        Self {
            cluster,
            app,
            workload: None,
            disks: disks.collect(),
        }
    }

    /// Fails if a move or a restore may have left an upload behind.
    pub(super) fn check_unchanged(&self, after: &Snapshot) -> Result<()> {
        let app = self.app;
        if let Some(workload) = self.workload {
            return Ok(check_upload(
                &after.view(&self.cluster.project),
                app,
                workload,
            )?);
        }
        let is_live = |old: &Disk<'_>| {
            after.stored_volumes.iter().any(|one| {
                one.name == old.volume.name
                    && one.config.get(ACTIVATED_BY) == old.volume.config.get(ACTIVATED_BY)
            })
        };
        let other = operation::blocker(&after.fleet, Kind::FileCopy, &[Target::App(app)], after.at);
        if other.is_none() && self.disks.values().flatten().all(is_live) {
            return Ok(());
        }
        Err(format!("a move or a restore has begun during the copy, so app {app} may lack the files. Copy them again").into())
    }

    pub(super) fn persists(&self, path: &str) -> bool {
        self.disks
            .keys()
            .any(|point| parts(path).starts_with(point))
    }

    pub(super) fn volume_at(&self, path: &str) -> Result<&Disk<'a>> {
        let all = Vec::from_iter(
            self.disks
                .iter()
                .filter(|(_, volume)| volume.is_some())
                .map(|(point, _)| format!("/{}", point.join("/"))),
        );
        let advice = if all.is_empty() {
            "Declare one in `volumes`, and run `tofu apply`".to_owned()
        } else {
            format!("Its volumes are at {}", all.join(", "))
        };
        Ok(self
            .disks
            .get(&parts(path))
            .and_then(Option::as_ref)
            .ok_or_else(|| format!("app {} has no volume at {path}. {advice}", self.app))?)
    }

    /// Returns a connection, and what `path` is called there.
    pub(super) async fn connect(
        &self,
        path: &str,
        access: MountAccess,
    ) -> Result<(Remote, String)> {
        let (cluster, app, wanted) = (self.cluster, self.app, parts(path));
        let innermost = self.disks.iter().rfind(|(point, _)| {
            wanted.starts_with(point) || access != MountAccess::Fill && point.starts_with(&wanted)
        });
        let is_running = self
            .workload
            .is_some_and(|one| one.status == Status::Running);
        match (innermost.filter(|_| !is_running), self.workload) {
        (None, Some(workload)) => {
            let request = incus::file::sftp(&cluster.project, &workload.name);
            let stream = cluster.client.open_stream(request).await;
            let stream = stream.map_err(|error| replica::explain(error, &workload.name))?;
            Ok((Remote::open(stream).await?, path.to_owned()))
        }
        (None, None) => Err(format!("{path} is in no volume, and the stopped app {app} has no instance. Run `homelabctl start {app}` first").into()),
        (Some((point, Some(Disk { volume, subpath }))), _) if wanted.starts_with(point) => {
            let remote = Remote::open(files::connect(cluster, volume).await?).await?;
            if access != MountAccess::Read {
                subfolder::create(&remote, subpath).await?;
            }
            let inner = [subpath, &wanted[point.len()..]].concat().join("/");
            let slash = if path.ends_with('/') { "/" } else { "" };
            Ok((remote, format!("/{inner}{slash}")))
        }
        (Some((point, _)), _) => Err(format!(
            "/{} is mounted only while app {app} runs. Start it, or name a path inside one volume",
            point.join("/")
        ).into()),
    }
    }
}

fn parts(path: &str) -> Vec<String> {
    path.split('/')
        .filter(|part| !["", "."].contains(part))
        .map(str::to_owned)
        .collect()
}
