//! What the private states of all resources share. OpenTofu sometimes loses a private state, so each is only a cache.

use incus::{Fingerprint, KnownCluster};
use serde::{Deserialize, Serialize};

/// The cluster that a resource belongs to: the fingerprint of its certificate, and its host if a trusted CA has issued that.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct PinnedCluster(String, Option<String>);

impl From<KnownCluster> for PinnedCluster {
    fn from(known: KnownCluster) -> Self {
        Self(known.certificate.to_string(), known.host)
    }
}

impl PinnedCluster {
    pub(super) fn known(&self) -> Option<KnownCluster> {
        Some(KnownCluster {
            certificate: Fingerprint::parse(&self.0).ok()?,
            host: self.1.clone(),
        })
    }
}

/// Returns the cluster of an app or a member, which store it in two fields. No other field needs to be readable.
pub(super) fn cluster_in_fields(bytes: &[u8]) -> Option<KnownCluster> {
    #[derive(Deserialize)]
    struct Fields {
        cluster: String,
        cluster_host: Option<String>,
    }
    let fields: Fields = serde_json::from_slice(bytes).ok()?;
    PinnedCluster(fields.cluster, fields.cluster_host).known()
}
