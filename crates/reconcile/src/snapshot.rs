//! Reads a snapshot of the whole fleet in a constant number of requests, however many apps there are.

pub(crate) mod stacks;
pub mod waits;

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_automation::agent::report;
use domain_fleet::observation::network::{Network, ServiceState};
use domain_fleet::observation::{Observation, ObservedVolume, Workload};
use domain_fleet::report::Finding;
use domain_fleet::store::Progress;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_fleet::view::agents::Agents;
use domain_fleet::volume_copy::StoredVolume;
use domain_fleet::volume_scope::VolumeScope;
use domain_protection::volume_findings::VolumeFindings;
use domain_spec::app::key;
use domain_spec::value::moment::Moment;
use domain_workloads::networking::hook_runner;
use domain_workloads::rollout::{Inputs, phase};
use domain_workloads::service::routes;
use futures_util::future::BoxFuture;
use incus::KnownCluster;
use incus::server::Server;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::{self, Listing, volume_list};
use crate::snapshot::stacks::SharedVolumes;
use crate::store::{self, AppRecord, Fleet};
use crate::{clock, service};

/// How many times `read` tries at most. It tries again if the client connected to a different cluster while reading.
const ATTEMPTS: usize = 3;

/// The state of Incus and the fleet project at one moment.
#[derive(Debug)]
pub struct Snapshot {
    /// The fleet project.
    pub fleet: Arc<Fleet>,
    /// Instances and members.
    pub listing: Arc<Listing>,
    /// The storage volumes of apps, by app.
    pub volumes: BTreeMap<String, Vec<ObservedVolume>>,
    /// The storage volumes of stacks.
    pub shared_volumes: SharedVolumes,
    /// All custom volumes of the project.
    pub stored_volumes: Vec<StoredVolume>,
    pub server: Arc<Server>,
    /// The bridges and network forwards by app name. Apps that can't have a forward are left out.
    pub service_states: BTreeMap<String, ServiceState>,
    pub at: Moment,
    /// The cluster that was read.
    pub cluster: Option<KnownCluster>,
}

/// Reads a full snapshot. Starts again if the client has switched to another cluster meanwhile.
pub fn read(cluster: &Cluster) -> BoxFuture<'_, Result<Snapshot, Error>> {
    Box::pin(async move {
        for _ in 1..ATTEMPTS {
            let snapshot = read_once(cluster).await?;
            if snapshot.cluster == cluster.client.known_cluster() {
                return Ok(snapshot);
            }
        }
        read_once(cluster).await
    })
}

async fn read_once(cluster: &Cluster) -> Result<Snapshot, Error> {
    let snapshot = read_basic(cluster).await?.with_forwards(cluster).await?;
    let mut specs = snapshot.fleet.apps.values().filter_map(AppRecord::spec);
    // Most fleets have no volumes, and need no list of them.
    if snapshot.fleet.stacks.is_empty()
        && snapshot.fleet.data.is_empty()
        && specs.all(|spec| !spec.has_data())
    {
        return Ok(snapshot);
    }
    snapshot.with_volumes(cluster).await
}

/// Reads a snapshot without volumes and forwards: members, profiles and instances, in three requests.
pub fn read_basic(cluster: &Cluster) -> BoxFuture<'_, Result<Snapshot, Error>> {
    Box::pin(async move {
        // Call `server()` first: it connects the client, which `known_cluster()` needs.
        let server = cluster.server().await?;
        let of = cluster.client.known_cluster();
        let (fleet, listing) =
            tokio::try_join!(store::read_fleet(cluster), observe::list(cluster))?;
        Ok(Snapshot {
            service_states: BTreeMap::new(),
            fleet,
            listing,
            volumes: BTreeMap::new(),
            shared_volumes: SharedVolumes::default(),
            stored_volumes: Vec::new(),
            server,
            at: clock::now(),
            cluster: of,
        })
    })
}

impl Snapshot {
    /// Adds the network forwards. Sends no request if no app has a service.
    pub async fn with_forwards(self, cluster: &Cluster) -> Result<Self, Error> {
        if self.apps_with_forwards().next().is_none() {
            return Ok(self);
        }
        let network = service::network(cluster, &self.listing).await?;
        Ok(self.with_network(&network, &cluster.project))
    }

    /// Adds network forwards that were read earlier.
    #[must_use]
    pub fn with_network(mut self, network: &Arc<Network>, project: &str) -> Self {
        let of_app = |name: &String| {
            (
                name.clone(),
                service::of_app(Arc::clone(network), project, name),
            )
        };
        self.service_states = self.apps_with_forwards().map(of_app).collect();
        self
    }

    /// Returns the bridges and network forwards, if the snapshot has them.
    pub fn network(&self) -> Option<Arc<Network>> {
        self.service_states
            .values()
            .next()
            .map(|state| Arc::clone(&state.network))
    }

    fn apps_with_forwards(&self) -> impl Iterator<Item = &String> {
        self.fleet.apps.iter().filter_map(|(name, record)| {
            service::concerns(record.spec()?, &record.rollout_record).then_some(name)
        })
    }

    /// Adds the volumes of apps and stacks. Drops copies whose volumes no longer exist from the snapshot's data
    /// records.
    pub async fn with_volumes(self, cluster: &Cluster) -> Result<Self, Error> {
        let (volumes, _) = observe::stored::split_superseded(volume_list::all(cluster).await?);
        let mut snapshot = self.with_listed_volumes(&cluster.project, volumes);
        for (unit, ids) in snapshot
            .fleet
            .lost_copies(&cluster.project, &snapshot.stored_volumes)
        {
            let revision = snapshot.fleet.revision_of(&unit);
            if let Some((_, record)) = Arc::make_mut(&mut snapshot.fleet).data.get_mut(&unit) {
                record.forget_copies(&ids, revision, snapshot.at);
            }
        }
        Ok(snapshot)
    }

    /// Adds the volumes of one unit.
    pub async fn with_volumes_of(self, cluster: &Cluster, unit: &Unit) -> Result<Self, Error> {
        let scope = VolumeScope::of_unit(&self.fleet, &cluster.project, unit);
        let volumes = observe::custom_volumes(cluster, &scope).await?;
        Ok(self.with_listed_volumes(&cluster.project, volumes))
    }

    /// Targets a request at `member`, unless the server is standalone.
    pub fn aim<T>(&self, request: incus::Request<T>, member: &str) -> incus::Request<T> {
        if self.listing.standalone.is_some() {
            request
        } else {
            request.target(member)
        }
    }

    pub fn volume_findings(&self, project: &str) -> VolumeFindings {
        VolumeFindings::of(&self.fleet, project, &self.stored_volumes)
    }

    pub(crate) fn with_listed_volumes(
        mut self,
        project: &str,
        all: Vec<(String, incus::storage::volume::Volume)>,
    ) -> Self {
        self.shared_volumes = SharedVolumes::of(project, &all);
        self.stored_volumes = observe::stored::of_project(project, &all);
        self.volumes = observe::group_volumes(project, all).0;
        self
    }

    /// The whole fleet, for the decisions of the agent and for reports.
    pub fn view<'a>(&'a self, project: &'a str) -> FleetView<'a> {
        let declared = self
            .fleet
            .apps
            .iter()
            // Skip a destroyed app whose name a job now has, so that the job's containers don't count as the app's.
            .filter(|(name, record)| record.entry.is_some() && !self.fleet.has_job(name));
        let apps: BTreeMap<&str, Observation> = declared
            .map(|(name, _)| (name.as_str(), self.app(name)))
            .collect();
        // Skip a destroyed job whose name an app now has.
        let jobs = self.fleet.jobs.iter().filter(|(name, job)| {
            let entry = job.entry.as_ref();
            let record = self.fleet.apps.get(*name);
            entry.is_some_and(|entry| entry.project.as_deref() == Some(project))
                && record.is_none_or(|record| record.progress() == Progress::Gone)
        });
        let jobs: BTreeMap<&str, Observation> = jobs
            .map(|(name, _)| (name.as_str(), self.job(name)))
            .collect();
        let strays = self.listing.instances.iter().filter(|one| {
            let app = one.config.as_ref().and_then(|config| config.get(key::APP));
            app.is_some_and(|app| {
                !apps.contains_key(app.as_str()) && !jobs.contains_key(app.as_str())
            })
        });
        let instances = self.listing.instances.iter();
        FleetView {
            hook_runners: instances.filter(|one| hook_runner::is_idle(one)).collect(),
            fleet: &self.fleet,
            strays: strays.map(|one| one.name.as_str()).collect(),
            apps,
            jobs,
            members: &self.listing.members,
            blocked: &self.listing.blocked,
            voters: &self.listing.voters,
            outages: &self.listing.outages,
            reports: &self.listing.reports,
            project,
            now: self.at,
            in_zone: clock::in_zone,
        }
    }

    /// Returns the acting agent of this project, or the reason why none acts. `None` if the project has no agent app.
    pub fn acting(&self, project: &str) -> Option<Result<Workload, Box<Finding>>> {
        let (app, record) = self.fleet.agent()?;
        record.admission_state(app).check(project).ok()?;
        let (observation, lead) = (&self.app(app), self.fleet.lead.as_ref());
        Some(
            report::acting(
                &Agents {
                    record,
                    observation,
                    lead,
                },
                self.at,
            )
            .cloned(),
        )
    }

    /// Returns the observed state of one app.
    pub fn app(&self, name: &str) -> Observation {
        let nothing = RolloutRecord::default();
        let record = self.fleet.apps.get(name);
        let rollout_record = record.map_or(&nothing, |record| &record.rollout_record);
        let mut observation = Observation {
            service_state: self.service_states.get(name).cloned(),
            volumes: self.volumes.get(name).cloned().unwrap_or_default(),
            ..self.listing.of_app(name, rollout_record)
        };
        let spec = record.and_then(|record| record.entry.as_ref()?.spec.as_ref());
        observation.is_misrouted = spec.is_some_and(|spec| {
            routes::need_repair(&Inputs::new(spec, &observation, rollout_record, self.at))
        });
        if let Some((spec, record)) = spec.zip(record) {
            observation.edits = self
                .listing
                .edits(spec, record.secrets_of(spec), &observation);
        }
        observation
    }

    /// Returns the containers of a job.
    pub fn job(&self, name: &str) -> Observation {
        self.listing.of_app(name, &RolloutRecord::default())
    }

    /// Whether an app's workloads differ from its highest revision. Not meaningful for a destroyed or unreadable app.
    pub fn has_work(&self, name: &str) -> bool {
        let record = self.fleet.apps.get(name);
        let entry = record.and_then(|record| record.entry.as_ref());
        let spec = entry.and_then(|entry| entry.spec.as_ref());
        record.zip(spec).is_some_and(|(record, spec)| {
            phase::has_work(&Inputs::new(
                spec,
                &self.app(name),
                &record.current_record(),
                self.at,
            ))
        })
    }
}
