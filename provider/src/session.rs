//! State that all resources of one provider process share: the cluster client, cached snapshots and the warnings
//! already shown. The client connects on first use, so a configuration with only offline resources needs no Incus.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use domain_fleet::unit::Unit;
use incus::{Fingerprint, KnownCluster};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::member::{self, MembersSnapshot};
use reconcile::observe::available::AvailableResources;
use reconcile::snapshot::{self, Snapshot};
use tfplugin::{Diagnostic, ReadState};
use tokio::sync::OnceCell;

use crate::diagnose::{self, UnresponsiveReason};
use crate::image_cache::ImageCache;
use crate::planned::networks::PlannedNetworks;
use crate::planned::stacks::PlannedStacks;
use crate::planned::{PlannedMembers, Units};
use crate::strict::Strict;

#[derive(Default)]
pub(crate) struct Session {
    configured: Mutex<Option<Result<Cluster, NoCluster>>>,
    look: Shared<Snapshot>,
    members: Shared<Option<MembersSnapshot>>,
    /// The cache of image lookups.
    pub(crate) names: ImageCache,
    /// Cluster data that is read once and shared by the plan-time checks of all new apps.
    pub(crate) first_plan: FirstPlan,
    /// The stacks that this process has planned so far, and their apps.
    pub(crate) stacks: PlannedStacks,
    pub(crate) networks: PlannedNetworks,
    pub(crate) planned_members: PlannedMembers,
    /// The apps and stacks of the state, as far as this process has seen them. OpenTofu plans a replacement like a new
    /// resource, but has shown the old one before.
    pub(crate) in_state: Units,
    /// The apps whose create this process has planned.
    pub(crate) created: Units,
    pub(crate) strict: Strict,
    told: Mutex<BTreeSet<String>>,
}

/// State shared by the checks of all new apps in one provider process.
#[derive(Default)]
pub(crate) struct FirstPlan {
    pub(crate) available: OnceCell<Result<AvailableResources, String>>,
    has_ended: AtomicBool,
}

impl FirstPlan {
    /// Whether the plan has ended and the apply has begun.
    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Relaxed)
    }

    /// Turns off the checks of new apps. OpenTofu plans again during the apply, when the cache `available` is stale.
    pub(crate) fn end(&self) {
        self.has_ended.store(true, Ordering::Relaxed);
    }
}

/// The reason why no cluster client is available.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NoCluster {
    /// The provider was never configured, or its configuration has errors.
    NotConfigured,
    /// The provider block has unknown values.
    NotKnownYet,
    /// The configured connection can't be used, as the diagnostic explains.
    Unusable(Box<Diagnostic>),
}

/// A cached read of the cluster. All refreshes share it until this process first writes to the cluster.
type Shared<T> = tokio::sync::Mutex<Cache<T>>;

#[derive(Default)]
enum Cache<T> {
    #[default]
    Empty,
    /// The cached result, with the certificate fingerprint of the cluster that it came from.
    Cached(Option<Fingerprint>, Result<Arc<T>, Arc<Error>>),
    Off,
}

impl Session {
    /// Stores the result of configuring the provider.
    pub(crate) fn configure(&self, cluster: Result<Cluster, NoCluster>) {
        *self
            .configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Some(cluster);
    }

    /// Returns the configured cluster.
    pub(crate) fn cluster(&self) -> Result<Cluster, NoCluster> {
        self.configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
            .unwrap_or(Err(NoCluster::NotConfigured))
    }

    /// Returns the configured cluster. If a resource's private state names a cluster (`kept`), allows only that one.
    pub(crate) fn expected_cluster(
        &self,
        kept: Option<KnownCluster>,
    ) -> Result<Cluster, NoCluster> {
        let cluster = self.cluster()?;
        match kept.map(|kept| cluster.client.expect_cluster(kept)) {
            Some(Err(error)) => Err(NoCluster::Unusable(Box::new(diagnose::two_clusters(
                &error,
            )))),
            Some(Ok(())) | None => Ok(cluster),
        }
    }

    /// Returns the cluster for a change, and turns off the caches.
    pub(crate) async fn cluster_to_write(
        &self,
        kept: Option<KnownCluster>,
    ) -> Result<Cluster, Diagnostic> {
        let cluster = self.expected_cluster(kept).map_err(NoCluster::diagnostic)?;
        self.about_to_write().await;
        Ok(cluster)
    }

    /// Returns the cluster for a refresh, or adds the error to `read`. An unknown provider block only skips the refresh.
    pub(crate) fn cluster_to_read(
        &self,
        kept: Option<KnownCluster>,
        read: &mut ReadState,
    ) -> Option<Cluster> {
        match self.expected_cluster(kept) {
            Ok(cluster) => return Some(cluster),
            Err(NoCluster::NotKnownYet) => {}
            Err(none) => read.diagnostics.push(none.diagnostic()),
        }
        None
    }

    /// Returns a snapshot of all apps. All resources share it, so more resources don't cause more requests.
    pub(crate) async fn look(&self, cluster: &Cluster) -> Result<Arc<Snapshot>, Arc<Error>> {
        let of = |snapshot: &Snapshot| Some(snapshot.cluster.as_ref()?.certificate);
        read_cached(&self.look, cluster, || snapshot::read(cluster), of).await
    }

    /// Like [`Self::look`], for a check of one app or stack. An apply shares no snapshot, so it reads only the volumes of
    /// that unit, and no forwards.
    pub(crate) async fn look_at(
        &self,
        cluster: &Cluster,
        unit: &Unit,
    ) -> Result<Arc<Snapshot>, Arc<Error>> {
        if !self.first_plan.has_ended() {
            return self.look(cluster).await;
        }
        let snapshot = snapshot::read_basic(cluster).await?;
        let unit = match unit {
            Unit::App(app) => &snapshot.fleet.unit_of(app),
            Unit::Stack(_) => unit,
        };
        Ok(Arc::new(
            Box::pin(snapshot.with_volumes_of(cluster, unit)).await?,
        ))
    }

    /// Returns the snapshot of this run's refresh, if there was one. Sends no request.
    pub(crate) async fn last_look(&self) -> Option<Arc<Snapshot>> {
        match &*self.look.lock().await {
            Cache::Cached(_, kept) => kept.clone().ok(),
            Cache::Empty | Cache::Off => None,
        }
    }

    /// Returns the shared list of members and their entries. `None` if the server is not clustered.
    pub(crate) async fn members(
        &self,
        cluster: &Cluster,
    ) -> Result<Arc<Option<MembersSnapshot>>, Arc<Error>> {
        let of = |seen: &Option<MembersSnapshot>| {
            seen.as_ref().and_then(|seen| seen.read_cluster.fingerprint)
        };
        read_cached(&self.members, cluster, || member::read_members(cluster), of).await
    }

    /// Disables the caches and the plan-time checks. Call this before any write to the cluster.
    pub(crate) async fn about_to_write(&self) {
        self.first_plan.end();
        *self.look.lock().await = Cache::Off;
        *self.members.lock().await = Cache::Off;
    }

    /// Returns the warnings about server certificates that haven't been shown yet.
    pub(crate) fn notices(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        let notices = cluster.client.take_notices();
        notices.iter().map(diagnose::notice).collect()
    }

    /// Returns a warning about a member that doesn't answer, only once for each member.
    pub(crate) fn warn_unresponsive_member(
        &self,
        name: &str,
        silence: UnresponsiveReason,
    ) -> Option<Diagnostic> {
        self.first_time(&format!("silent member {name}"))
            .then(|| diagnose::unresponsive_member(name, silence))
    }

    /// Returns a warning for each setting with which Incus moves instances by itself, only once for each setting.
    pub(crate) fn warn_conflicting_settings(
        &self,
        server: &incus::server::Server,
    ) -> Vec<Diagnostic> {
        let enabled = domain_machines::member::conflicting_settings(|key| {
            server.config.get(key).map(String::as_str)
        });
        let new = enabled
            .into_iter()
            .filter(|(setting, _)| self.first_time(setting.key));
        new.map(|(setting, value)| diagnose::warning(setting.warning(value)))
            .collect()
    }

    /// Returns a warning for each project that gives root to a restricted certificate, only once.
    pub(crate) async fn warn_unrestricted_projects(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        if !self.first_time("unrestricted projects") {
            return Vec::new();
        }
        // A failed check must not fail the plan.
        let issues = reconcile::store::project::check_certificate(cluster).await;
        issues
            .into_iter()
            .flatten()
            .map(diagnose::warning)
            .collect()
    }

    /// Whether this is the first call with the key `what`. Used to show a warning only once per process.
    pub(crate) fn first_time(&self, what: &str) -> bool {
        self.told
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(what.to_owned())
    }
}

/// Returns the cached result, or calls `look` and caches its result. `of` extracts a result's cluster fingerprint.
async fn read_cached<T, F>(
    cache: &Shared<T>,
    cluster: &Cluster,
    look: impl FnOnce() -> F,
    of: impl FnOnce(&T) -> Option<Fingerprint>,
) -> Result<Arc<T>, Arc<Error>>
where
    F: Future<Output = Result<T, Error>>,
{
    let mut cache = cache.lock().await;
    match &*cache {
        Cache::Cached(of, kept) if *of == cluster.client.cluster() => kept.clone(),
        Cache::Off => look().await.map(Arc::new).map_err(Arc::new),
        // Nothing is cached yet, or the client has since switched to another cluster.
        Cache::Empty | Cache::Cached(..) => {
            // Cache failures too, so that a hundred refreshes don't each wait for a dead endpoint in turn.
            let taken = look().await.map(Arc::new).map_err(Arc::new);
            let of = match &taken {
                Ok(seen) => of(seen),
                Err(_) => cluster.client.cluster(),
            };
            *cache = Cache::Cached(of, taken.clone());
            taken
        }
    }
}

impl NoCluster {
    pub(crate) fn diagnostic(self) -> Diagnostic {
        match self {
            NoCluster::NotConfigured => Diagnostic::error("The provider is not configured")
                .detail("This resource needs a cluster. Add a `provider \"homelab\"` block, or correct its errors."),
            NoCluster::NotKnownYet => Diagnostic::error("The provider's endpoints are not known yet").detail(
                "The `endpoints` of the provider block depend on a value that is not known yet, so the provider can't \
                 connect. First apply the resources that provide the value, with `-target` or `-exclude`.",
            ),
            NoCluster::Unusable(diagnostic) => *diagnostic,
        }
    }
}
