//! Reloads: changes to a file in a running workload, which don't replace the workload with a new generation.
//!
//! LXC bind-mounts such a file from the root disk. Before a change, the rollout copies the file to a second path. If
//! that copy exists at a start, LXC mounts it over the first. So a workload that restarts during a reload gets the last
//! known good content, even if the apply was killed. The rollout deletes the copy when the change has passed its health
//! check.

use core::time::Duration;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::file::bound_path;
use super::oci::Container;
use super::oci::init::Init;
use super::secret::SecretMap;
use super::{AppSpec, File, Signal};
use crate::value::hex::hex;

/// The config key with one hash for each file that reloads, in the order of their paths.
pub const HASHES_KEY: &str = "user.homelab-ops.file-hashes";

/// The config key that lists the files of an unfinished reload, as JSON.
pub const UNFINISHED_KEY: &str = "user.homelab-ops.reloading";

/// The value of [`HASHES_KEY`] after an interrupted reload. It matches no content.
pub const UNKNOWN_HASHES: &str = "unknown";

/// How long a reload command may run.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends the signal `$0` to the oldest child of PID 1, because LXC's init doesn't forward SIGHUP.
const SIGNAL_CHILD: &str = r#"for file in /proc/[0-9]*/status; do
    pid=${file#/proc/} && pid=${pid%/*}
    while read -r key value; do
        [ "$key$value" = PPid:1 ] && [ "${oldest:-$pid}" -ge "$pid" ] && oldest=$pid
    done <"$file"
done 2>/dev/null
kill -"$0" "$oldest""#;

/// How a program learns that a file has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Reload {
    /// The program gets this signal.
    Signal(Signal),
    /// This command runs in the workload.
    Command(Vec<String>),
}

impl Reload {
    fn command(&self, container: Option<&Container>) -> Vec<String> {
        let signal = match self {
            Reload::Command(command) => return command.clone(),
            Reload::Signal(signal) => signal.number().to_string(),
        };
        let script = match container.map(|one| one.init) {
            Some(Init::Lxc | Init::UnguardedLxc) => SIGNAL_CHILD,
            Some(Init::Program) | None => r#"kill -"$0" 1"#,
        };
        ["/bin/sh", "-c", script, &signal].map(String::from).into()
    }
}

/// A file that a reload changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedFile {
    /// The declared path, at which the program reads the file.
    pub path: String,
    /// The path from which LXC mounts the file at a start.
    pub stored: String,
    /// The command that makes the program read the file.
    pub command: Vec<String>,
}

/// Returns the path of the copy with the previous content. If the copy exists at a start, LXC mounts it over the file
/// `stored`.
pub fn previous_path(stored: &str) -> String {
    format!("{stored}.previous")
}

/// Returns the commands of `files` in their order, each once.
pub fn commands(files: &[ChangedFile]) -> Vec<&[String]> {
    let mut commands = Vec::new();
    for file in files {
        if !commands.contains(&file.command.as_slice()) {
            commands.push(&file.command);
        }
    }
    commands
}

/// What the config keys of a workload say about its files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedFiles {
    pub hashes: String,
    /// The files of a reload in progress, which has been neither accepted nor reverted yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<ChangedFile>,
}

impl ObservedFiles {
    /// Returns `None` if the workload has no file that reloads.
    pub fn of(config: &BTreeMap<String, String>) -> Option<Self> {
        let unfinished = config.get(UNFINISHED_KEY);
        Some(Self {
            hashes: config.get(HASHES_KEY)?.clone(),
            unfinished: unfinished
                .and_then(|json| serde_json::from_str(json).ok())
                .unwrap_or_default(),
        })
    }
}

impl AppSpec {
    pub fn has_reloads(&self) -> bool {
        self.files.values().any(|file| file.reload.is_some())
    }

    /// Returns the value of [`HASHES_KEY`] for a workload that has the declared files.
    pub fn file_hashes(&self) -> String {
        let files = self.files.values().filter(|file| file.reload.is_some());
        Vec::from_iter(files.map(content_hash)).join(" ")
    }

    /// Returns the files that reload, and whose content in a workload differs from the declared one.
    pub fn changed_files(
        &self,
        observed: &ObservedFiles,
        container: Option<&Container>,
    ) -> Vec<ChangedFile> {
        let mut hashes = observed.hashes.split(' ');
        let changed = |(index, (path, file)): (usize, (&String, &File))| {
            let reload = file.reload.as_ref()?;
            (hashes.next() != Some(&content_hash(file))).then(|| ChangedFile {
                path: path.clone(),
                stored: bound_path(index),
                command: reload.command(container),
            })
        };
        self.files.iter().enumerate().filter_map(changed).collect()
    }
}

fn content_hash(file: &File) -> String {
    let content = file.source.bytes(&SecretMap::new()).unwrap_or_default();
    hex(&Sha256::digest(content)[..8])
}
