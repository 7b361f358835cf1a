//! Tests that links between pages resolve, also on a registry. Links to other sites are not checked.

use std::path::Path;

use super::{Files, assert_none};
use crate::docs::files::is_generated;
use crate::docs::page::GUIDES;

#[test]
fn docs_have_no_dead_links() {
    assert_none(&dead_links(&Files::read()), "these links are dead:");
}

/// The manual's links to the rest of the repository begin with this, and then with `blob`, `tree` or `raw`.
const REPOSITORY: &str = "https://github.com/homelab-ops/terraform-provider-homelab/";

#[test]
fn a_registry_shows_the_target_of_each_relative_link() {
    let is_shown = |path: &str| is_generated(path) || path.starts_with(GUIDES);
    let (files, mut hidden) = (Files::read(), Vec::new());
    for path in files.paths().filter(|path| is_shown(path)) {
        for link in links(files.text(path).unwrap_or_default()) {
            let target = link.split('#').next().unwrap_or_default();
            let is_relative = !target.is_empty() && !target.contains("://");
            if is_relative && !resolve_link(path, target).is_some_and(|page| is_shown(&page)) {
                hidden.push(format!("{path}: {link}"));
            }
        }
    }
    assert_none(
        &hidden,
        &format!("begin these with {REPOSITORY}blob/main/:"),
    );
}

fn links(text: &str) -> impl Iterator<Item = &str> {
    let rests = text.split("](").skip(1);
    rests.filter_map(|rest| rest.split(')').next())
}

/// Returns the links in the documentation whose page or anchor doesn't exist.
fn dead_links(files: &Files) -> Vec<String> {
    let mut dead = Vec::new();
    for path in files.paths().filter(|path| path.starts_with("docs/")) {
        let text = files.text(path).unwrap_or_default();
        for link in links(text) {
            let (target, anchor) = link.split_once('#').unwrap_or((link, ""));
            let page = if target.is_empty() {
                Some(path.to_owned())
            } else {
                resolve_link(path, target)
            };
            // Only links into the documentation and the examples are checked.
            let Some(page) =
                page.filter(|page| page.starts_with("docs/") || page.starts_with("examples/"))
            else {
                continue;
            };
            let there = files.text(&page);
            let anchored = anchor.is_empty() || there.is_some_and(|text| has_anchor(text, anchor));
            let is_folder = files
                .paths()
                .any(|path| path.starts_with(&format!("{page}/")));
            if !(is_folder || there.is_some() && anchored) {
                dead.push(format!("{path}: {link}"));
            }
        }
    }
    dead
}

fn has_anchor(text: &str, anchor: &str) -> bool {
    let heading = |line: &str| {
        let title = line.trim_start_matches('#').trim().to_lowercase();
        let kept = title
            .chars()
            .filter(|letter| letter.is_alphanumeric() || *letter == '-' || *letter == ' ');
        kept.map(|letter| if letter == ' ' { '-' } else { letter })
            .collect::<String>()
            == anchor
    };
    text.contains(&format!("<a id=\"{anchor}\">"))
        || text
            .lines()
            .any(|line| line.starts_with('#') && heading(line))
}

/// Resolves a relative link against the path of its page. Returns `None` for a target outside the repository.
fn resolve_link(page: &str, target: &str) -> Option<String> {
    if target.contains("://") {
        let (_, path) = target.strip_prefix(REPOSITORY)?.split_once("/main/")?;
        return Some(path.to_owned());
    }
    let mut parts: Vec<&str> = Path::new(page).parent()?.to_str()?.split('/').collect();
    for part in target.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()?),
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

#[test]
fn dead_links_are_found() {
    let files = Files::of([
        (
            "docs/index.md",
            "[a](guides/a.md) [b](guides/b.md) [c](https://example.org)",
        ),
        (
            "docs/guides/a.md",
            "# One two\n[d](../index.md) [e](#one-two) [f](#three) [g](../../README.md)",
        ),
    ]);
    assert_eq!(
        dead_links(&files),
        ["docs/guides/a.md: #three", "docs/index.md: guides/b.md"]
    );
}
