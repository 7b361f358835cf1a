//! Converts what earlier releases have stored into today's format. [`Entry::decode`](super::entry::Entry::decode) calls
//! [`entry`] first, and the next revision stores the result. Users skip releases, so each step stays for ever.
//!
//! Each step recognises its input, so there is no format number. No step may change the hash of a spec, or add a field
//! to a spec: the agents of the release before run during an upgrade, and refuse unknown fields.
//!
//! | Stored data | Step |
//! |---|---|
//! | `protection.has_stale_twin` in a spec, up to 0.4.0 | Removed here |
//!
//! The other steps need more than the stored keys, or are one attribute of serde:
//!
//! | Stored data | Step |
//! |---|---|
//! | A spec that has lost `image.passes_home` | The next apply takes it from a workload: `domain_spec::app::oci::home` |
//! | A revision without `.handover` or `.project`, from 0.1.0 | The next apply that changes the app adds both, because only the provider knows the pools |
//! | A volume without the key of its project | `reconcile::observe` takes the project of an instance that uses it |
//! | `ordinal` for `place` in a rollout record | An alias in [`FailureRecord`](super::rollout_record::FailureRecord) |

use std::borrow::Cow;

use serde_json::Value;

use super::entry::keys::{HANDOVER, SPEC};
use super::record::Keys;

const STALE_TWIN: &str = "has_stale_twin";

/// The keys of an entry that contain specs, each with the JSON pointers of those specs.
const SPECS: [(&str, &[&str]); 2] = [
    (SPEC, &[""]),
    (HANDOVER, &["/last_good", "/stopped/pending"]),
];

/// Returns the keys of a revision in today's format.
pub(super) fn entry(stored: &Keys) -> Cow<'_, Keys> {
    let mut keys = Cow::Borrowed(stored);
    for (key, pointers) in SPECS {
        if let Some(Cow::Owned(text)) = stored.get(key).map(|text| specs(text, pointers)) {
            keys.to_mut().insert(key.to_owned(), text);
        }
    }
    keys
}

/// Converts the specs of apps or stacks at the JSON `pointers` of a document, such as a private state of the provider.
/// Returns damaged JSON unchanged, so that its reader reports the error.
pub fn specs<'a>(json: &'a str, pointers: &[&str]) -> Cow<'a, str> {
    // Fast path: each pass of the agent reads all entries, so a document in the current format must not be parsed
    // twice.
    if !json.contains(STALE_TWIN) {
        return Cow::Borrowed(json);
    }
    let Ok(mut document) = serde_json::from_str::<Value>(json) else {
        return Cow::Borrowed(json);
    };
    for pointer in pointers {
        let protection = document.pointer_mut(&format!("{pointer}/protection"));
        if let Some(Value::Object(fields)) = protection {
            fields.remove(STALE_TWIN);
        }
    }
    Cow::Owned(document.to_string())
}
