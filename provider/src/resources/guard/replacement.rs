//! Passes the refusals of a create to the delete that comes before it in a replacement.
//!
//! With `-replace` or a taint, OpenTofu replaces a resource whatever its plan says. It gives the delete the private state
//! that the provider has planned for the create.

use serde::{Deserialize, Serialize};
use tfplugin::{Diagnostic, Diagnostics};

/// Wraps the private state of a resource in a plan. No state stores it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Refused {
    /// The summary and the detail of each error.
    refusals: Vec<(String, String)>,
    private: Vec<u8>,
}

pub(crate) fn wrap(private: Vec<u8>, refusals: &Diagnostics) -> Vec<u8> {
    let texts = |one: &Diagnostic| (one.summary.clone(), one.detail.clone());
    let refusals = refusals.iter().map(texts).collect();
    serde_json::to_vec(&Refused { refusals, private }).expect("strings and numbers are JSON")
}

/// Returns the resource's own private state, and the refusals that [`wrap`] has added.
pub(crate) fn unwrap(private: Vec<u8>) -> (Vec<u8>, Diagnostics) {
    let Ok(Refused { refusals, private }) = serde_json::from_slice(&private) else {
        return (private, Diagnostics::new());
    };
    let error = |(summary, detail)| Diagnostic::error(summary).detail(detail);
    (private, refusals.into_iter().map(error).collect())
}
