//! The parts of an OCI image's configuration that the provider reads from the registry.
//! Incus can't supply them: it joins ENTRYPOINT and CMD, and ignores STOPSIGNAL and VOLUME.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings from the Dockerfile of an OCI image.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ImageConfig {
    /// The image's ENTRYPOINT.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub entrypoint: Vec<String>,
    /// The image's CMD.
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
