//! Renders a seed's files as JSON, which IncusOS parses unambiguously, with a fixed field order. Each file has its own
//! type without the fields that must never be rendered, such as a join token or an overlay route.

use std::collections::BTreeMap;

use serde::Serialize;

use super::declared::{Declared, Keys};
use crate::value::given::Given;

mod applications;
mod incus;
mod install;
mod network;
mod passed;
mod proxy;
mod tailscale;
mod trust;
mod update;

pub use incus::{SOCKET_PATH, SOCKET_PROFILE};
pub use network::tunnel_key;
pub(super) use trust::application as trusting_application;

/// Every seed file has this version, although IncusOS ignores it so far.
const VERSION: &str = "1";

pub(super) fn render(seed: &Declared, keys: Option<&Keys>) -> BTreeMap<String, Given<String>> {
    let mut files = BTreeMap::from([
        ("install.json".to_owned(), given(install::render(seed))),
        (
            "network.json".to_owned(),
            given(network::render(seed, keys)),
        ),
        (
            "applications.json".to_owned(),
            given(applications::render(seed)),
        ),
        ("incus.json".to_owned(), given(incus::render(seed, keys))),
    ]);
    match &seed.update {
        Given::Absent => {}
        Given::Unknown => {
            files.insert("update.json".to_owned(), Given::Unknown);
        }
        Given::Known(declared) => {
            files.insert("update.json".to_owned(), given(update::render(declared)));
        }
    }
    files.extend(passed::render(seed));
    files
}

fn given(file: Option<String>) -> Given<String> {
    file.map_or(Given::Unknown, Given::Known)
}

/// Serialises a file as pretty JSON with a final newline.
fn text(file: &impl Serialize) -> Option<String> {
    // This can't fail, because all map keys are strings.
    let text = serde_json::to_string_pretty(file).ok()?;
    Some(text + "\n")
}

/// Returns `None` for an unknown value and `Some(None)` for an absent one. Callers use `?` to make the whole file
/// unknown.
fn settled<T>(given: &Given<T>) -> Option<Option<&T>> {
    match given {
        Given::Unknown => None,
        Given::Absent => Some(None),
        Given::Known(value) => Some(Some(value)),
    }
}

/// Returns the non-null elements of a list, or `None` if the list or any element is unknown.
fn settled_list(given: &Given<Vec<Given<String>>>) -> Option<Vec<String>> {
    let mut all = Vec::new();
    for element in settled(given)?.into_iter().flatten() {
        all.extend(settled(element)?.cloned());
    }
    Some(all)
}
