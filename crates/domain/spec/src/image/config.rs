//! The parts of an OCI image's configuration that the provider reads from the registry.
//! Incus can't supply them: it joins ENTRYPOINT and CMD, and ignores STOPSIGNAL, VOLUME and HEALTHCHECK.

use core::time::Duration;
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
    /// The names of ENV. Absent if release 0.2.0 has stored this configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variables: Option<BTreeSet<String>>,
    /// The value of `HOME` in ENV. Releases before 0.4.0 didn't store it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<String>,
    /// The image's HEALTHCHECK.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub healthcheck: Option<Healthcheck>,
}

impl ImageConfig {
    /// Whether this configuration has ENV and HEALTHCHECK, which release 0.2.0 didn't store.
    pub fn is_complete(&self) -> bool {
        self.variables.is_some()
    }

    /// Whether the image sets `HOME`, and an earlier release has stored this configuration without the value.
    pub fn lacks_home(&self) -> bool {
        self.home.is_none() && self.variables.iter().any(|names| names.contains("HOME"))
    }
}

/// The HEALTHCHECK of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Healthcheck {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The timeout in milliseconds.
    #[serde(with = "crate::app::health::milliseconds")]
    #[schemars(with = "u64")]
    pub timeout: Duration,
}

impl Healthcheck {
    /// Docker's timeout for a check that names none.
    const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

    /// Reads Docker's `Test`, such as `["CMD-SHELL", "curl localhost"]`. `shell` is the image's SHELL, or empty. Returns
    /// `None` for `["NONE"]`.
    pub fn new(test: &[String], shell: &[String], timeout: Duration) -> Option<Self> {
        let (form, words) = test.split_first().filter(|(_, words)| !words.is_empty())?;
        let prefix = match (form.as_str(), shell) {
            ("CMD", _) => &[],
            ("CMD-SHELL", []) => &["/bin/sh", "-c"].map(str::to_owned)[..],
            ("CMD-SHELL", shell) => shell,
            _ => return None,
        };
        Some(Self {
            command: [prefix, words].concat(),
            timeout: if timeout.is_zero() {
                Self::DEFAULT_TIMEOUT
            } else {
                Duration::from_secs(timeout.as_secs().max(1))
            },
        })
    }
}

/// Returns the canonical form of a VOLUME path. Images may write `/data` as `data`, `/data/` or `/srv/../data`.
pub fn normalize_volume(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    format!("/{}", parts.join("/"))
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
