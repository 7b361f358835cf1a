//! Tests of which values a member's plan keeps and which it marks as unknown.

use tfplugin::testing;

use super::*;
use crate::resources::ClusterMember;

const PEM: &str = include_str!("../../seed/tests/break-glass.crt");

fn config() -> Value {
    Value::object([
        ("name", "b".into()),
        ("address", "10.0.0.2".into()),
        ("groups", list(&["default", "ssd"])),
        ("metrics_certificate", PEM.into()),
    ])
}

fn with(name: &str, value: impl Into<Value>) -> Value {
    let mut config = config();
    config.set_attr(name, value);
    config
}

fn list(texts: &[&str]) -> Value {
    Value::List(texts.iter().map(|text| Value::from(*text)).collect())
}

/// Returns the state after a complete apply.
fn applied() -> Value {
    let mut state = config();
    for (name, value) in [
        ("missing", list(&[])),
        ("owner", "me".into()),
        ("status", "Online".into()),
        ("roles", list(&["database"])),
        ("server_version", "7.0.1".into()),
        ("architecture", "x86_64".into()),
        ("location", "10.0.0.2:8443".into()),
    ] {
        state.set_attr(name, value);
    }
    state
}

fn planned(config: Value, prior: Value) -> testing::Planned {
    planned_with(config, prior, Vec::new())
}

fn planned_with(config: Value, prior: Value, private: Vec<u8>) -> testing::Planned {
    let member = ClusterMember::new(
        std::sync::Arc::default(),
        std::sync::Arc::default(),
        std::sync::Arc::default(),
    );
    let plan = || {
        testing::plan(&member, config.clone(), prior.clone(), private.clone())
            .expect("a configuration of this schema")
    };
    let (first, second) = (plan(), plan());
    assert!(!first.diagnostics.has_errors(), "{:?}", first.diagnostics);
    assert_eq!(
        first.state, second.state,
        "planning twice should give the same result"
    );
    first
}

fn unknown(config: Value, prior: Value) -> Vec<&'static str> {
    let plan = planned(config, prior).state;
    COMPUTED
        .into_iter()
        .filter(|name| plan.attr(name).is_unknown())
        .collect()
}

#[test]
fn create_leaves_all_computed_attributes_unknown() {
    assert_eq!(unknown(config(), Value::Null), COMPUTED);
}

/// Tests two edits that change only the state: respelling a value, and changing a setting for joins or removals.
#[test]
fn state_only_changes_keep_computed_attributes() {
    let force = Value::object([("force", true.into())]);
    for config in [
        config(),
        with("address", "10.0.0.2:8443"),
        with("groups", list(&["ssd", "default"])),
        with("metrics_certificate", PEM.replace('\n', "\r\n")),
        with("role", "join"),
        with("role", "bootstrap"),
        with("server_fingerprint", "ab".repeat(32)),
        with("on_destroy", force),
        with("timeouts", Value::object([("update", "7m".into())])),
    ] {
        let plan = planned(config.clone(), applied());
        assert_eq!(unknown(config.clone(), applied()), [""; 0], "{config:?}");
        assert!(!is_change(&plan.state));
    }
}

#[test]
fn update_empties_missing_and_keeps_owner_and_location() {
    for config in [
        with("state", "evacuated"),
        with("failure_domain", "rack-1"),
        with("groups", list(&["default"])),
        with("groups", Value::Null),
        with("groups", Value::Unknown),
        with(
            "config",
            Value::Map([("user.x".to_owned(), "1".into())].into()),
        ),
        with("metrics_certificate", Value::Null),
    ] {
        let plan = planned(config.clone(), applied());
        assert_eq!(unknown(config, applied()), CHANGING);
        assert_eq!(plan.state.attr("missing"), &list(&[]));
        assert!(is_change(&plan.state) && plan.requires_replace.is_empty());
    }
}

/// A non-empty `missing` plans an update even if the configuration is unchanged.
#[test]
fn what_is_missing_is_repaired_by_the_next_apply() {
    let mut prior = applied();
    prior.set_attr("missing", list(&["custom volume local/logs"]));
    let plan = planned(config(), prior.clone());
    assert_eq!(unknown(config(), prior), CHANGING);
    assert_eq!(plan.state.attr("missing"), &list(&[]));
}

/// `missing` must be planned as unknown, because its value depends on inputs that OpenTofu doesn't know yet.
#[test]
fn null_missing_is_unknown_while_inputs_are_unknown() {
    let mut prior = applied();
    prior.set_attr("missing", Value::Null);
    let plan = planned(with("groups", Value::Unknown), prior.clone());
    assert!(plan.state.attr("missing").is_unknown());
    assert!(planned(config(), prior).state.attr("missing").is_null());
}

/// After a failed update or an interrupted removal, the plan shows an update even if the configuration is unchanged.
#[test]
fn unfinished_change_plans_an_update() {
    let private = private::encode(&reconcile::member::ClusterSnapshot::default(), true, None);
    let plan = planned_with(config(), applied(), private);
    assert!(is_change(&plan.state));
    assert_eq!(plan.state.attr("owner").as_str(), Some("me"));
    let plan = planned_with(
        Value::Null,
        applied(),
        private::encode(&reconcile::member::ClusterSnapshot::default(), true, None),
    );
    assert!(plan.state.is_null());
}

/// A null `owner` doesn't cause an update by itself.
#[test]
fn a_member_that_was_imported_without_an_entry_is_owned_by_its_first_change() {
    let mut prior = applied();
    prior.set_attr("owner", Value::Null);
    let plan = planned(config(), prior.clone());
    assert!(!is_change(&plan.state) && plan.state.attr("owner").is_null());
    let plan = planned(with("state", "evacuated"), prior);
    assert!(is_change(&plan.state) && plan.state.attr("owner").is_unknown());
}

#[test]
fn a_member_that_was_imported_needs_no_change() {
    let mut prior = applied();
    for name in ["groups", "metrics_certificate"] {
        prior.set_attr(name, Value::Null);
    }
    prior.set_attr("address", "10.0.0.2:8443");
    let config = Value::object([("name", "b".into()), ("address", "10.0.0.2:8443".into())]);
    let plan = planned(config, prior.clone());
    assert_eq!(
        plan.state,
        prior
            .conform(&crate::resources::cluster_member::schema::schema().object_type())
            .expect("a state")
    );
}

fn warning_summaries(config: Value, prior: Value) -> Vec<String> {
    let plan = planned(config, prior);
    plan.diagnostics
        .iter()
        .map(|one| one.summary.clone())
        .collect()
}

#[test]
fn plan_warns_about_role_and_address_changes() {
    let mut as_join = applied();
    as_join.set_attr("role", "join");
    let role = "The role of member b has no effect once the member exists";
    let address = "The address of member b cannot change";
    for (name, value, prior, expected) in [
        ("role", "bootstrap".into(), &as_join, &[role][..]),
        ("role", Value::Null, &as_join, &[]),
        ("role", Value::Unknown, &as_join, &[]),
        // The state of an imported member has no role, so setting a role causes no warning.
        ("role", "bootstrap".into(), &applied(), &[]),
        ("address", "10.0.0.9".into(), &applied(), &[address]),
        // A host name causes no warning, because the name may resolve to the member's current address.
        ("address", "b.example.net".into(), &applied(), &[]),
    ] {
        let warnings = warning_summaries(with(name, value.clone()), prior.clone());
        assert_eq!(warnings, expected, "{name} = {value:?}");
    }
}

#[test]
fn plan_warns_before_the_dead_first_member_is_reinstalled() {
    let warning = "Member b needs another role before you reinstall IncusOS on it";
    for (role, status, expected) in [
        ("bootstrap", "Offline", &[warning][..]),
        ("bootstrap", "Online", &[]),
        ("join", "Offline", &[]),
    ] {
        let (mut config, mut prior) = (with("role", role), applied());
        config.set_attr("on_destroy", Value::object([("force", true.into())]));
        prior.set_attr("status", status);
        assert_eq!(
            warning_summaries(config, prior),
            expected,
            "{role} {status}"
        );
    }
}
