//! Finds the file system that has a path of a workload. Incus mounts no disks into a stopped instance.

use std::collections::BTreeMap;

use domain_fleet::observation::{Status, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::volume_copy::StoredVolume;
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::Snapshot;
use reconcile::protection::files;

use super::remote::Remote;
use crate::fleet::{Result, replica};

pub(super) struct Mounts<'a> {
    cluster: &'a Cluster,
    app: &'a str,
    workload: &'a Workload,
    /// By the parts of their paths. A folder of the member and a share have no volume.
    disks: BTreeMap<Vec<String>, Option<&'a StoredVolume>>,
}

impl<'a> Mounts<'a> {
    pub(super) async fn read(
        cluster: &'a Cluster,
        look: &'a Snapshot,
        app: &'a str,
        workload: &'a Workload,
    ) -> Result<Self> {
        // A write during a move or a restore could go to the volume that it replaces.
        operation::check(&look.fleet, Kind::FileCopy, &[Target::App(app)], look.at)?;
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
            let volume = look.stored_volumes.iter().find(|one| {
                one.name == *source
                    && Some(&one.pool) == device.get("pool")
                    && one.is_on(workload.member.as_deref().unwrap_or_default())
            });
            Some((parts(device.get("path")?), volume))
        });
        let spec = look.fleet.apps.get(app).and_then(|record| record.spec());
        let shares = spec.into_iter().flat_map(|spec| spec.shares());
        let disks = disks.chain(shares.map(|(_, mount, _)| (parts(&mount.path), None)));
        Ok(Self {
            cluster,
            app,
            workload,
            disks: disks.collect(),
        })
    }

    pub(super) fn persists(&self, path: &str) -> bool {
        self.disks
            .keys()
            .any(|point| parts(path).starts_with(point))
    }

    pub(super) fn volume_at(&self, path: &str) -> Result<&'a StoredVolume> {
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
            .copied()
            .flatten()
            .ok_or_else(|| format!("app {} has no volume at {path}. {advice}", self.app))?)
    }

    /// Returns a connection, and what `path` is called there.
    pub(super) async fn connect(&self, path: &str) -> Result<(Remote, String)> {
        let (cluster, wanted) = (self.cluster, parts(path));
        let innermost = self
            .disks
            .iter()
            .rfind(|(point, _)| wanted.starts_with(point) || point.starts_with(&wanted));
        let (stream, inner) = match innermost.filter(|_| self.workload.status != Status::Running) {
            None => (
                cluster
                    .client
                    .open_stream(incus::file::sftp(&cluster.project, &self.workload.name))
                    .await?,
                path.to_owned(),
            ),
            Some((point, Some(volume))) if wanted.starts_with(point) => {
                let slash = if path.ends_with('/') { "/" } else { "" };
                (
                    files::connect(cluster, volume).await?,
                    format!("/{}{slash}", wanted[point.len()..].join("/")),
                )
            }
            Some((point, _)) => return Err(format!(
                "/{} is mounted only while app {} runs. Start it, or name a path inside one volume",
                point.join("/"),
                self.app
            )
            .into()),
        };
        Ok((Remote::open(stream).await?, inner))
    }
}

fn parts(path: &str) -> Vec<String> {
    path.split('/')
        .filter(|part| !["", "."].contains(part))
        .map(str::to_owned)
        .collect()
}
