//! Tests a cluster's fault tolerance and the detection of conflicting settings.

use crate::member::{Voter, conflicting_settings, fault_tolerance};

#[test]
fn fault_tolerance_keeps_a_majority_of_voters() {
    let voter = Voter {
        votes: true,
        online: true,
    };
    let lost = Voter {
        votes: true,
        online: false,
    };
    let spare = Voter {
        votes: false,
        online: true,
    };
    for (members, expected) in [
        (vec![], 0),
        (vec![voter], 0),
        (vec![voter, spare], 0),
        (vec![voter, voter, voter], 1),
        (vec![voter, voter, voter, spare], 1),
        (vec![voter, voter, lost], 0),
        (vec![voter, lost, lost], 0),
        (vec![voter; 5], 2),
        (vec![voter, voter, voter, voter, lost], 1),
    ] {
        assert_eq!(fault_tolerance(&members), expected, "{members:?}");
    }
}

#[test]
fn finds_enabled_healing_and_rebalancing() {
    let keys = |healing: Option<&'static str>, rebalance: Option<&'static str>| {
        let found = conflicting_settings(|key| match key {
            "cluster.healing_threshold" => healing,
            _ => rebalance,
        });
        found
            .iter()
            .map(|(rival, value)| (rival.key, *value))
            .collect::<Vec<_>>()
    };
    assert_eq!(keys(None, None), []);
    assert_eq!(keys(Some("0"), Some("")), []);
    assert_eq!(
        keys(Some("30"), None),
        [("cluster.healing_threshold", "30")]
    );
    assert_eq!(
        keys(None, Some("10")),
        [("cluster.rebalance.interval", "10")]
    );
}
