//! Tests that the committed pages and examples match the provider. `make docs` rewrites stale pages.

mod generator;
mod links;
mod sample;

use super::files::Files;
use super::{guide, pages, wrong_examples};
use crate::provider::Homelab;

fn assert_none(found: &[String], hint: &str) {
    assert!(found.is_empty(), "{hint}\n  {}", found.join("\n  "));
}

#[test]
fn pages_are_generated_from_the_schemas() {
    let mut files = Files::read();
    let pages = pages(&Homelab::default(), &files);
    if std::env::var_os("UPDATE_DOCS").is_some() {
        files.update(&pages);
        files = Files::read();
    }
    assert_none(&files.stale(&pages), "`make docs` rewrites these pages:");
}

#[test]
fn no_example_is_missing_or_orphaned() {
    let wrong = wrong_examples(&Homelab::default(), &Files::read());
    assert_none(&wrong, "the examples and the provider differ:");
}

#[test]
fn guides_have_front_matter() {
    let files = Files::read();
    let guides: Vec<&str> = files
        .paths()
        .filter(|path| guide::is_written(path))
        .collect();
    assert!(!guides.is_empty(), "there are no guides");
    for path in guides {
        let text = files.text(path).unwrap_or_default();
        assert!(
            guide::position(path) < guide::ORDER.len(),
            "add {path} to guide::ORDER"
        );
        let head = text.split("\n---\n").next().unwrap_or_default();
        for key in ["page_title: \"", "subcategory: \"", "description: |-\n  "] {
            assert!(head.contains(key), "{path} has no {key}");
        }
    }
}

/// The JSON schemas of the documents in the fleet project are part of the documentation.
#[test]
fn schemas_of_the_fleet_store_are_published() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/schemas");
    for (kind, schema) in domain_fleet::store::schema::published() {
        let path = format!("{folder}/{kind}.json");
        if std::env::var_os("UPDATE_DOCS").is_some() {
            std::fs::write(&path, &schema).expect("writing a schema");
        }
        let there = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            there == schema,
            "`make docs` rewrites docs/schemas/{kind}.json"
        );
    }
}
