//! Tests that preflight reports delete protection only for workloads that the rollout would delete.

use super::*;

#[test]
fn reports_protected_workloads_that_would_be_deleted() {
    let declared = stateless(1);
    let protected = |name: &str, spec: &str, said: &str| {
        let mut seen = workload(name, spec);
        let config = seen.config.get_or_insert_default();
        config.insert("security.protection.delete".to_owned(), said.to_owned());
        seen
    };
    for (spec, said, is_told) in [
        ("other", "true", true),
        ("other", "On", true),
        ("other", "false", false),
        // The workload is up to date, so it isn't deleted.
        (&declared.hash(), "true", false),
    ] {
        let told = issue_texts(&declared, &facts(), &[protected("web-g0", spec, said)]);
        assert_eq!(!told.is_empty(), is_told, "{spec} {said}: {told:?}");
        if is_told {
            let command = "`incus config set web-g0 security.protection.delete=false`";
            assert!(told[0].contains("web-g0 on n1 is protected"), "{told:?}");
            assert!(told[0].contains(command), "{told:?}");
        }
    }
    // A surplus replica would be deleted, too.
    let surplus = AppSpec {
        replicas: Replicas::Count(0),
        ..declared.clone()
    };
    let seen = protected("web-g0", &declared.hash(), "true");
    assert_eq!(issue_texts(&surplus, &facts(), &[seen]).len(), 1);
}
