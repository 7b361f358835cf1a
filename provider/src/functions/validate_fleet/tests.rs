//! Tests of the argument shapes that `validate_fleet` accepts, and of unknown values. The domain crate tests the
//! checks.

use std::collections::BTreeMap;

use super::*;

fn call(fleet: Value) -> Result<Value, FunctionError> {
    ValidateFleet.call(vec![fleet])
}

fn map<const N: usize>(members: [(&str, Value); N]) -> Value {
    let owned = members.map(|(name, value)| (name.to_owned(), value));
    Value::Map(BTreeMap::from(owned))
}

fn list(elements: Vec<Value>) -> Value {
    Value::List(elements)
}

/// Returns a whole machine resource, including irrelevant and unknown attributes.
fn machine(name: &str, mac: &str) -> Value {
    Value::object([
        ("name", name.into()),
        ("mac", mac.into()),
        ("role", Value::Null),
        ("hostname", Value::Unknown),
        ("security", Value::object([("tpm", true.into())])),
    ])
}

fn app(name: &str, replicas: Value) -> Value {
    let device = map([
        ("type", "proxy".into()),
        ("listen", "tcp:0.0.0.0:80".into()),
    ]);
    let workload = Value::object([("devices", map([("http", device)]))]);
    Value::object([
        ("name", name.into()),
        ("replicas", replicas),
        ("workload", workload),
        ("workloads", Value::Unknown),
        ("secrets_wo", Value::Null),
    ])
}

fn none() -> Value {
    list(Vec::new())
}

#[test]
fn valid_fleet_returns_an_empty_list() {
    for fleet in [
        Value::object([]),
        Value::object([("machines", Value::Null)]),
        Value::object([(
            "machines",
            map([("a", machine("a", "525400000001")), ("b", Value::Null)]),
        )]),
        Value::object([
            ("networks", list(vec![map([("name", "lan".into())])])),
            ("apps", list(vec![app("web", 2_u64.into())])),
        ]),
    ] {
        assert_eq!(call(fleet), Ok(none()));
    }
}

/// Each issue starts with the path of its resource in the map or list.
#[test]
fn issues_start_with_their_path() {
    let machines = [
        machine("a", "52-54-00-00-00-01"),
        machine("b", "525400000001"),
    ];
    let machines = list(machines.to_vec());
    let apps = map([
        ("x", app("web", 1_u64.into())),
        ("y", app("api", "1".into())),
    ]);
    let issues = call(Value::object([("machines", machines), ("apps", apps)])).expect("a fleet");
    let issues: Vec<&str> = issues
        .as_list()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    assert_eq!(issues.len(), 2, "{issues:?}");
    assert!(
        issues[0].starts_with("machines[1].mac: Two machines"),
        "{issues:?}"
    );
    assert!(
        issues[1].starts_with("apps[\"y\"].workload: The apps"),
        "{issues:?}"
    );
    // When an HCL map mixes types, each value arrives as a dynamic value with its own type.
    let replicas = Value::Dynamic(Box::new(Type::Number), Box::new(1_u64.into()));
    let mixed = map([
        ("x", app("web", replicas.clone())),
        ("y", app("api", replicas)),
    ]);
    let issues = call(Value::object([("apps", mixed)])).expect("a fleet");
    assert_eq!(issues.as_list().map(<[Value]>::len), Some(1));
}

/// Issues in known values are returned at once. Otherwise the result is unknown while unknown values may hide issues.
#[test]
fn unknown_values_give_unknown_unless_an_issue_is_certain() {
    let open = machine("c", "525400000003");
    let open = |name: &str| {
        let mut open = open.clone();
        open.set_attr(name, Value::Unknown);
        open
    };
    assert_eq!(call(Value::Unknown), Ok(Value::Unknown));
    let unknown = Value::object([("machines", Value::Unknown)]);
    assert_eq!(call(unknown), Ok(Value::Unknown));
    let fleet = |machines| Value::object([("machines", list(machines))]);
    assert_eq!(call(fleet(vec![Value::Unknown])), Ok(Value::Unknown));
    assert_eq!(call(fleet(vec![open("mac")])), Ok(Value::Unknown));
    assert_eq!(call(fleet(vec![open("hostname")])), Ok(none()));
    let twice = vec![
        machine("a", "525400000001"),
        machine("b", "525400000001"),
        open("mac"),
    ];
    let found = call(fleet(twice.clone())).expect("a fleet");
    assert_eq!(found.as_list().map(<[Value]>::len), Some(1));
    // If a whole resource is unknown, as in `tofu validate`, the result is unknown despite the duplicate MAC address.
    // Otherwise `tofu validate` would report some of the issues, and `tofu plan` would report the rest.
    let unknown_too = [twice, vec![Value::Unknown]].concat();
    assert_eq!(call(fleet(unknown_too)), Ok(Value::Unknown));
}

#[test]
fn wrong_shape_error_names_the_expected_shape() {
    let single = machine("a", "525400000001");
    for (fleet, parts) in [
        (
            "web".into(),
            [
                "fleet is a string",
                "Expected an object of networks, machines and apps",
            ],
        ),
        (list(Vec::new()), ["fleet is a list", "Expected an object"]),
        (
            Value::object([("machine", none())]),
            [
                "has \"machine\"",
                "Expected networks, machines and apps only",
            ],
        ),
        (
            Value::object([("apps", 5_u64.into())]),
            ["apps is a number", "Expected a map or a list of apps"],
        ),
        (
            Value::object([("machines", single)]),
            ["machines[\"mac\"] is a string", "machines = [ … ]"],
        ),
        (
            Value::object([("machines", list(vec!["a".into()]))]),
            ["machines[0] is a string", "Expected an object"],
        ),
        (
            Value::object([("machines", map([("a", map([("mac", true.into())]))]))]),
            ["machines[\"a\"].mac is a bool", "Expected a string"],
        ),
        (
            Value::object([("apps", map([("a", Value::object([("workload", none())]))]))]),
            ["apps[\"a\"].workload is a list", "Expected an object"],
        ),
    ] {
        let error = call(fleet).expect_err(parts[0]);
        assert_eq!(error.argument, Some(0));
        for part in parts {
            assert!(error.message.contains(part), "{part}: {error}");
        }
    }
    let two = Value::object([("app", none()), ("machines", true.into())]);
    let error = call(two).expect_err("two faults");
    assert_eq!(error.message.lines().count(), 2, "{error}");
}
