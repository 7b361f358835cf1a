//! Reads the resource usage of members, workloads and volumes. If a read fails or times out, only its figures are
//! missing.

mod btrfs;
mod pools;
pub mod space;

use core::time::Duration;
use std::collections::BTreeMap;

use domain_automation::usage::{CpuSample, Fill, MemberUsage, Usage, VolumeUsage, WorkloadUsage};
use domain_fleet::observation::{MemberStatus, Status};
use domain_fleet::view::FleetView;
use domain_fleet::volume_config::SIZE;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::key;
use domain_spec::value::moment::Moment;
use domain_spec::value::size::parse_size;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use incus::{Request, file, metrics, resources, storage};
use tokio::time::timeout;

use crate::clock;
use crate::cluster::Cluster;
use crate::volume::copies::location;
use crate::volume::used_bytes;

const TIMEOUT: Duration = Duration::from_secs(10);
const CONCURRENT_READS: usize = 8;

/// Reads usage figures. Holds the members to query and the workloads to report on.
#[derive(Clone)]
pub struct Meter {
    cluster: Cluster,
    machines: Vec<String>,
    is_clustered: bool,
    /// The app and the start time of each running workload.
    workloads: BTreeMap<String, (String, Moment)>,
    /// The workloads on each machine, including stopped ones.
    placed: BTreeMap<String, Vec<String>>,
    /// The apps whose volumes are measured. `None` means all.
    only: Option<Vec<String>>,
}

impl Meter {
    pub fn new(cluster: &Cluster, view: &FleetView<'_>, only: Option<&[&str]>) -> Self {
        let all = view.apps.iter().flat_map(|(app, observation)| {
            observation.workloads.iter().map(move |one| (*app, one))
        });
        let is_silent = |member: &String| {
            all.clone()
                .any(|(_, one)| !one.status.is_reachable() && one.member.as_ref() == Some(member))
        };
        let online = view
            .members
            .iter()
            .filter(|one| one.status == MemberStatus::Online && !is_silent(&one.name));
        let standalone = view
            .apps
            .values()
            .find_map(|observation| observation.standalone.clone());
        let running = all.clone().filter(|(app, one)| {
            one.status == Status::Running && only.is_none_or(|only| only.contains(app))
        });
        let mut placed = BTreeMap::<_, Vec<_>>::new();
        for (_, one) in all
            .clone()
            .filter(|(app, _)| only.is_none_or(|only| only.contains(app)))
        {
            if let Some(machine) = standalone.as_ref().or(one.member.as_ref()) {
                placed
                    .entry(machine.clone())
                    .or_default()
                    .push(one.name.clone());
            }
        }
        Self {
            placed,
            cluster: cluster.clone(),
            is_clustered: standalone.is_none(),
            machines: online
                .map(|one| one.name.clone())
                .chain(standalone)
                .collect(),
            workloads: running
                .filter_map(|(app, one)| {
                    Some((
                        one.name.clone(),
                        (app.to_owned(), clock::parse(&one.started_at)?),
                    ))
                })
                .collect(),
            only: only.map(|only| only.iter().map(|app| (*app).to_owned()).collect()),
        }
    }

    pub async fn all(&self, volumes: &[StoredVolume], previous: &Usage) -> Usage {
        let (members, apps) = tokio::join!(self.members(), self.apps(volumes, previous));
        Usage { members, ..apps }
    }

    /// Like [`Self::all`], without the members.
    pub async fn apps(&self, volumes: &[StoredVolume], previous: &Usage) -> Usage {
        let (workloads, volumes) = tokio::join!(self.workloads(previous), self.volumes(volumes));
        Usage {
            workloads,
            volumes,
            ..Usage::default()
        }
    }

    async fn ask<T>(&self, request: Request<T>, machine: &str) -> Option<T> {
        self.read(self.aim(request, machine)).await
    }

    fn aim<T>(&self, request: Request<T>, machine: &str) -> Request<T> {
        if self.is_clustered {
            request.target(machine)
        } else {
            request
        }
    }

    async fn read_file(&self, workload: &str, path: &str) -> Option<String> {
        self.read(file::read_to_end(&self.cluster.project, workload, path))
            .await
    }

    async fn read<T>(&self, request: Request<T>) -> Option<T> {
        timeout(TIMEOUT, Box::pin(self.cluster.client.send(request)))
            .await
            .ok()?
            .ok()
    }

    async fn members(&self) -> BTreeMap<String, MemberUsage> {
        let pools = &self
            .cluster
            .client
            .send(storage::pools())
            .await
            .unwrap_or_default();
        let of_machine = |machine: String| async move {
            let found = self
                .ask(resources::get(), &machine)
                .await
                .unwrap_or_default();
            let mut usage = MemberUsage {
                cpu_millicores: Fill {
                    used: (found.load.last_minute * 1000.0) as u64,
                    total: found.cpu.total * 1000,
                },
                memory_bytes: Fill {
                    used: found.memory.used,
                    total: found.memory.total,
                },
                pool_bytes: BTreeMap::new(),
            };
            for pool in pools {
                if let Some(space) = self
                    .ask(storage::copy::pool_space(&pool.name), &machine)
                    .await
                    .filter(|space| space.total > 0)
                {
                    usage.pool_bytes.insert(
                        pool.name.clone(),
                        Fill {
                            used: space.used.unsigned_abs(),
                            total: space.total.unsigned_abs(),
                        },
                    );
                }
            }
            (usage != MemberUsage::default()).then_some((machine, usage))
        };
        join_all(self.machines.clone().into_iter().map(of_machine))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    async fn workloads(&self, previous: &Usage) -> BTreeMap<String, WorkloadUsage> {
        let of_machine = |machine: String| async move {
            let all = self
                .ask(metrics::instances(&self.cluster.project), &machine)
                .await;
            Vec::from_iter(all.into_iter().flatten().filter_map(|(name, found)| {
                let (app, started) = self.workloads.get(&name)?.clone();
                let cpu = found.cpu_seconds.map(|seconds| CpuSample {
                    started,
                    at: clock::now(),
                    milliseconds: (seconds * 1000.0) as u64,
                });
                let cpu_millicores = cpu.and_then(|cpu| {
                    cpu.millicores(previous.workloads.get(&name).and_then(|one| one.cpu))
                });
                Some((
                    name,
                    WorkloadUsage {
                        app,
                        member: machine.clone(),
                        cpu_millicores,
                        memory_bytes: found.memory(),
                        oom_kills: found.oom_kills.unwrap_or(0.0) as u64,
                        cpu,
                    },
                ))
            }))
        };
        join_all(self.machines.clone().into_iter().map(of_machine))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    async fn volumes(&self, all: &[StoredVolume]) -> Vec<VolumeUsage> {
        let pools = &self.read(storage::pools()).await.unwrap_or_default();
        let read = |index: usize| async move {
            let volume = &all[index];
            let app = volume.config.get(key::APP).cloned();
            let is_wanted = volume.config.contains_key(key::VOLUME)
                && !volume.users.is_empty()
                && (volume.member.is_empty() || self.machines.contains(&volume.member))
                && self
                    .only
                    .as_ref()
                    .is_none_or(|only| app.as_ref().is_some_and(|app| only.contains(app)));
            is_wanted.then_some(())?;
            let size_bytes = volume.config.get(SIZE).and_then(|size| parse_size(size));
            let is_btrfs = pools
                .iter()
                .any(|pool| pool.name == volume.pool && pool.driver == "btrfs");
            let used_bytes = if let Some(size) = size_bytes.filter(|_| is_btrfs)
                && let Some(bytes) = Box::pin(self.referenced_bytes(volume, size)).await
            {
                bytes
            } else {
                let reading = Box::pin(used_bytes(&self.cluster, location(volume)));
                timeout(TIMEOUT, reading)
                    .await
                    .ok()?
                    .ok()
                    .filter(|bytes| *bytes > 0)?
            };
            Some(VolumeUsage {
                name: volume.name.clone(),
                app,
                used_bytes,
                size_bytes,
            })
        };
        let found: Vec<_> = stream::iter((0..all.len()).map(read))
            .buffered(CONCURRENT_READS)
            .collect()
            .await;
        found.into_iter().flatten().collect()
    }
}
