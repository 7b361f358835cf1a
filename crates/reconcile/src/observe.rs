//! Lists instances, members and volumes, and converts them to `domain` types. Lists use `recursion=1`, because
//! `recursion=2` would query the state of every running instance.

pub mod available;
pub mod facts;
mod instances;
mod members;
pub(crate) mod networks;
pub(crate) mod root_disks;
pub mod stored;
pub(crate) mod volume_list;

use domain_fleet::volume_config::{GID, MODE, UID};
use domain_spec::app::{Mode, Owner};
pub(crate) use instances::instances_named;
pub(crate) use members::{apis, machines, members};

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use domain_fleet::facts::ForeignVolume;
use domain_fleet::health::{Conditions, HealthReport};
use domain_fleet::observation::{
    self, Dispute, Index, ListedInstance, Member, Nics, Observation, ObservedVolume, Workload,
    moves,
};
use domain_fleet::root_disk::carrier;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::volume_scope::VolumeScope;
use domain_spec::app::device::split_source;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, is_volume_name, key};
use domain_spec::value::size;
use futures_util::future::{BoxFuture, try_join};
use incus::instance;
use incus::operation::{self, Operation, Progress};
use incus::storage::volume;
use tokio::sync::oneshot;
use tokio::time::Instant;

use instances::{OwnDevices, instances};
use volume_list::Volumes;

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;

/// The instances of the project and the members of the cluster.
#[derive(Debug, Clone, Default)]
pub struct Listing {
    /// How long Incus took to return this listing.
    pub latency: Duration,
    /// The members that accept only instances targeted at one of their cluster groups.
    pub group_only: BTreeSet<String>,
    /// The members that Incus lists as Blocked, because another member runs a newer Incus.
    pub blocked: BTreeSet<String>,
    /// The failure domain of each member that is not in the default one.
    pub failure_domains: BTreeMap<String, String>,
    /// The members that vote in the cluster's database.
    pub voters: BTreeSet<String>,
    /// The last heartbeat of each offline member, which identifies its outage.
    pub outages: BTreeMap<String, String>,
    /// The health reports of the running agents.
    pub reports: Vec<HealthReport>,
    /// Every instance of the project.
    pub instances: Vec<ListedInstance>,
    /// The NICs of each instance, by instance name.
    pub nics: BTreeMap<String, Nics>,
    /// Every member; empty where Incus is not clustered.
    pub members: Vec<Member>,
    /// The URL of each member, by name.
    pub urls: BTreeMap<String, String>,
    /// The name of the only server, where Incus is not clustered.
    pub standalone: Option<String>,
    /// The instances' own devices, by instance name. The settings of NICs are omitted.
    pub devices: OwnDevices,
    /// Built by the first call of `of_app`.
    pub index: OnceLock<Index>,
}

/// Lists the instances and the members. Concurrent callers share one read.
pub fn list(cluster: &Cluster) -> BoxFuture<'_, Result<Arc<Listing>, Error>> {
    Box::pin(async move {
        let fetch = async {
            let (began, ((mut seen, nics, devices), mut machines)) = loop {
                let (began, (first, answered)) = (Instant::now(), oneshot::channel());
                let machines = async {
                    let machines = members::machines(cluster).await?;
                    let _ = first.send(machines.outages.clone());
                    Ok(machines)
                };
                tokio::select! {
                    biased;
                    lists = try_join(instances(cluster), machines) => break (began, lists?),
                    () = members::until_next_outage(cluster, answered) => {}
                }
            };
            if !machines.members.is_empty() && moves::may_be_moving(&seen) {
                moves::mark(&mut seen, &mut machines.members, &moving(cluster).await?);
            }
            Ok(Listing {
                latency: began.elapsed(),
                reports: seen.iter().filter_map(HealthReport::read).collect(),
                devices,
                instances: seen,
                nics,
                ..machines
            })
        };
        cluster.shared::<SingleFlight<Listing>>().read(fetch).await
    })
}

/// Returns this process's cached listing, or reads one if there is none. It may be stale, so use it only for
/// optimizations.
pub(crate) async fn known_list(cluster: &Cluster) -> Result<Arc<Listing>, Error> {
    match cluster.shared::<SingleFlight<Listing>>().last().await {
        Some(listing) => Ok(listing),
        None => list(cluster).await,
    }
}

impl Listing {
    /// Returns the part of the listing that concerns one app.
    pub fn of_app(&self, app: &str, rollout_record: &RolloutRecord) -> Observation {
        let index = self.index.get_or_init(|| Index::new(&self.instances));
        let mut observation = index.of_app(app, &self.instances, &self.members, rollout_record);
        if observation.disputes.is_empty() {
            let with_volume = |name: &String| {
                let (device, _) = self.devices.get(name)?.iter().find(|(device, settings)| {
                    let source = settings.get("pool").and(settings.get("source"));
                    source.is_some_and(|source| {
                        let mut places = rollout_record.slots.keys();
                        places
                            .any(|place| is_volume_name(app, place, device, split_source(source).0))
                    })
                })?;
                Some(Dispute::HasVolume {
                    name: name.clone(),
                    device: device.clone(),
                })
            };
            observation.disputes = observation.copies(app).filter_map(with_volume).collect();
        }
        let stopped = observation
            .workloads
            .iter()
            .filter(|one| one.status == observation::Status::Stopped);
        let starts = stopped
            .filter_map(|one| Some((one.name.clone(), crate::clock::parse(&one.started_at)?)));
        observation.last_starts = starts.collect();
        observation.health = Conditions::of(&observation.workloads, &self.reports);
        observation.standalone.clone_from(&self.standalone);
        observation.group_only.clone_from(&self.group_only);
        observation
            .failure_domains
            .clone_from(&self.failure_domains);
        let of_workload = |workload: &Workload| {
            let nics = self.nics.get(&workload.name)?;
            Some((workload.name.clone(), nics.clone()))
        };
        observation.nics = observation
            .workloads
            .iter()
            .filter_map(of_workload)
            .collect();
        let devices = observation.workloads.iter().filter_map(|workload| {
            let devices = self.devices.get(&workload.name)?;
            Some((workload.name.clone(), Arc::clone(devices)))
        });
        observation.devices = devices.collect();
        observation.detached = observation::attachment::detached(&observation, &self.instances);
        observation
    }

    /// Returns the settings of `spec` that somebody has changed in the workloads of `seen`.
    pub(crate) fn edits(
        &self,
        spec: &AppSpec,
        secrets: Option<&Secrets>,
        observation: &Observation,
    ) -> BTreeMap<String, observation::edits::Edits> {
        let index = self.index.get_or_init(|| Index::new(&self.instances));
        let configs = index.configs(&spec.name, &self.instances);
        observation::edits::find(spec, secrets, observation, configs)
    }
}

/// Whether any of these instances exists. Asks for each by name, because a list can miss an instance that is moving:
/// the target member may be listed before the move, and the source member after it.
pub(crate) async fn has_any(cluster: &Cluster, names: &[String]) -> Result<bool, Error> {
    for name in names {
        match cluster
            .client
            .send(instance::get(&cluster.project, name))
            .await
        {
            Ok(_) => return Ok(true),
            Err(error) if error.is_not_found() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(false)
}

/// Returns the names of the members that are being evacuated or restored. A cluster healing operation adds an empty
/// name instead: that operation runs on a healthy member, which must not be reported as evacuating.
async fn moving(cluster: &Cluster) -> Result<BTreeSet<String>, Error> {
    let operations = operation::list(&cluster.project);
    let operations = cluster.client.send(operations).await?.into_iter();
    let moves = |one: &Operation| one.progress() == Progress::Running && one.moves_instances();
    let member_name = |one: Operation| {
        if one.heals_cluster() {
            String::new()
        } else {
            one.location
        }
    };
    Ok(operations.filter(moves).map(member_name).collect())
}

/// Reads the storage volumes of an app.
pub async fn volumes(cluster: &Cluster, app: &str) -> Result<Vec<ObservedVolume>, Error> {
    Ok(volumes_and_others(cluster, app).await?.0)
}

/// Returns the storage volumes of `app`, and the volumes with such names that other projects own.
pub(crate) async fn volumes_and_others(
    cluster: &Cluster,
    app: &str,
) -> Result<(Vec<ObservedVolume>, Vec<ForeignVolume>), Error> {
    let volumes = custom_volumes(cluster, &VolumeScope::live(app)).await?;
    let (mut found, others) = group_volumes(&cluster.project, volumes);
    Ok((found.remove(app).unwrap_or_default(), others))
}

/// Reads the custom volumes and kept root disks in `scope`. Omits those that a failover has superseded.
pub(crate) async fn custom_volumes(
    cluster: &Cluster,
    scope: &VolumeScope,
) -> Result<Volumes, Error> {
    Ok(stored::split_superseded(volume_list::within(cluster, scope).await?).0)
}

/// Splits volumes into those of `project`, grouped by app, and those of other projects.
pub(crate) fn group_volumes(
    project: &str,
    volumes: Vec<(String, volume::Volume)>,
) -> (BTreeMap<String, Vec<ObservedVolume>>, Vec<ForeignVolume>) {
    let mut found: BTreeMap<String, Vec<ObservedVolume>> = BTreeMap::new();
    let mut others = Vec::new();
    for (pool, volume) in volumes {
        let other = other_project(project, &volume);
        match (app_volume(&pool, volume), other) {
            (Some((_, volume)), Some(project)) => others.push(ForeignVolume {
                name: volume.name,
                pool: volume.pool,
                project,
            }),
            (Some((app, volume)), None) => found.entry(app).or_default().push(volume),
            (None, _) => {}
        }
    }
    (found, others)
}

/// Returns the project that a volume belongs to, or `None` if that project is `ours`. Several projects can see one
/// volume, because all projects with `features.storage.volumes=false` use the volumes of the project `default`.
pub(crate) fn other_project(ours: &str, volume: &volume::Volume) -> Option<String> {
    if ours != "default" && volume.project == ours {
        return None;
    }
    let users = volume.used_by.iter();
    let users = users.filter_map(|user| user.strip_prefix("/1.0/instances/"));
    let project = |user: &str| {
        let (_, query) = user.split_once('?')?;
        let mut settings = query.split('&');
        let project = settings.find_map(|setting| setting.strip_prefix("project="))?;
        Some(project.to_owned())
    };
    let users: Vec<String> = users
        .map(|user| project(user).unwrap_or_else(|| "default".to_owned()))
        .collect();
    if users.iter().any(|user| user == ours) {
        return None;
    }
    // Old volumes lack `key::PROJECT`. Use the project of an instance that has the volume attached, or else `ours`.
    let recorded = volume.config.get(key::PROJECT).cloned();
    recorded
        .or_else(|| users.into_iter().next())
        .filter(|project| project != ours)
}

/// Converts a volume and returns it with its app's name. Returns `None` if it belongs to no app.
pub(crate) fn app_volume(pool: &str, volume: volume::Volume) -> Option<(String, ObservedVolume)> {
    let key = |name: &str| volume.config.get(name);
    let (app, of) = (key(key::APP)?.clone(), key(key::VOLUME)?.clone());
    // A copy of a volume has the same config keys, so only the name identifies the original.
    let place = observation::place(&volume.config);
    if !is_volume_name(&app, &place, &of, &volume.name) {
        return None;
    }
    let seen = ObservedVolume {
        place,
        size: key("size").and_then(|text| size::parse_size(text)),
        owner: last_owner_and_mode(&volume.config).0,
        is_new: key(key::NEW).is_some_and(|text| !text.is_empty()),
        is_detached: volume.used_by.is_empty(),
        instance: volume.config.get(carrier::INSTANCE).cloned(),
        volume: of,
        pool: pool.to_owned(),
        member: Some(volume.location).filter(|location| !location.is_empty() && location != "none"),
        name: volume.name,
    };
    Some((app, seen))
}

/// Reads the owner and mode that we last set from a volume's `initial.*` config keys.
pub(crate) fn last_owner_and_mode(
    config: &BTreeMap<String, String>,
) -> (Option<Owner>, Option<Mode>) {
    let ids = config.get(UID).zip(config.get(GID));
    let owner = ids.and_then(|(uid, gid)| format!("{uid}:{gid}").parse().ok());
    (owner, config.get(MODE).and_then(|mode| mode.parse().ok()))
}

#[cfg(test)]
mod tests {
    use domain_spec::app::key;

    use super::*;

    /// Projects with `features.storage.volumes=false` all keep their volumes in the project `default`, so they see each
    /// other's volumes.
    #[test]
    fn volumes_of_another_project_are_told_apart() {
        for (ours, of, noted, user, expected) in [
            // The volume is stored in our project, so its outdated project key ("old") is ignored.
            ("prod", "prod", Some("old"), None, None),
            ("prod", "default", Some("prod"), None, None),
            ("prod", "default", Some("staging"), None, Some("staging")),
            ("default", "default", Some("staging"), None, Some("staging")),
            // Older versions of homelab didn't set the project key on volumes.
            ("prod", "default", None, None, None),
            ("prod", "default", None, Some("db-g0?project=prod"), None),
            (
                "prod",
                "default",
                None,
                Some("db-g0?project=staging"),
                Some("staging"),
            ),
            ("prod", "default", None, Some("db-g0"), Some("default")),
            ("default", "default", None, Some("db-g0"), None),
        ] {
            let config = noted.map(|project| (key::PROJECT.to_owned(), project.to_owned()));
            let volume = volume::Volume {
                project: of.to_owned(),
                config: config.into_iter().collect(),
                used_by: user
                    .iter()
                    .map(|user| format!("/1.0/instances/{user}"))
                    .collect(),
                ..volume::Volume::default()
            };
            let other = other_project(ours, &volume);
            assert_eq!(other.as_deref(), expected, "{ours} {of} {noted:?} {user:?}");
        }
    }
}
