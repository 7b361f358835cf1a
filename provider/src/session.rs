//! The session: what one provider process shares between its resources.
//!
//! Before: `provider.rs` has read the configuration. After: the resources ask for the cluster, and for one snapshot of
//! it. Nothing is opened before the first use, so a configuration without apps needs no Incus.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use incus::{Fingerprint, KnownCluster};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::member::{self, Survey};
use reconcile::observe::snapshot::{self, Look};
use tfplugin::Diagnostic;

use crate::diagnose::{self, Silence};
use crate::first_plan::FirstPlan;
use crate::image_cache::Names;

/// Shared by all resources of one provider process.
#[derive(Default)]
pub(crate) struct Session {
    configured: Mutex<Option<Result<Cluster, NoCluster>>>,
    look: Shared<Look>,
    members: Shared<Option<Survey>>,
    /// What the names of images stand for that apps follow.
    pub(crate) names: Names,
    /// What the plans of new apps have read.
    pub(crate) first_plan: FirstPlan,
    /// The stacks and their apps that were planned.
    pub(crate) stacks: crate::resources::Planned,
    told: Mutex<BTreeSet<String>>,
}

/// Why there is no cluster to talk to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NoCluster {
    /// The provider was never configured.
    NotConfigured,
    /// Its endpoints are not known yet.
    NotKnownYet,
    /// What it says leads nowhere, for this reason.
    Unusable(Box<Diagnostic>),
}

/// One look serves all Reads of a process until its first write.
type Shared<T> = tokio::sync::Mutex<Cache<T>>;

#[derive(Default)]
enum Cache<T> {
    #[default]
    Empty,
    /// Of the cluster with this certificate.
    Kept(Option<Fingerprint>, Result<Arc<T>, Arc<Error>>),
    Off,
}

impl Session {
    /// Takes over what a configuration leads to.
    pub(crate) fn configure(&self, cluster: Result<Cluster, NoCluster>) {
        *self
            .configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Some(cluster);
    }

    /// The cluster of the configuration.
    pub(crate) fn cluster(&self) -> Result<Cluster, NoCluster> {
        self.configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
            .unwrap_or(Err(NoCluster::NotConfigured))
    }

    /// The cluster of the configuration, and no other: not if `kept`, from an earlier time, says which one it is
    /// (docs/decisions/trust.md).
    pub(crate) fn same_cluster(&self, kept: Option<KnownCluster>) -> Result<Cluster, NoCluster> {
        let cluster = self.cluster()?;
        match kept.map(|kept| cluster.client.expect_cluster(kept)) {
            Some(Err(error)) => Err(NoCluster::Unusable(Box::new(diagnose::two_clusters(
                &error,
            )))),
            Some(Ok(())) | None => Ok(cluster),
        }
    }

    /// The shared look at all apps: a constant number of requests, however many resources ask.
    pub(crate) async fn look(&self, cluster: &Cluster) -> Result<Arc<Look>, Arc<Error>> {
        let of = |look: &Look| Some(look.cluster.as_ref()?.certificate);
        shared(&self.look, cluster, || snapshot::look(cluster), of).await
    }

    /// The members and their entries, read in the same way. `None` while no clustered server answers.
    pub(crate) async fn members(
        &self,
        cluster: &Cluster,
    ) -> Result<Arc<Option<Survey>>, Arc<Error>> {
        let of = |seen: &Option<Survey>| seen.as_ref().and_then(|seen| seen.view.fingerprint);
        shared(&self.members, cluster, || member::survey(cluster), of).await
    }

    /// Something is about to be written: from now on every look is a new one.
    pub(crate) async fn about_to_write(&self) {
        self.first_plan.end();
        *self.look.lock().await = Cache::Off;
        *self.members.lock().await = Cache::Off;
    }

    /// What an operator should know about the servers that were used, each thing once.
    pub(crate) fn notices(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        let notices = cluster.client.take_notices();
        notices.iter().map(diagnose::notice).collect()
    }

    /// A warning about a member that does not answer, once for each member, whichever resource notices it first.
    pub(crate) fn silent_member(&self, name: &str, silence: Silence) -> Option<Diagnostic> {
        self.first_time(&format!("silent member {name}"))
            .then(|| diagnose::silent_member(name, silence))
    }

    /// Whether this is the first report of `what`. A warning appears once in a plan.
    pub(crate) fn first_time(&self, what: &str) -> bool {
        self.told
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(what.to_owned())
    }
}

/// What `look` has found, or finds now; `of` says of which cluster it is.
async fn shared<T, F>(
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
        Cache::Kept(of, kept) if *of == cluster.client.cluster() => kept.clone(),
        Cache::Off => look().await.map(Arc::new).map_err(Arc::new),
        // There is no look yet, or the client has changed to another cluster meanwhile.
        Cache::Empty | Cache::Kept(..) => {
            // A failure is kept too: a hundred Reads must not wait for a dead endpoint one after the other.
            let taken = look().await.map(Arc::new).map_err(Arc::new);
            let of = match &taken {
                Ok(seen) => of(seen),
                Err(_) => cluster.client.cluster(),
            };
            *cache = Cache::Kept(of, taken.clone());
            taken
        }
    }
}

impl NoCluster {
    /// What to tell the user.
    pub(crate) fn diagnostic(self) -> Diagnostic {
        match self {
            NoCluster::NotConfigured => Diagnostic::error("The provider is not configured")
                .detail("This resource needs a cluster. Add a `provider \"homelab\"` block, or correct its errors."),
            NoCluster::NotKnownYet => Diagnostic::error("The provider's endpoints are not known yet").detail(
                "The `endpoints` of the provider block come from a value that does not exist yet, and this step needs \
                 them. Apply what they come from first, with `-target` or `-exclude`.",
            ),
            NoCluster::Unusable(diagnostic) => *diagnostic,
        }
    }
}
