//! The configuration of an OCI image, as far as Incus doesn't show it.
//!
//! Incus joins ENTRYPOINT and CMD, and ignores STOPSIGNAL and VOLUME. So `reconcile::image::config` reads them from the
//! registry.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the Dockerfile of an OCI image has set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ImageConfig {
    /// ENTRYPOINT.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub entrypoint: Vec<String>,
    /// CMD.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cmd: Vec<String>,
    /// USER: a name or a number, perhaps with a group after a colon.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// STOPSIGNAL, as the image writes it: `SIGINT`, `INT` or `2`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<String>,
    /// The paths of VOLUME, as the image writes them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub volumes: BTreeSet<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_settings_are_not_written_and_unknown_ones_are_ignored() {
        let read: ImageConfig =
            serde_json::from_str(r#"{"cmd":["a"],"later":1}"#).expect("a document");
        let written = serde_json::to_string(&read).expect("a document");
        assert_eq!(written, r#"{"cmd":["a"]}"#);
    }
}
