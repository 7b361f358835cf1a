//! The declared files that are written into a workload before it starts, and the checks of their secrets and total
//! size.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AppSpec, Mode, Owner};
use crate::app::reload::Reload;
use crate::app::secret::{SecretMap, Secrets};
use crate::value::issue::{Issue, Step, attribute, element};

/// The maximum total size of an app's files. It is small, because every plan and every agent pass reads the files.
pub const MAX_FILE_BYTES: usize = 1 << 20;

/// The maximum number of files in an app. Writing one file into one workload takes several Incus requests.
pub const MAX_FILES: usize = 100;

/// The folder for the files that LXC bind-mounts into volumes and other mounts.
pub(crate) const BOUND_FILES: &str = "/.homelab/files";

/// A file that is written into each workload of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// The source of the file's content.
    pub source: FileSource,
    /// The file's permission bits.
    pub mode: Mode,
    /// The file's owner.
    pub owner: Owner,
    /// How the program learns of new content. Without it, a change starts a new generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reload: Option<Reload>,
    /// Whether the file is stored in a volume, and written only if it is missing there.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub write_once: bool,
}

/// The source of a file's content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileSource {
    /// Literal text.
    Text(String),
    /// Binary content, encoded in Base64.
    Base64(String),
    /// The name of the secret that holds the content.
    Secret(String),
}

impl FileSource {
    /// Returns the file's content; `None` if the secret is missing or the Base64 is invalid.
    pub fn bytes(&self, secrets: &SecretMap) -> Option<Vec<u8>> {
        match self {
            FileSource::Text(text) => Some(text.clone().into_bytes()),
            FileSource::Base64(encoded) => STANDARD.decode(encoded).ok(),
            FileSource::Secret(name) => Some(secrets.get(name)?.expose().into()),
        }
    }

    /// Returns the name of the secret, if the content comes from one.
    pub fn secret(&self) -> Option<&str> {
        match self {
            FileSource::Secret(name) => Some(name),
            FileSource::Text(_) | FileSource::Base64(_) => None,
        }
    }
}

/// Checks that the secrets that files refer to exist, and that the files fit the size limit. Needs the secret values.
pub fn check_secrets(spec: &AppSpec, secrets: &Secrets) -> Vec<Issue> {
    let of_machine = |own: &SecretMap| {
        secrets
            .shared
            .clone()
            .into_iter()
            .chain(own.clone())
            .collect()
    };
    let mut workloads: Vec<SecretMap> = secrets.machines.values().map(of_machine).collect();
    if workloads.is_empty() {
        workloads.push(secrets.shared.clone());
    }
    let mut issues = Vec::new();
    let mut total = 0;
    for (path, file) in &spec.files {
        let sizes = workloads
            .iter()
            .map(|named| Some(file.source.bytes(named)?.len()));
        match sizes.collect::<Option<Vec<usize>>>() {
            Some(sizes) => total += sizes.into_iter().max().unwrap_or(0),
            None => issues.extend(file.source.secret().map(|_| missing_secret(path))),
        }
    }
    issues.extend(check_size(total));
    issues
}

/// Returns the issue for a file whose `secret` names no secret. It doesn't quote the name, because the user may have
/// typed the secret's value there.
pub(crate) fn missing_secret(path: &str) -> Issue {
    let mut at = element("files", path);
    at.push(Step::Attribute("secret"));
    Issue::new(
        at,
        "The secret of a file is missing",
        format!(
            "`secret` of the file {path:?} names no secret of `secrets_wo`. Write the name of a secret there, and not its value. After you add a secret, change `secrets_wo_version`."
        ),
    )
}

pub(crate) fn check_size(bytes: usize) -> Option<Issue> {
    (bytes > MAX_FILE_BYTES).then(|| {
        Issue::new(
            attribute("files"),
            "The files of an app are too large",
            format!(
                "The files total {bytes} bytes, and the limit is 1 MiB. Put large files into the image, a volume or a mount."
            ),
        )
    })
}

/// Returns where the declared file with this index is stored, if LXC mounts it.
pub fn bound_path(index: usize) -> String {
    format!("{BOUND_FILES}/{index}")
}

/// Returns where the image's version of the file with this index is stored, if the file has `write_once`.
pub fn original_path(index: usize) -> String {
    format!("{BOUND_FILES}/{index}.image")
}
