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
pub(crate) fn members(bytes: &[u8]) -> Vec<String> {
    read(bytes).members
}

pub(crate) fn runs_incusos(bytes: &[u8], member: &str) -> bool {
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

impl Private {
    fn new(view: &ClusterSnapshot, unsettled: bool, join: Option<&JoinRecord>) -> Self {
        let members = view.seen.members.iter();
        Self {
            cluster: view.fingerprint.map(|cluster| cluster.to_string()),
            cluster_host: view.host.clone(),
            members: view.members.keys().cloned().collect(),
            incusos: members
                .filter(|one| one.server.as_ref().is_some_and(|server| server.incusos))
                .map(|one| one.name.clone())
                .collect(),
            unsettled,
            found: join.filter(|record| record.found.is_some()).cloned(),
        }
    }

    /// Returns an empty vector on failure, which `read` treats as a missing state.
    fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

pub(super) fn encode(
    view: &ClusterSnapshot,
    unsettled: bool,
    join: Option<&JoinRecord>,
) -> Vec<u8> {
    Private::new(view, unsettled, join).write()
}

/// Keeps the bytes if only the other members have changed. OpenTofu would report that as drift of this one.
pub(super) fn refresh(
    bytes: &mut Vec<u8>,
    view: &ClusterSnapshot,
    unsettled: bool,
    join: Option<&JoinRecord>,
) {
    let (mut kept, new) = (bytes.clone(), encode(view, unsettled, join));
    set_members(&mut kept, view);
    if kept != new {
        *bytes = new;
    }
}

pub(super) fn set_members(bytes: &mut Vec<u8>, view: &ClusterSnapshot) {
    let (mut kept, now) = (read(bytes), Private::new(view, false, None));
    (kept.members, kept.incusos) = (now.members, now.incusos);
    *bytes = kept.write();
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

    #[test]
    fn a_member_that_joins_later_is_no_drift_of_the_first() {
        let mut view = ClusterSnapshot::default();
        let applied = encode(&view, false, None);
        view.members
            .insert("b".to_owned(), incus::cluster::Member::default());
        let mut kept = applied.clone();
        refresh(&mut kept, &view, false, None);
        assert_eq!(kept, applied);
        set_members(&mut kept, &view);
        assert_eq!(members(&kept), ["b"]);
        refresh(&mut kept, &view, true, None);
        assert!(is_unsettled(&kept));
    }

    /// Earlier releases of the provider stored only the field `cluster` in the private state.
    #[test]
    fn an_earlier_private_state_is_read() {
        let text = format!(r#"{{"cluster":"{}"}}"#, "ab".repeat(32));
        assert!(cluster_in_fields(text.as_bytes()).is_some() && !is_unsettled(text.as_bytes()));
    }
}
