//! Tests of which values an app's plan keeps and which it marks as unknown.

mod drift;
mod known;
mod losses;

use domain_fleet::observation::{Status, Workload};
use domain_spec::app::place::Place;
use domain_workloads::adoption::AdoptableInstance;
use tfplugin::testing;

use super::*;
use crate::resources::App;

fn config(image: &str, replicas: &str) -> Value {
    Value::object([
        ("name", "web".into()),
        ("type", "generic-stateless".into()),
        ("replicas", replicas.into()),
        ("image", Value::object([("alias", image.into())])),
    ])
}

/// The attributes that an update leaves unknown if the image's digest is known.
const UNKNOWN_IN_UPDATE: [&str; 2] = ["revision", "workloads"];

/// Returns the spec of `config` with its image resolved to `digest`.
fn published_spec(config: &Value, digest: &str) -> domain_spec::app::AppSpec {
    let mut spec = declared(config).spec().expect("a sound declaration");
    spec.image.digest = Some(digest.to_owned());
    spec
}

/// Returns the state and private state after applying one replica of `app/v1`.
fn applied() -> (Value, Private) {
    let mut state = config("app/v1", "1");
    for (name, value) in [
        ("owner", Value::from("me")),
        ("update_strategy", "blue-green".into()),
        ("revision", 1_i64.into()),
        ("phase", "serving".into()),
        ("image_digest", "d1".into()),
        ("rollout_steps", no_steps()),
        ("workloads", Value::Map(std::collections::BTreeMap::new())),
    ] {
        state.set_attr(name, value);
    }
    let spec = published_spec(&state, "d1");
    let workload = Workload {
        name: "web-g0".to_owned(),
        place: Place::FIRST,
        generation: 0,
        member: None,
        image: "app/v1".to_owned(),
        spec: spec.hash(),
        status: Status::Running,
        healthy_since: Some(Moment(0)),
        started_at: String::new(),
        restarted: false,
        ever_started: true,
        released: false,
        unsized_spec: String::new(),
        description: String::new(),
    };
    let seen = Private {
        revision: 1,
        applied_revision: 1,
        spec: Some(spec),
        observation: Observation {
            workloads: vec![workload],
            ..Observation::default()
        },
        at: Moment(1_000_000),
        ..Private::default()
    };
    (state, seen)
}

fn planned(config: Value, state: &Value, private: Vec<u8>) -> Value {
    let app = App::new(std::sync::Arc::default());
    let plan = || {
        testing::plan(&app, config.clone(), state.clone(), private.clone())
            .expect("a configuration of this schema")
    };
    let (first, second) = (plan(), plan());
    assert!(!first.diagnostics.has_errors(), "{:?}", first.diagnostics);
    assert_eq!(
        first.state, second.state,
        "planning twice should give the same result"
    );
    first.state
}

fn unknown(plan: &Value) -> Vec<&'static str> {
    COMPUTED_ATTRIBUTES
        .into_iter()
        .filter(|name| !plan.attr(name).is_wholly_known())
        .collect()
}

#[test]
fn nothing_to_do_keeps_everything() {
    let (state, seen) = applied();
    let plan = planned(config("app/v1", "1"), &state, seen.write());
    assert_eq!(unknown(&plan), [""; 0]);
    assert_eq!(plan.attr("phase"), state.attr("phase"));
}

#[test]
fn a_change_of_timeouts_alone_leaves_the_cluster_alone() {
    let (state, seen) = applied();
    let mut config = config("app/v1", "1");
    config.set_attr("timeouts", Value::object([("update", "7m".into())]));
    assert_eq!(unknown(&planned(config, &state, seen.write())), [""; 0]);
}

#[test]
fn a_change_of_needs_publishes_a_revision_without_steps() {
    let (mut state, mut seen) = applied();
    let mut with_needs = config("app/v1", "1");
    with_needs.set_attr("needs", Value::List(vec!["db".into()]));
    let plan = planned(with_needs.clone(), &state, seen.write());
    assert!(unknown(&plan).contains(&"revision"));
    assert_eq!(plan.attr("rollout_steps"), &no_steps());

    state.set_attr("needs", with_needs.attr("needs").clone());
    seen.needs = Some(["db".to_owned()].into());
    assert_eq!(unknown(&planned(with_needs, &state, seen.write())), [""; 0]);
}

#[test]
fn drift_plans_an_update_with_the_same_image() {
    let (state, mut seen) = applied();
    seen.observation.workloads.clear();
    let plan = planned(config("app/v1", "1"), &state, seen.write());
    assert_eq!(unknown(&plan), UNKNOWN_IN_UPDATE);
    let steps = plan.attr("rollout_steps").as_list().map(<[Value]>::len);
    assert_eq!(steps, Some(1));
}

/// If the user reverts a failed change, the cluster still stores the failed spec, so the plan must show an update.
#[test]
fn reverting_a_failed_change_plans_an_update() {
    let (state, mut seen) = applied();
    seen.revision = 2;
    if let Some(spec) = &mut seen.spec {
        spec.replicas = domain_spec::app::Replicas::Count(3);
    }
    let plan = planned(config("app/v1", "1"), &state, seen.write());
    assert_eq!(unknown(&plan), UNKNOWN_IN_UPDATE);
}

/// A new image must make the digest unknown even without private state. Otherwise the apply would run the old image
/// under the new name.
#[test]
fn another_image_is_looked_up_also_when_the_private_state_is_lost() {
    let (state, seen) = applied();
    for private in [seen.write(), Vec::new()] {
        let plan = planned(config("app/v2", "1"), &state, private);
        assert!(plan.attr("image_digest").is_unknown());
    }
}

/// Returns the record of a failed rollout of `app/v2`.
fn failed(place: u32, generation: u64) -> domain_fleet::store::rollout_record::FailureRecord {
    domain_fleet::store::rollout_record::FailureRecord {
        place: Place::Ordinal(place),
        revision: 0,
        candidate: String::new(),
        generation,
        image: "app/v2".to_owned(),
        error: "it ended".to_owned(),
        at: Moment(999_000),
        is_reload: false,
        is_edit: false,
    }
}

/// Like [`applied`], plus a healthy `app/v2` candidate from an interrupted apply.
fn with_candidate() -> (Value, Private) {
    let (state, mut seen) = applied();
    let spec = published_spec(&config("app/v2", "1"), "d2");
    let candidate = Workload {
        name: "web-g1".to_owned(),
        generation: 1,
        image: "app/v2".to_owned(),
        spec: spec.hash(),
        ..seen.observation.workloads[0].clone()
    };
    seen.observation.workloads.push(candidate);
    seen.spec = Some(spec);
    (state, seen)
}

/// After an interrupted upgrade, the next plan promotes the existing candidate.
#[test]
fn candidate_of_an_interrupted_apply_is_promoted() {
    let (state, seen) = with_candidate();
    let plan = planned(config("app/v2", "1"), &state, seen.write());
    let steps = plan.attr("rollout_steps").as_list().unwrap_or_default();
    assert_eq!(
        steps,
        [Value::from(
            "replica 0: promote generation 1, remove generation 0"
        )]
    );
}

/// After a failed rollout the image alias may point to a fixed image, so the plan doesn't promote the old candidate.
#[test]
fn failed_candidate_is_not_resumed() {
    let (state, mut seen) = with_candidate();
    seen.rollout_record.failure = Some(failed(0, 1));
    let plan = planned(config("app/v2", "1"), &state, seen.write());
    let steps = plan.attr("rollout_steps").as_list().unwrap_or_default();
    let taken_up = Value::from("replica 0: promote generation 1, remove generation 0");
    assert!(!steps.contains(&taken_up), "{steps:?}");
    // A recorded failure of a different image doesn't count, so the plan promotes the candidate.
    if let Some(failure) = &mut seen.rollout_record.failure {
        failure.image = "app/v0".to_owned();
    }
    let plan = planned(config("app/v2", "1"), &state, seen.write());
    let steps = plan.attr("rollout_steps").as_list().unwrap_or_default();
    assert_eq!(steps, [taken_up]);
}

/// The plan reuses the candidate only if the refresh found that the alias still points to the candidate's image.
#[test]
fn retry_of_a_failed_image_uses_the_current_digest() {
    let (state, mut seen) = with_candidate();
    seen.rollout_record.failure = Some(failed(1, 0));
    let told = |stands_for: &str, image: &str| -> Vec<String> {
        let failed_image = Some(stands_for.to_owned());
        let seen = Private {
            failed_image,
            ..seen.clone()
        };
        let plan = planned(config(image, "1"), &state, seen.write());
        let steps = plan.attr("rollout_steps").as_list().unwrap_or_default();
        let text = |step: &Value| step.as_str().unwrap_or_default().to_owned();
        steps.iter().map(text).collect()
    };
    let promoted = "replica 0: promote generation 1, remove generation 0";
    assert_eq!(told("d2", "app/v2"), [promoted]);
    assert_ne!(told("d3", "app/v2"), [promoted]);
    assert_ne!(told("d2", "app/v3"), [promoted]);
}

/// A new environment variable broke the program, and the user pushed a fixed image under the same alias. Without a new
/// lookup, every apply would retry the broken image.
#[test]
fn failure_triggers_a_new_lookup_of_an_unchanged_alias() {
    let (state, mut seen) = applied();
    let mut changed = config("app/v1", "1");
    let environment = Value::object([("MODE", "new".into())]);
    changed.set_attr("workload", Value::object([("environment", environment)]));
    let published = published_spec(&changed, "d1");
    (seen.revision, seen.spec) = (2, Some(published));
    let digest = |config: &Value, seen: &Private| {
        let plan = planned(config.clone(), &state, seen.write());
        plan.attr("image_digest").as_str().map(str::to_owned)
    };
    seen.failed_image = Some("d2".to_owned());
    assert_eq!(digest(&changed, &seen).as_deref(), Some("d1"), "no failure");
    seen.rollout_record.failure = Some(domain_fleet::store::rollout_record::FailureRecord {
        image: "app/v1".to_owned(),
        ..failed(0, 1)
    });
    assert_eq!(digest(&changed, &seen).as_deref(), Some("d2"));
    let taken_back = config("app/v1", "1");
    assert_eq!(digest(&taken_back, &seen).as_deref(), Some("d1"));
    // If the refresh couldn't look up the alias, the digest stays unknown until the apply.
    seen.failed_image = None;
    assert_eq!(digest(&changed, &seen), None);
}

/// When OpenTofu replaces a tainted app, it plans the create without private state. That create reuses the old
/// workloads. When the user asks for a replacement, the plan has private state, and the create starts from scratch.
#[test]
fn create_records_which_tainted_app_it_resumes() {
    let (state, seen) = applied();
    let app = App::new(std::sync::Arc::default());
    let noted = |private| {
        let plan = testing::plan(&app, config("app/v1", "1"), Value::Null, private);
        Private::read(&plan.expect("a configuration of this schema").private).expect("a note")
    };
    let tainted = noted(Vec::new());
    assert!(tainted.replaced && tainted.is_resumed_by_create(&state));
    for (name, other) in [("name", "db"), ("type", "generic-exclusive")] {
        let mut before = state.clone();
        before.set_attr(name, other);
        assert!(!tainted.is_resumed_by_create(&before), "another {name}");
    }
    let wanted = noted(seen.write());
    assert!(wanted.replaced && !wanted.is_resumed_by_create(&state));
    assert!(!seen.is_resumed_by_create(&state), "a destroy");
}

#[test]
fn unknown_inputs_make_steps_and_digest_unknown() {
    let (state, seen) = applied();
    let mut config = config("app/v1", "1");
    config.set_attr("replicas", Value::Unknown);
    let plan = planned(config, &state, seen.write());
    assert!(plan.attr("rollout_steps").is_unknown() && plan.attr("image_digest").is_unknown());
}

/// Plans an unchanged app with the given `track`. `followed` is the digest that the last refresh found.
fn tracked(track: &str, followed: Option<&str>) -> Value {
    let with_track = |object: &mut Value| {
        let image = Value::object([("alias", "app/v1".into()), ("track", track.into())]);
        object.set_attr("image", image);
    };
    let (mut state, mut seen) = applied();
    let mut config = config("app/v1", "1");
    with_track(&mut state);
    with_track(&mut config);
    if let (Some(spec), Ok(declared)) = (&mut seen.spec, declared(&state).spec()) {
        spec.image.track = declared.image.track;
    }
    seen.followed = followed.map(str::to_owned);
    planned(config, &state, seen.write())
}

/// With `track = "follow"`, the plan names the new digest, so the apply can't roll out an image pushed after the plan.
#[test]
fn followed_alias_plans_its_new_digest() {
    let plan = tracked("follow", Some("d2"));
    assert_eq!(unknown(&plan), UNKNOWN_IN_UPDATE);
    assert_eq!(plan.attr("image_digest").as_str(), Some("d2"));
    let steps = plan.attr("rollout_steps").as_list().map(<[Value]>::len);
    assert!(steps > Some(1), "{steps:?}");
}

#[test]
fn unchanged_unresolved_or_pinned_alias_plans_nothing() {
    for (track, followed) in [
        ("follow", Some("d1")),
        ("follow", None),
        ("pinned", Some("d2")),
        ("auto", Some("d2")),
    ] {
        let plan = tracked(track, followed);
        assert_eq!(unknown(&plan), [""; 0], "{track} {followed:?}");
        assert_eq!(plan.attr("image_digest").as_str(), Some("d1"));
    }
}

/// Rebuilding an image under the same alias can delete the image that the app uses, so missing workloads couldn't be
/// recreated. The plan switches to the rebuilt image, but only if a workload is missing.
#[test]
fn missing_replica_with_deleted_image_uses_the_current_digest() {
    let (state, mut seen) = applied();
    seen.remade = Some("d2".to_owned());
    let config = || config("app/v1", "1");
    let plan = planned(config(), &state, seen.write());
    assert_eq!(unknown(&plan), [""; 0]);
    assert_eq!(plan.attr("image_digest").as_str(), Some("d1"));
    seen.observation.workloads.clear();
    let plan = planned(config(), &state, seen.write());
    assert_eq!(plan.attr("image_digest").as_str(), Some("d2"));
    // An interrupted apply has stored `app/v1` in the cluster, but the OpenTofu state still has `app/v0`.
    let mut before = state.clone();
    before.set_attr("image", Value::object([("alias", "app/v0".into())]));
    let plan = planned(config(), &before, seen.write());
    assert!(plan.attr("image_digest").is_unknown());
}

#[test]
fn another_spelling_of_a_server_changes_nothing() {
    let with_server = |mut object: Value, server: &str| {
        let image = [("server", server), ("protocol", "oci"), ("alias", "web:1")];
        let image = image.map(|(name, value)| (name, Value::from(value)));
        object.set_attr("image", Value::object(image));
        object
    };
    let (state, mut seen) = applied();
    let state = with_server(state, "https://ghcr.io");
    let spec = published_spec(&state, "d1");
    seen.observation.workloads[0].spec = spec.hash();
    seen.spec = Some(spec);
    let config = with_server(config("app/v1", "1"), "https://GHCR.io/");
    let plan = planned(config, &state, seen.write());
    assert_eq!(unknown(&plan), [""; 0]);
    let server = |object: &Value| object.attr("image").attr("server").clone();
    assert_eq!(server(&plan), server(&state));
}

/// Adding a member to `node_secrets_wo` plans an update, because the member's new workload needs those secrets.
#[test]
fn secrets_for_a_new_machine_plan_an_update() {
    let (mut state, mut seen) = applied();
    state.set_attr("replicas", "per-node");
    state.set_attr("node_secrets_wo_version", 1_i64);
    let spec = published_spec(&state, "d1");
    seen.observation.standalone = Some("a".to_owned());
    seen.observation.workloads[0].place = Place::Machine("a".to_owned());
    seen.observation.workloads[0].spec = spec.hash();
    seen.spec = Some(spec);
    seen.machines_with_secrets = Some(["a".to_owned()].into());
    for (machines, is_change) in [(&["a"][..], false), (&["a", "b"], true), (&[], false)] {
        let secret = Value::Map([("KEY".to_owned(), Value::Unknown)].into());
        let of_machines = machines
            .iter()
            .map(|one| ((*one).to_owned(), secret.clone()));
        let mut config = config("app/v1", "per-node");
        config.set_attr("node_secrets_wo", Value::Map(of_machines.collect()));
        config.set_attr("node_secrets_wo_version", 1_i64);
        let plan = planned(config, &state, seen.write());
        assert_eq!(!unknown(&plan).is_empty(), is_change, "{machines:?}");
    }
}

/// Returns the state and private state after importing existing instances and refreshing.
fn imported(instances: &[&str]) -> (Value, Private) {
    let found = |name: &&str| AdoptableInstance {
        generation: 0,
        description: String::new(),
        name: (*name).to_owned(),
        member: None,
        base_image: "abc".to_owned(),
    };
    let found: Vec<AdoptableInstance> = instances.iter().map(found).collect();
    let schema = super::super::schema::schema();
    let mut state = super::super::state::from_declaration(&schema, &serde_json::Value::Null);
    state.set_attr("name", "web");
    state.set_attr("owner", "me");
    state.set_attr("rollout_steps", no_steps());
    state.set_attr("workloads", import::workloads(&found, Vec::new()));
    let seen = Private {
        adopts: found,
        at: Moment(1_000_000),
        ..Private::default()
    };
    (state, seen)
}

#[test]
fn steps_list_adoptions() {
    let (state, seen) = imported(&["web-1", "web-2"]);
    let plan = planned(config("app/v1", "3"), &state, seen.write());
    assert_eq!(
        unknown(&plan),
        [
            "revision",
            "phase",
            "last_error",
            "image_digest",
            "workloads"
        ]
    );
    assert_eq!(plan.attr("update_strategy").as_str(), Some("blue-green"));
    assert_eq!(plan.attr("owner").as_str(), Some("me"));
    let steps = plan.attr("rollout_steps").as_list().unwrap_or_default();
    let steps: Vec<_> = steps.iter().filter_map(Value::as_str).collect();
    assert_eq!(
        steps,
        [
            "replica 0: adopt web-1",
            "replica 1: adopt web-2",
            "replica 2: create generation 0 from app/v1",
        ]
    );
}

/// The private state is only a cache, so the state itself must list the instances to adopt, in replica order.
#[test]
fn pending_adoptions_survive_losing_the_private_state() {
    let names: Vec<String> = (0..12)
        .map(|number| format!("old-{}", 50 - number))
        .collect();
    let named: Vec<&str> = names.iter().map(String::as_str).collect();
    let (mut state, _) = imported(&named);
    assert_eq!(import::pending(&state, None), names);
    let plan = planned(config("app/v1", "12"), &state, Vec::new());
    assert!(plan.attr("rollout_steps").is_unknown());
    // After the first apply, `workloads` lists running workloads instead of instances to adopt.
    state.set_attr("revision", 1_i64);
    assert_eq!(import::pending(&state, None), [""; 0]);
}
