//! Generates the JSON Schemas of the documents in the fleet project, for other programs.
//! A provider test checks that the published schema files match.

use domain_spec::app::AppSpec;
use schemars::{Schema, schema_for};

use crate::store::member::MemberDocument;

/// Returns the name and the JSON Schema of each kind of document.
pub fn published() -> [(&'static str, String); 2] {
    [
        ("app", printed(&schema_for!(AppSpec))),
        ("member", printed(&schema_for!(MemberDocument))),
    ]
}

fn printed(schema: &Schema) -> String {
    // A schema is plain JSON, so serialising it can't fail.
    let mut text = serde_json::to_string_pretty(schema).unwrap_or_default();
    text.push('\n');
    text
}
