//! Tests that the configurations, states and records of earlier releases still give the same app.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use domain_spec::app::AppSpec;
use serde_json::Value as Json;

use super::*;

/// Sample configurations that cover each `homelab_app` attribute, with the spec that a release published for each.
const DECLARATIONS: [&str; 5] = [
    include_str!("../../../../../acceptance/fixtures/first-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/second-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/third-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/fourth-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/fifth-release/declarations.json"),
];

#[test]
fn a_declaration_is_published_as_earlier_releases_did() {
    let cases =
        DECLARATIONS.map(|text| serde_json::from_str::<Vec<Json>>(text).expect("a fixture"));
    for case in cases
        .concat()
        .iter()
        .filter(|case| !case["declared"].is_null())
    {
        let object = state::from_declaration(&schema::schema(), &case["declared"]);
        let mut spec = model::declared(&object)
            .spec()
            .expect("a sound declaration");
        let mut document = case["spec"].to_string();
        // The default image of restic follows its releases.
        if case["declared"]["backup"]["image"].is_null() {
            document = document.replace("restic/restic:0.18.0", "restic/restic:0.20.0");
        }
        let mut published: AppSpec = serde_json::from_str(&document).expect("a document");
        // Ignore the fields that only an apply sets. Also ignore the agent's image, which differs by release.
        (published.image.digest, published.secrets_revision) = (None, None);
        (published.image.config, published.image.process_model) = Default::default();
        (published.image.passes_home, published.is_isolated) = (false, false);
        spec.protection = spec.protection.with_resolved_of(&published.protection);
        assert_eq!(
            spec.with_agent_of(&published),
            published,
            "{}",
            case["declared"]
        );
    }
}

/// These states have the attributes `params` and `executor`, and their private states have the field `unfinished`.
const STATES: [&str; 4] = [
    include_str!("../../../../../acceptance/fixtures/first-release/state.json"),
    include_str!("../../../../../acceptance/fixtures/second-release/state.json"),
    include_str!("../../../../../acceptance/fixtures/third-release/state.json"),
    include_str!("../../../../../acceptance/fixtures/fourth-release/state.json"),
];

#[test]
fn a_state_with_removed_fields_opens_and_declares_the_same_app() {
    let states = STATES.map(|text| serde_json::from_str::<Json>(text).expect("a fixture"));
    let resources = states
        .iter()
        .flat_map(|state| state["resources"].as_array().expect("resources"));
    let apps = resources.filter(|resource| resource["type"] == "homelab_app");
    let instances = Vec::from_iter(apps.map(|app| &app["instances"][0]));
    assert_eq!(instances.len(), 20);
    for instance in instances {
        let attributes = &instance["attributes"];
        assert!(attributes.get("params").is_some() && attributes.get("executor").is_some());
        let state = Value::from_json(attributes, &schema::schema().object_type()).expect("a state");
        let spec = model::declared(&state).spec().expect("a sound declaration");
        let bytes = STANDARD
            .decode(instance["private"].as_str().expect("a private state"))
            .expect("Base64");
        assert!(String::from_utf8_lossy(&bytes).contains("\"unfinished\""));
        let private = private::Private::read(&bytes).expect("a readable private state");
        assert_eq!(private.spec.expect("a spec").name, spec.name);
    }
}

#[test]
fn an_import_drops_the_removed_attributes_of_the_last_apply() {
    let import = |removed: &str| {
        let applied = format!(
            r#"{{"revision":3,"declaration":{{{removed}"name":"web","type":"generic-stateless","replicas":"1","image":{{"alias":"app/v1"}}}}}}"#
        );
        let entry = Entry {
            applied: Some(serde_json::from_str(&applied).expect("a record")),
            ..entry()
        };
        let look = look(record(Some(entry), 1), Vec::new());
        import::imported_state("web", &cluster(), &look).expect("an app")
    };
    let expected = import("");
    assert_eq!(
        expected.attr("image").attr("alias").as_str(),
        Some("app/v1")
    );
    for removed in [r#""params":null,"#, r#""params":{},"executor":"provider","#] {
        assert_eq!(import(removed), expected, "{removed}");
    }
}
