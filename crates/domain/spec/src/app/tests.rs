//! Tests that specs from earlier releases still serialise to the same JSON and have the same hash.

use serde_json::Value;

use super::AppSpec;

/// The app specs of each earlier release, with their hashes. Together they use every field of a spec.
const DECLARATIONS: [&str; 5] = [
    include_str!("../../../../../acceptance/fixtures/first-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/second-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/third-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/fourth-release/declarations.json"),
    include_str!("../../../../../acceptance/fixtures/fifth-release/declarations.json"),
];

/// A changed hash would replace all workloads of every user who upgrades the provider.
#[test]
fn the_hash_of_a_declaration_never_changes() {
    let cases =
        DECLARATIONS.map(|text| serde_json::from_str::<Vec<Value>>(text).expect("a fixture"));
    assert!(
        cases[0].len() > 30 && cases[1].len() > 5 && cases[2].len() > 4,
        "a fixture is incomplete"
    );
    for case in cases.concat() {
        let document = &case["spec"];
        let spec: AppSpec = serde_json::from_value(document.clone()).expect("a document");
        assert_eq!(spec.hash(), case["hash"], "{document}");
        let written = serde_json::to_value(&spec).expect("a document");
        assert_eq!(written, *document);
    }
}
