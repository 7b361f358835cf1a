//! Converts `homelab_trust` values to domain types, and defines its private state.

use domain_fleet::store::trust::{Purpose, TrustRecord};
use domain_machines::trust::ObservedTrust;
use domain_machines::trust::declared::Declared;
use incus::{Identity, KnownCluster};
use reconcile::cluster::Cluster;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tfplugin::{Diagnostic, Value};

use crate::given::{fields, from_declaration};
use crate::resources::private_state::PinnedCluster;

pub(super) const KEY: &str = "break_glass_key_wo";

pub(super) fn declared(object: &Value) -> Declared {
    fields(object)
}

/// Returns the break-glass certificate with its key, if both are known.
pub(super) fn break_glass(config: &Value) -> Result<Option<Identity>, Diagnostic> {
    let certificate = config.attr("break_glass_certificate").as_str();
    let (Some(certificate), Some(key)) = (certificate, config.attr(KEY).as_str()) else {
        return Ok(None);
    };
    Identity::from_pem(Some(certificate), Some(key)).map_err(|error| {
        Diagnostic::error("The break-glass key can't be used")
            .detail(format!(
                "The reason: {error}. Expected the key of `break_glass_certificate`."
            ))
            .at(KEY)
    })
}

pub(super) fn owner_of(state: &Value) -> &str {
    state.attr("owner").as_str().unwrap_or_default()
}

/// Builds the state of an import, before its first refresh.
pub(super) fn imported(record: &TrustRecord) -> Value {
    let mut declaration = json!({});
    for one in record.declared.values() {
        let attribute = match &one.purpose {
            Purpose::BreakGlass => &mut declaration["break_glass_certificate"],
            Purpose::Joiner => &mut declaration["joiner_certificate"],
            Purpose::Client(name) => &mut declaration["client_certificates"][name],
            Purpose::Metrics(name) => &mut declaration["metrics_certificates"][name],
        };
        *attribute = json!(one.pem);
    }
    let mut state = from_declaration(&super::schema::schema(), &declaration);
    state.set_attr("owner", record.owner.as_str());
    state
}

/// The private state. It is a cache that OpenTofu sometimes loses.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Private {
    /// What the last refresh or apply has read.
    pub(super) seen: Option<(TrustRecord, ObservedTrust)>,
    pub(super) cluster: Option<PinnedCluster>,
}

impl Private {
    pub(super) fn on(cluster: &Cluster) -> Self {
        let known = cluster.client.known_cluster();
        Self {
            seen: None,
            cluster: known.map(PinnedCluster::from),
        }
    }

    /// Leaves out the time, which would make each refresh a change.
    pub(super) fn with_seen(mut self, record: TrustRecord, mut seen: ObservedTrust) -> Self {
        seen.at = domain_spec::value::moment::Moment(0);
        self.seen = Some((record, seen));
        self
    }

    pub(super) fn cluster(&self) -> Option<KnownCluster> {
        self.cluster.as_ref()?.known()
    }

    pub(super) fn read(bytes: &[u8]) -> Self {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    pub(super) fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}
