//! Tests that configurations written for earlier releases still produce the same spec.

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
