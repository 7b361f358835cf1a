//! The private state of `homelab_app`: caches what a refresh read, so that planning needs no requests. OpenTofu
//! sometimes loses private state, so every reader must handle an empty one.

use std::collections::BTreeSet;

use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::store::{Progress, migrate};
use domain_spec::agent::AgentSettings;
use domain_spec::app::AppSpec;
use domain_spec::app::declared::Needs;
use domain_spec::app::secret::Secrets;
use domain_spec::value::moment::Moment;
use domain_workloads::adoption::AdoptableInstance;
use domain_workloads::rollout::has_every_workload;
use incus::KnownCluster;
use reconcile::store::AppRecord;
use serde::{Deserialize, Serialize};
use tfplugin::Value;

/// The app as of the last refresh or apply.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Private {
    /// The latest published revision.
    pub(super) revision: u64,
    /// The last revision that converged. Lower than `revision` after a failure.
    pub(super) applied_revision: u64,
    /// The spec of the latest revision.
    pub(super) spec: Option<AppSpec>,
    pub(super) observation: Observation,
    /// The rollout record.
    #[serde(rename = "work")]
    pub(super) rollout_record: RolloutRecord,
    /// The time of the refresh or apply.
    pub(super) at: Moment,
    /// The digest that the image's name points to now. Set only if the image's last rollout failed, because the next
    /// apply then looks the name up again. The plan uses this digest to predict which workloads can stay.
    #[serde(default)]
    pub(super) failed_image: Option<String>,
    /// The digest of the OCI image that the configuration names in place of the state's. Only a plan has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) new_image: Option<String>,
    /// The current digest of an image with `track = "follow"`, if the lookup succeeded.
    #[serde(default)]
    pub(super) followed: Option<String>,
    /// The current digest of the image reference. Set if workloads must be recreated but their pinned image is deleted.
    #[serde(default)]
    pub(super) remade: Option<String>,
    /// The machines that have per-node secrets stored. `None` if unknown.
    #[serde(default)]
    pub(super) machines_with_secrets: Option<BTreeSet<String>>,
    /// The name of the image's registry. Set if the provider block and the agent have different logins for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) changed_login: Option<String>,
    /// Whether the agent is working on the app, in which case an apply has nothing to do.
    #[serde(default)]
    pub(super) with_agent: bool,
    /// Those that are isolated among the app's stack and the stack that it is about to join.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) isolated_stacks: BTreeSet<String>,
    /// A sentence for each job or move that a change of the app would interrupt. Only a plan has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) running_work: Vec<String>,
    /// The published settings of an agent app.
    #[serde(default, skip_serializing_if = "AgentSettings::is_default")]
    pub(super) agent_settings: AgentSettings,
    /// The published `needs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) needs: Needs,
    /// The instances that the next apply adopts.
    #[serde(default)]
    pub(super) adopts: Vec<AdoptableInstance>,
    /// Whether OpenTofu is replacing the app. The destroy then keeps the volumes for the new app.
    #[serde(default)]
    pub(super) replaced: bool,
    /// The name and type of the app to create. `plan` sets this if it gets no private state: the app is new or tainted.
    /// If a destroy sees this field, OpenTofu is replacing a tainted app, and the new app can reuse the old workloads.
    #[serde(default)]
    pub(super) taken_up_by: Option<(String, String)>,
    /// In strict mode, the known attributes of the app that replaces this one. It has no write-only value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) successor: Option<serde_json::Value>,
    /// The `name` and the `image` of the app that takes the place of this one, in this resource or in another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) heir: Option<serde_json::Value>,
    /// The summary and the detail of the error with which the planned destroy fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) refusal: Option<(String, String)>,
    /// The certificate fingerprint of the app's cluster. The provider accepts no other cluster for this app.
    #[serde(default)]
    pub(super) cluster: Option<String>,
    /// The cluster's host name, if a trusted CA issued its certificate. The provider then accepts renewed certificates.
    #[serde(default)]
    pub(super) cluster_host: Option<String>,
}

impl Private {
    /// Builds the private state from an app's record and observation.
    pub(super) fn new(
        app: &str,
        record: &AppRecord,
        observation: &Observation,
        at: Moment,
        cluster: Option<KnownCluster>,
    ) -> Self {
        let entry = record.entry.as_ref();
        let applied = entry.and_then(|entry| entry.applied.as_ref());
        let spec = record.declared();
        let has_none = spec
            .as_ref()
            .is_some_and(|spec| spec.secrets_revision.is_none());
        let of_machines = |secrets: &Secrets| secrets.machines.keys().cloned().collect();
        let machines_with_secrets = if has_none {
            Some(BTreeSet::new())
        } else {
            spec.as_ref()
                .and_then(|spec| record.secrets_of(spec))
                .map(of_machines)
        };
        Self {
            revision: entry.map_or(0, |entry| entry.revision),
            applied_revision: applied.map_or(0, |applied| applied.revision),
            isolated_stacks: spec
                .iter()
                .filter(|spec| spec.is_isolated)
                .filter_map(|spec| spec.stack.clone())
                .collect(),
            spec,
            observation: trim_observation(app, observation),
            rollout_record: RolloutRecord {
                events: Vec::new(),
                ..record.rollout_record.clone()
            },
            agent_settings: record
                .resume_info()
                .map(|info| info.agent_settings.clone())
                .unwrap_or_default(),
            needs: record.declared_needs().cloned(),
            at,
            failed_image: None,
            new_image: None,
            followed: None,
            remade: None,
            changed_login: None,
            running_work: Vec::new(),
            machines_with_secrets,
            adopts: Vec::new(),
            with_agent: record.progress() == Progress::WithAgent,
            replaced: false,
            taken_up_by: None,
            successor: None,
            heir: None,
            refusal: None,
            cluster: cluster.as_ref().map(|known| known.certificate.to_string()),
            cluster_host: cluster.and_then(|known| known.host),
        }
    }

    /// Whether the app that replaces `object` has the same name and type, and so reuses the workloads of `object`.
    pub(super) fn is_resumed_by_create(&self, object: &Value) -> bool {
        self.taken_up_by.is_some() && self.taken_up_by == name_and_type(object)
    }

    /// Whether the last failed rollout used the image of `declared`. The next apply then looks the image up again.
    pub(super) fn has_failed(&self, declared: &AppSpec) -> bool {
        let written = declared.image.reference.as_str();
        let published = self.spec.as_ref();
        published.is_some_and(|published| published.names_same_image(declared))
            && self.rollout_record.failed_image() == Some(written)
    }

    /// Returns the current digest of the image of `declared`, if that image's last rollout failed.
    pub(super) fn failed_digest(&self, declared: &AppSpec) -> Option<String> {
        let same = self.spec.as_ref()?.names_same_image(declared);
        self.failed_image.clone().filter(|_| same)
    }

    /// Returns the digest from which to recreate the missing workloads of `declared`, if their pinned image was
    /// deleted.
    pub(super) fn replacement_digest(&self, declared: &AppSpec) -> Option<String> {
        let same = self.spec.as_ref()?.names_same_image(declared);
        let is_needed = !has_every_workload(declared, &self.observation);
        self.remade.clone().filter(|_| same && is_needed)
    }

    /// Whether `node_secrets_wo` names a machine whose secrets aren't stored yet. The plan must compare machine names,
    /// because it holds no secret values and users needn't raise `node_secrets_wo_version` for a new machine.
    pub(super) fn lacks_secrets(&self, spec: &AppSpec, config: &Value) -> bool {
        let machines = config.attr("node_secrets_wo").as_map();
        let mut machines = machines.into_iter().flatten().map(|(machine, _)| machine);
        let stored = self.machines_with_secrets.as_ref();
        spec.node_secrets.is_some()
            && stored.is_some_and(|stored| machines.any(|machine| !stored.contains(machine)))
    }

    /// Whether the app has the HEALTHCHECK of its image, although `config` now declares a check.
    pub(super) fn has_declined_check(&self, config: &Value) -> bool {
        self.spec
            .as_ref()
            .is_some_and(|spec| spec.health.is_implied)
            && !config.attr("health").attr("check").is_null()
    }

    /// Whether both give the same plans for an app that is at rest. OpenTofu reports any other bytes as drift.
    pub(super) fn plans_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|one| one.clone().without_times().write());
        own == other
    }

    fn without_times(mut self) -> Self {
        self.at = Moment(0);
        self.running_work.clear();
        let digest = self
            .spec
            .as_ref()
            .and_then(|spec| spec.image.digest.as_ref());
        self.followed.take_if(|followed| Some(&*followed) == digest);
        for workload in &mut self.observation.workloads {
            workload.healthy_since = workload.healthy_since.map(|_| Moment(0));
            workload.started_at.clear();
        }
        self
    }

    /// Parses the private state. Returns `None` if it is missing or unreadable.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        serde_json::from_str(&migrate::specs(str::from_utf8(bytes).ok()?, &["/spec"])).ok()
    }

    /// Serializes the private state. Returns an empty vector on failure, which `read` treats as a missing state.
    pub(super) fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// Returns an app's name and type. A new app reuses a tainted app's workloads only if both values match.
pub(super) fn name_and_type(object: &Value) -> Option<(String, String)> {
    let text = |name| object.attr(name).as_str().map(str::to_owned);
    text("name").zip(text("type"))
}

/// Reduces an observation to what a plan needs. Keeps all members, because per-node apps need them. Keeps an unrelated
/// instance only if its name starts with `<app>-`, and so could collide with a workload's name.
fn trim_observation(app: &str, observation: &Observation) -> Observation {
    let mut kept = Observation {
        workloads: observation.workloads.clone(),
        volumes: observation.volumes.clone(),
        containers: observation.containers.clone(),
        from_oci_image: observation.from_oci_image.clone(),
        files: observation.files.clone(),
        kept: observation.kept.clone(),
        rescues: observation.rescues.clone(),
        foreign: observation.foreign.clone(),
        unclear: observation.unclear.clone(),
        members: observation.members.clone(),
        is_misrouted: observation.is_misrouted,
        standalone: observation.standalone.clone(),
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
