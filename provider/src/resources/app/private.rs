//! The private state of `homelab_app`: what a Read has seen and a plan needs, so that plans need no requests.
//!
//! Before: a Read, or the end of an apply. After: `app/plan.rs`. It is a cache that OpenTofu sometimes loses: every
//! reader copes with an empty one.

use std::collections::BTreeSet;

use domain::app::adoption::Found;
use domain::app::observation::Observation;
use domain::app::rollout::has_every_workload;
use domain::app::spec::AppSpec;
use domain::app::spec::secret::Secrets;
use domain::store::Progress;
use domain::store::rollout_record::Work;
use domain::value::moment::Moment;
use incus::{Fingerprint, KnownCluster};
use reconcile::store::AppRecord;
use serde::{Deserialize, Serialize};
use tfplugin::Value;

/// What was seen.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Private {
    /// The highest revision.
    pub(super) revision: u64,
    /// The revision that last converged; lower than `revision` after a failure.
    pub(super) applied_revision: u64,
    /// What the highest revision declares.
    pub(super) spec: Option<AppSpec>,
    /// The workloads.
    pub(super) observation: Observation,
    /// The record of the executor.
    pub(super) work: Work,
    /// When it was seen.
    pub(super) at: Moment,
    /// What the declared image stood for, if its rollout has failed. The next apply looks it up again
    /// (docs/decisions/images.md), and its plan must know which workloads have it already.
    #[serde(default)]
    pub(super) failed_image: Option<String>,
    /// What the declared image stood for then, if its name is followed and was answered for.
    #[serde(default)]
    pub(super) followed: Option<String>,
    /// What the name of the published image stands for now, if that image is gone and workloads were missing.
    #[serde(default)]
    pub(super) remade: Option<String>,
    /// The machines for which secrets of their own are stored; `None` if that is not known.
    #[serde(default)]
    pub(super) machines_with_secrets: Option<BTreeSet<String>>,
    /// The registry of its image, if the provider block has another login for it than the one that is stored for the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) changed_login: Option<String>,
    /// Whether the agent is working on the app. An apply has nothing to add then.
    #[serde(default)]
    pub(super) with_agent: bool,
    /// The instances that the next apply takes over.
    #[serde(default)]
    pub(super) adopts: Vec<Found>,
    /// Whether a destroy that gets this is a part of a replacement: what comes after it takes the volumes up again.
    #[serde(default)]
    pub(super) replaced: bool,
    /// Name and type of what a create makes of which nothing was known before. If a destroy gets this, OpenTofu replaces an app
    /// that is tainted, and the create takes up what is there (docs/decisions/ownership.md).
    #[serde(default)]
    pub(super) taken_up_by: Option<(String, String)>,
    /// The certificate of the cluster that it was seen on: no other one is asked about this app.
    #[serde(default)]
    pub(super) cluster: Option<String>,
    /// Its host, if an authority vouches for that: then the certificate may be another one next time.
    #[serde(default)]
    pub(super) cluster_host: Option<String>,
}

/// The cluster that an app was seen on, if that is still known.
pub(super) fn cluster(bytes: &[u8]) -> Option<KnownCluster> {
    // Read alone: which cluster it was must be known also when the rest has another shape than it had.
    #[derive(Deserialize)]
    struct Alone {
        cluster: Option<String>,
        cluster_host: Option<String>,
    }
    let alone: Alone = serde_json::from_slice(bytes).ok()?;
    Some(KnownCluster {
        certificate: Fingerprint::parse(&alone.cluster?).ok()?,
        host: alone.cluster_host,
    })
}

impl Private {
    /// What is kept of one look at an app.
    pub(super) fn new(
        app: &str,
        record: &AppRecord,
        observation: &Observation,
        at: Moment,
        cluster: Option<KnownCluster>,
    ) -> Self {
        let entry = record.entry.as_ref();
        let applied = entry.and_then(|entry| entry.applied.as_ref());
        let spec = entry.and_then(|entry| entry.spec.clone());
        let has_none = spec
            .as_ref()
            .is_some_and(|spec| spec.secrets_revision.is_none());
        let of_machines = |secrets: &Secrets| secrets.machines.keys().cloned().collect();
        let machines_with_secrets = match has_none {
            true => Some(BTreeSet::new()),
            false => record.secrets().map(of_machines),
        };
        Self {
            revision: entry.map_or(0, |entry| entry.revision),
            applied_revision: applied.map_or(0, |applied| applied.revision),
            spec,
            observation: for_plans(app, observation),
            work: record.work.clone(),
            at,
            failed_image: None,
            followed: None,
            remade: None,
            changed_login: None,
            machines_with_secrets,
            adopts: Vec::new(),
            with_agent: record.progress() == Progress::WithAgent,
            replaced: false,
            taken_up_by: None,
            cluster: cluster.as_ref().map(|known| known.certificate.to_string()),
            cluster_host: cluster.and_then(|known| known.host),
        }
    }

    /// Whether the create after this destroy makes the same app as `object` is.
    pub(super) fn is_taken_up(&self, object: &Value) -> bool {
        self.taken_up_by.is_some() && self.taken_up_by == name_and_type(object)
    }

    /// Whether the last failed rollout used the image of `declared`. The next apply then looks it up again.
    pub(super) fn has_failed(&self, declared: &AppSpec) -> bool {
        let written = declared.image.reference.written();
        let published = self.spec.as_ref();
        let failure = self.work.failure.as_ref();
        published.is_some_and(|published| published.names_same_image(declared))
            && failure.is_some_and(|failure| failure.image == written)
    }

    /// What the image of `declared` stands for, if it is the one that failed last.
    pub(super) fn failed_digest(&self, declared: &AppSpec) -> Option<String> {
        let same = self.spec.as_ref()?.names_same_image(declared);
        self.failed_image.clone().filter(|_| same)
    }

    /// What the image of `declared` stands for, if workloads are to be made from it and it is gone.
    pub(super) fn remade_digest(&self, declared: &AppSpec) -> Option<String> {
        let same = self.spec.as_ref()?.names_same_image(declared);
        let is_needed = !has_every_workload(declared, &self.observation);
        self.remade.clone().filter(|_| same && is_needed)
    }

    /// Whether `config` has secrets for a machine that none are stored for: a machine more needs no new version, and values are
    /// in no plan, so its name alone tells.
    pub(super) fn lacks_secrets(&self, spec: &AppSpec, config: &Value) -> bool {
        let machines = config.attr("node_secrets_wo").as_map();
        let mut machines = machines.into_iter().flatten().map(|(machine, _)| machine);
        let stored = self.machines_with_secrets.as_ref();
        spec.node_secrets.is_some()
            && stored.is_some_and(|stored| machines.any(|machine| !stored.contains(machine)))
    }

    /// Reads it back; nothing if it was lost.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes).ok()
    }

    /// As bytes; what cannot be written is as good as lost.
    pub(super) fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// What identifies an app that may continue another one. It can't continue workloads of another type.
pub(super) fn name_and_type(object: &Value) -> Option<(String, String)> {
    let text = |name| object.attr(name).as_str().map(str::to_owned);
    text("name").zip(text("type"))
}

/// What a plan needs: the machines, since there may be a workload on each; of the foreign names only those that could be
/// in the way.
fn for_plans(app: &str, observation: &Observation) -> Observation {
    let mut kept = Observation {
        workloads: observation.workloads.clone(),
        volumes: observation.volumes.clone(),
        foreign: observation.foreign.clone(),
        unclear: observation.unclear.clone(),
        members: observation.members.clone(),
        is_misrouted: observation.is_misrouted,
        standalone: observation.standalone.clone(),
        // An apply begins by starting what it finds stopped.
        unfinished: observation.stopped().cloned().collect(),
        ..Observation::default()
    };
    let in_the_way = |name: &str| {
        name.strip_prefix(app)
            .is_some_and(|rest| rest.starts_with('-'))
    };
    kept.foreign.retain(|name, _| in_the_way(name));
    kept.unclear.retain(|name| in_the_way(name));
    kept
}
