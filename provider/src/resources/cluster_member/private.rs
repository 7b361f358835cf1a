//! The private state of `homelab_cluster_member`: the member's cluster, all member names, and whether a change is
//! unfinished. OpenTofu sometimes loses private state. The provider then accepts any cluster that the provider block
//! reaches.

use domain_fleet::store::join::JoinRecord;
use reconcile::member::ClusterSnapshot;
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Private {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster_host: Option<String>,
    #[serde(default)]
    members: Vec<String>,
    /// The members that run IncusOS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    incusos: Vec<String>,
    #[serde(default)]
    unsettled: bool,
    /// The agent's record, if it has found the machine at another address than the declared one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    found: Option<JoinRecord>,
}

fn read(bytes: &[u8]) -> Private {
    serde_json::from_slice(bytes).unwrap_or_default()
}

/// Returns the names of all members as of the last refresh or apply.
pub(super) fn members(bytes: &[u8]) -> Vec<String> {
    read(bytes).members
}

pub(super) fn runs_incusos(bytes: &[u8], member: &str) -> bool {
    read(bytes).incusos.iter().any(|name| name == member)
}

/// Whether the last refresh found that this configuration had left a change or removal of the member unfinished.
pub(super) fn is_unsettled(bytes: &[u8]) -> bool {
    read(bytes).unsettled
}

/// Returns the record of the address at which the agent has found the machine.
pub(super) fn found(bytes: &[u8]) -> Option<JoinRecord> {
    read(bytes).found
}

/// Serializes the private state. Returns an empty vector on failure, which `read` treats as a missing state.
pub(super) fn encode(
    view: &ClusterSnapshot,
    unsettled: bool,
    join: Option<&JoinRecord>,
) -> Vec<u8> {
    let private = Private {
        cluster: view.fingerprint.map(|cluster| cluster.to_string()),
        cluster_host: view.host.clone(),
        members: view.members.keys().cloned().collect(),
        incusos: view
            .seen
            .members
            .iter()
            .filter(|one| one.server.as_ref().is_some_and(|server| server.incusos))
            .map(|one| one.name.clone())
            .collect(),
        unsettled,
        found: join.filter(|record| record.found.is_some()).cloned(),
    };
    serde_json::to_vec(&private).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use incus::Fingerprint;

    use super::*;
    use crate::resources::private_state::cluster_in_fields;

    #[test]
    fn round_trips_and_tolerates_lost_state() {
        let fingerprint = Fingerprint::parse(&"ab".repeat(32)).expect("a fingerprint");
        let mut view = ClusterSnapshot {
            fingerprint: Some(fingerprint),
            host: Some("incus.example.net:8443".to_owned()),
            ..ClusterSnapshot::default()
        };
        view.members
            .insert("b".to_owned(), incus::cluster::Member::default());
        for unsettled in [false, true] {
            let kept = encode(&view, unsettled, None);
            let known = cluster_in_fields(&kept).expect("a cluster");
            assert_eq!(
                (known.certificate, known.host),
                (fingerprint, view.host.clone())
            );
            assert_eq!(members(&kept), ["b"]);
            assert_eq!(is_unsettled(&kept), unsettled);
        }
        for lost in [
            encode(&ClusterSnapshot::default(), false, None),
            b"{}".to_vec(),
            b"junk".to_vec(),
            Vec::new(),
        ] {
            assert_eq!(cluster_in_fields(&lost), None);
            assert_eq!(members(&lost), [""; 0]);
            assert!(!is_unsettled(&lost));
        }
    }

    /// Earlier releases of the provider stored only the field `cluster` in the private state.
    #[test]
    fn an_earlier_private_state_is_read() {
        let text = format!(r#"{{"cluster":"{}"}}"#, "ab".repeat(32));
        assert!(cluster_in_fields(text.as_bytes()).is_some() && !is_unsettled(text.as_bytes()));
    }
}
