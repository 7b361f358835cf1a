//! Tests a cluster's fault tolerance and the detection of conflicting settings.

use crate::member::conflicting_settings;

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
