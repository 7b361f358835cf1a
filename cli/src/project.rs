//! The file in which `homelabctl init` records a project's cluster. Its fields mean the same as in the provider block.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use serde::{Deserialize, Serialize};

pub(crate) const FILE: &str = "homelab.json";

const MAX_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClusterConfig {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) remote: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) endpoints: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) server_fingerprints: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) client_certificate_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) client_key_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) project: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) fleet_project: Option<String>,
}

pub(crate) fn exists(folder: &Path) -> bool {
    folder.join(FILE).is_file()
}

/// Returns the nearest project that contains `folder`.
pub(crate) fn above(folder: &Path) -> Option<&Path> {
    folder.ancestors().skip(1).find(|parent| exists(parent))
}

/// Reads the project's file, or a certificate or key that it names.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?
        .take(MAX_BYTES as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > MAX_BYTES {
        return Err(io::Error::other("it is larger than 1 MiB"));
    }
    // A byte order mark selects the encoding, and is removed.
    match encoding_rs::UTF_8.decode(&bytes) {
        (text, _, false) => Ok(text.into_owned()),
        _ => Err(io::Error::other("it is not text in UTF-8")),
    }
}

impl ClusterConfig {
    /// Reads the file of `folder`. Without one, nothing is set.
    pub(crate) fn read(folder: &Path) -> Result<Self, String> {
        let mut config: Self = match read_text(&folder.join(FILE)) {
            Ok(text) => serde_json::from_str(&text).map_err(|error| format!("{FILE} is not valid: {error}. Correct it, or delete it and run `homelabctl init`")),
            Err(error) if error.kind() == io::ErrorKind::NotFound || !exists(folder) => Ok(Self::default()),
            Err(error) => Err(format!("can't read {FILE}: {error}")),
        }?;
        for file in config
            .client_certificate_file
            .iter_mut()
            .chain(&mut config.client_key_file)
        {
            *file = folder.join(&*file).to_string_lossy().into_owned();
        }
        Ok(config)
    }

    pub(crate) fn names_server(&self) -> bool {
        self.remote.is_some() || !self.endpoints.is_empty()
    }

    /// Returns these settings with `file` as their defaults.
    pub(crate) fn or(self, mut file: Self) -> Self {
        // The fingerprints of the file belong to its servers, and a remote has a client certificate of its own.
        if self.remote.is_some() {
            (file.client_certificate_file, file.client_key_file) = (None, None);
        }
        let is_elsewhere = self.remote.is_some()
            || self
                .endpoints
                .iter()
                .any(|one| !file.endpoints.contains(one));
        if self.names_server() {
            (file.remote, file.endpoints) = (self.remote, self.endpoints);
        }
        if is_elsewhere || !self.server_fingerprints.is_empty() {
            file.server_fingerprints = self.server_fingerprints;
        }
        Self {
            project: self.project.or(file.project),
            fleet_project: self.fleet_project.or(file.fleet_project),
            ..file
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_from_windows_gives_the_same_settings() {
        let folder = tempfile::tempdir().expect("a folder");
        let text = "\u{feff}{\"project\": \"lab\"}\r\n";
        let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes().to_vec(), utf16] {
            std::fs::write(folder.path().join(FILE), bytes).expect("a file");
            let config = ClusterConfig::read(folder.path()).expect("settings");
            assert_eq!(config.project.as_deref(), Some("lab"));
        }
    }

    #[test]
    fn a_huge_file_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = File::create(folder.path().join(FILE)).expect("a file");
        file.set_len(1 << 22).expect("a sparse file");
        let error = ClusterConfig::read(folder.path()).expect_err("a refusal");
        assert!(error.contains("larger than 1 MiB"), "{error}");
    }

    #[test]
    fn flags_and_variables_win_and_another_server_gets_no_fingerprint_of_the_file() {
        let parse = |value| serde_json::from_value::<ClusterConfig>(value).expect("settings");
        let file = json!({ "endpoints": ["a", "b"], "server_fingerprints": ["f"], "client_key_file": "k", "project": "p" });
        for (given, expected) in [
            (json!({}), file.clone()),
            (
                json!({ "remote": "r", "project": "q" }),
                json!({ "remote": "r", "project": "q" }),
            ),
            (
                json!({ "endpoints": ["b"] }),
                json!({ "endpoints": ["b"], "server_fingerprints": ["f"], "client_key_file": "k", "project": "p" }),
            ),
            (
                json!({ "endpoints": ["c"] }),
                json!({ "endpoints": ["c"], "client_key_file": "k", "project": "p" }),
            ),
        ] {
            assert_eq!(parse(given).or(parse(file.clone())), parse(expected));
        }
    }
}
