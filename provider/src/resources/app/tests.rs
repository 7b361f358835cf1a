//! Tests of an app's refresh, import and validation. They pass in a snapshot, so they need no cluster.

use std::collections::BTreeMap;

use domain_fleet::observation::{ListedInstance, Power};
use domain_fleet::store::entry::{Entry, Executor};
use domain_spec::app::{AppSpec, key};
use domain_spec::value::moment::Moment;
use incus::Client;
use reconcile::cluster::{Cluster, Settings};
use reconcile::observe::Listing;
use reconcile::snapshot::Snapshot;
use reconcile::store::{AppRecord, Fleet};
use tfplugin::Severity;

use super::refresh::RefreshLookups;
use super::*;

mod releases;
mod takeover;

fn spec() -> AppSpec {
    let image = domain_spec::image::ImageReference::Alias("app/v1".to_owned());
    AppSpec::new(
        "web",
        domain_spec::app::AppType::GenericStateless,
        domain_spec::app::Replicas::Count(1),
        domain_spec::image::Image::local(image),
    )
}

fn entry() -> Entry {
    Entry {
        revision: 3,
        spec: Some(spec()),
        unread: None,
        resume_info: None,
        owner: "me".to_owned(),
        created: Some(Moment(1)),
        applied: None,
        executor: Executor::Provider,
        project: Some("default".to_owned()),
        deleted: None,
    }
}

fn record(entry: Option<Entry>, record_number: u64) -> AppRecord {
    AppRecord {
        entry,
        record_number,
        ..AppRecord::default()
    }
}

fn workload() -> ListedInstance {
    let keys = [(key::APP, "web"), (key::GENERATION, "0")];
    let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
    ListedInstance {
        name: "web-g0".to_owned(),
        member: Some("m1".to_owned()),
        power: Power::Running,
        config: Some(BTreeMap::from(keys)),
        healthy_since: None,
        started_at: String::new(),
        ever_started: true,
        ephemeral: false,
        description: String::new(),
    }
}

fn cluster() -> Cluster {
    let settings = Settings {
        project: "default".to_owned(),
        fleet_project: "fleet".to_owned(),
        ..Settings::default()
    };
    Cluster::new(Client::new(Vec::new()), settings)
}

fn look(record: AppRecord, seen: Vec<ListedInstance>) -> Snapshot {
    let apps = BTreeMap::from([("web".to_owned(), record)]);
    let fleet = Fleet {
        apps,
        ..Fleet::default()
    };
    let listing = Listing {
        instances: seen,
        ..Listing::default()
    };
    Snapshot {
        stored_volumes: Vec::new(),
        shared_volumes: Default::default(),
        server: Arc::default(),
        service_states: BTreeMap::new(),
        fleet: Arc::new(fleet),
        listing: Arc::new(listing),
        volumes: BTreeMap::new(),
        at: Moment(1_000),
        cluster: None,
    }
}

fn read(record: AppRecord, seen: Vec<ListedInstance>) -> ReadState {
    let look = look(record, seen);
    let mut state = state::from_declaration(&schema::schema(), &serde_json::Value::Null);
    state.set_attr("name", "web");
    state.set_attr("owner", "me");
    state.set_attr("phase", "serving");
    state.set_attr("revision", 2_i64);
    let mut read = ReadState {
        state,
        private: b"before".to_vec(),
        diagnostics: Diagnostics::new(),
    };
    let looked_up = RefreshLookups {
        addresses: BTreeMap::new(),
        failed: None,
        followed: None,
        remade: None,
    };
    let seen = ("web", look.app("web"));
    App::new(Arc::default()).observe(seen, &cluster(), &look, looked_up, &mut read);
    read
}

/// Returns the diagnostics, the phase in the state, and whether the private state changed.
fn summarize(read: &ReadState) -> (String, &str, bool) {
    let one = |diagnostic: &Diagnostic| {
        let severity = match diagnostic.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        format!("{severity}: {}: {}", diagnostic.summary, diagnostic.detail)
    };
    let told: Vec<String> = read.diagnostics.iter().map(one).collect();
    let phase = if read.state.is_null() {
        "gone"
    } else {
        read.state.attr("phase").as_str().unwrap_or("none")
    };
    (told.join("; "), phase, read.private != b"before")
}

#[test]
fn refresh_reports_what_an_apply_would_refuse() {
    let recorded = 1;
    let unread = Entry {
        spec: None,
        unread: Some("unknown field `later`".to_owned()),
        ..entry()
    };
    let agents = Entry {
        executor: Executor::Agent,
        ..entry()
    };
    let elsewhere = Entry {
        project: Some("other".to_owned()),
        ..entry()
    };
    let earlier = Entry {
        project: None,
        ..entry()
    };
    let buried = |entry| Entry {
        deleted: Some(Moment(2)),
        ..entry
    };
    let theirs = Entry {
        owner: "somebody".to_owned(),
        ..elsewhere.clone()
    };
    let in_other = [
        "error: ",
        "project other",
        "set to default",
        "destroy it with that setting",
    ];
    let nothing: [&str; 0] = [];
    for (record, parts, phase, noted) in [
        (
            record(Some(entry()), recorded),
            &nothing[..],
            "degraded",
            true,
        ),
        (record(Some(earlier), recorded), &nothing, "degraded", true),
        (record(Some(agents), recorded), &nothing, "degraded", true),
        (
            record(Some(unread), recorded),
            &[
                "warning: ",
                "app.web.r3",
                "unknown field `later`",
                "Upgrade the provider",
            ],
            "unknown",
            false,
        ),
        (
            record(Some(elsewhere.clone()), recorded),
            &in_other,
            "serving",
            false,
        ),
        // A destroyed app outside the provider's Incus project stays in the state while it still has workloads.
        (
            record(Some(buried(elsewhere.clone())), recorded),
            &in_other,
            "serving",
            false,
        ),
        (record(Some(buried(elsewhere)), 0), &nothing, "gone", false),
        (
            record(Some(theirs), recorded),
            &["warning: ", "another configuration"],
            "serving",
            false,
        ),
    ] {
        let shown = format!("{record:?}");
        let read = read(record, Vec::new());
        let (told, seen, anew) = summarize(&read);
        assert_eq!((seen, anew), (phase, noted), "{shown}: {told}");
        assert_eq!(told.is_empty(), parts.is_empty(), "{shown}: {told}");
        for part in parts {
            assert!(told.contains(part), "{part}: {told}");
        }
    }
}

#[test]
fn workloads_without_an_entry_are_named() {
    let read = read(record(None, 0), vec![workload()]);
    let (told, phase, noted) = summarize(&read);
    assert!(
        told.starts_with("error: The fleet project fleet has no entry of app web"),
        "{told}"
    );
    for part in [
        "web-g0 on m1",
        "HOMELAB_FLEET_PROJECT",
        "import the running workloads",
    ] {
        assert!(told.contains(part), "{part}: {told}");
    }
    assert!(!told.contains("delete"), "{told}");
    assert_eq!((phase, noted), ("serving", false));
}

/// A refresh reads a workload's addresses only if the state doesn't list the workload yet, such as after an import or
/// on a new member.
#[test]
fn refresh_reads_addresses_only_of_new_workloads() {
    let look = look(record(Some(entry()), 1), vec![workload()]);
    let observation = look.app("web");
    let unasked = |before: &Value| {
        let unasked = state::new_workloads(&observation, before).workloads;
        unasked.into_iter().map(|one| one.name).collect::<Vec<_>>()
    };
    assert_eq!(unasked(&Value::Null), ["web-g0"]);
    let addresses = BTreeMap::from([("web-g0".to_owned(), vec!["10.0.0.7".to_owned()])]);
    let shown = state::workloads(&observation, &addresses, &Value::Null);
    assert_eq!(unasked(&shown), [""; 0]);
    let again = state::workloads(&observation, &BTreeMap::new(), &shown);
    assert_eq!(again, shown, "known addresses should be kept");
}

/// Turning `delete_volumes` off changes only the OpenTofu state, so a `true` in the fleet project may be outdated.
#[test]
fn import_never_enables_delete_volumes() {
    let on_destroy = |delete: bool| {
        let declaration = serde_json::json!({
            "name": "web", "type": "generic-exclusive", "on_destroy": { "delete_volumes": delete },
        });
        let applied = domain_fleet::store::entry::Applied::new(3, (&declaration).into());
        let entry = Entry {
            applied: Some(applied),
            ..entry()
        };
        let look = look(record(Some(entry), 1), Vec::new());
        let object = import::imported_state("web", &cluster(), &look).expect("an app");
        assert_eq!(object.attr("type").as_str(), Some("generic-exclusive"));
        object.attr("on_destroy").clone()
    };
    assert!(on_destroy(true).is_null());
    assert_eq!(
        on_destroy(false).attr("delete_volumes").as_bool(),
        Some(false)
    );
}

/// If a kill loses the state during an adoption, the `import` block runs again and must find the same instances.
#[test]
fn import_by_name_finds_the_instances_of_homelab_ops_also_after_an_interruption() {
    let adopting = Entry {
        created: None,
        spec: Some(AppSpec {
            adopts: vec!["web-g0".to_owned()],
            ..spec()
        }),
        ..entry()
    };
    for entry in [None, Some(adopting)] {
        let look = look(record(entry, 0), vec![workload()]);
        let object = import::imported_state("web", &cluster(), &look).expect("an app");
        assert_eq!(import::imported_instances(&object), ["web-g0"]);
    }
}

/// Returns a minimal app configuration with the attributes in `more` added.
fn config<const N: usize>(more: [(&str, Value); N]) -> Value {
    let mut config = Value::object([
        ("name", "web".into()),
        ("type", "generic-exclusive".into()),
        ("replicas", "1".into()),
        ("image", Value::object([("alias", "app/v1".into())])),
    ]);
    for (name, value) in more {
        config.set_attr(name, value);
    }
    config
}

/// Validates a configuration and returns each diagnostic as "path: detail".
fn validation_messages(config: Value) -> Vec<String> {
    let app = App::new(Arc::default());
    let said = tfplugin::testing::validate(&app, config).expect("a configuration of this schema");
    let place = |one: &Diagnostic| one.path.as_ref().map(ToString::to_string);
    said.iter()
        .map(|one| format!("{}: {}", place(one).unwrap_or_default(), one.detail))
        .collect()
}

/// If two `secrets_wo_version` values were rounded to the same number, the workloads would keep their old secrets.
#[test]
fn secrets_version_is_an_exact_u64() {
    let with = |version: &str| {
        let version = tfplugin::Number::parse(version).expect("a number");
        let secrets = Value::object([("TOKEN", "x".into())]);
        config([
            ("secrets_wo", secrets),
            ("secrets_wo_version", version.into()),
        ])
    };
    // Users often take the first 16 hexadecimal digits of a hash as the version.
    let of = |version| {
        model::declared(&with(version))
            .spec()
            .map(|spec| spec.secrets)
    };
    for version in ["1", "18446744073709551615", "18446744073709551614"] {
        assert_eq!(validation_messages(with(version)), [""; 0]);
        assert_eq!(of(version), Ok(version.parse().ok()));
    }
    for version in ["1.1", "-1", "18446744073709551616"] {
        let said = validation_messages(with(version)).concat();
        assert!(
            said.starts_with("secrets_wo_version: "),
            "{version}: {said}"
        );
    }
}

/// Conditional expressions produce nulls. A null volume or device is skipped. A null list element or secret is an
/// error.
#[test]
fn null_elements_are_skipped_or_rejected() {
    let null = |name| {
        Value::Map(
            [(name, Value::Null)]
                .map(|(name, value): (&str, _)| (name.to_owned(), value))
                .into(),
        )
    };
    let absent = config([
        ("volumes", null("data")),
        ("workload", Value::object([("devices", null("eth1"))])),
    ]);
    assert_eq!(validation_messages(absent.clone()), [""; 0]);
    let spec = model::declared(&absent).spec().expect("known and sound");
    assert!(spec.volumes.is_empty() && spec.workload.devices.is_empty());
    let list = || Value::List(vec!["default".into(), Value::Null]);
    let exec = Value::object([("command", list())]);
    let check = Value::object([("exec", exec)]);
    for (config, expected) in [
        (
            config([("workload", Value::object([("profiles", list())]))]),
            "workload.profiles: These elements are null: [1]",
        ),
        (
            config([("health", Value::object([("check", check)]))]),
            "health.check.exec.command: These elements are null: [1]",
        ),
        (
            config([
                ("secrets_wo", null("TOKEN")),
                ("secrets_wo_version", 1_i64.into()),
            ]),
            "secrets_wo: These elements are null: [\"TOKEN\"]",
        ),
    ] {
        let said = validation_messages(config).concat();
        assert!(said.starts_with(expected), "{expected}: {said}");
    }
}
