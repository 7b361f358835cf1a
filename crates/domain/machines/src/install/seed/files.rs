//! Renders a seed: the files that IncusOS reads when a machine first starts. The files are JSON, which IncusOS parses
//! unambiguously, and their field order is fixed. Each file has its own struct. Fields that must never be in a seed,
//! such as a join token, don't exist in these structs.

mod applications;
mod extra_files;
pub(super) mod incus;
mod install;
pub(super) mod network;
pub(crate) mod proxy;
mod tailscale;
pub(super) mod trust;
pub(crate) mod update;

use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use serde::Serialize;

use super::declared::{Declared, Keys};

/// Every seed file has this version, although IncusOS ignores it so far.
const VERSION: &str = "1";

pub(super) fn render(seed: &Declared, keys: Option<&Keys>) -> BTreeMap<String, Given<String>> {
    let mut files = BTreeMap::from([
        (
            "install.json".to_owned(),
            known_or_unknown(install::render(seed)),
        ),
        (
            "network.json".to_owned(),
            known_or_unknown(network::render(seed, keys)),
        ),
        (
            "applications.json".to_owned(),
            known_or_unknown(applications::render(seed)),
        ),
        (
            "incus.json".to_owned(),
            known_or_unknown(incus::render(seed, keys)),
        ),
    ]);
    match &seed.update {
        Given::Absent => {}
        Given::Unknown => {
            files.insert("update.json".to_owned(), Given::Unknown);
        }
        Given::Known(declared) => {
            files.insert(
                "update.json".to_owned(),
                known_or_unknown(update::render(declared)),
            );
        }
    }
    files.extend(extra_files::render(seed));
    files
}

fn known_or_unknown(file: Option<String>) -> Given<String> {
    file.map_or(Given::Unknown, Given::Known)
}

/// Serialises a file as pretty JSON with a final newline.
fn to_json(file: &impl Serialize) -> Option<String> {
    // This can't fail, because all map keys are strings.
    let text = serde_json::to_string_pretty(file).ok()?;
    Some(text + "\n")
}

/// Returns `None` if OpenTofu doesn't know the value yet, and `Some(None)` if the value is unset. A renderer applies
/// `?` to the result, so one unknown value makes the whole rendered file unknown.
fn if_known<T>(given: &Given<T>) -> Option<Option<&T>> {
    match given {
        Given::Unknown => None,
        Given::Absent => Some(None),
        Given::Known(value) => Some(Some(value)),
    }
}

/// Returns the non-null elements of a list, or `None` if the list or any element is unknown.
fn list_if_known(given: &Given<Vec<Given<String>>>) -> Option<Vec<String>> {
    let mut all = Vec::new();
    for element in if_known(given)?.into_iter().flatten() {
        all.extend(if_known(element)?.cloned());
    }
    Some(all)
}
