//! The file names of kept logs, which stay on disk, unlike the console buffer of Incus. LXC writes the console of each
//! workload into a *segment*: a file in Incus's log folder of that instance. `docs/contributing/decisions/logs.md` has
//! the design.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::app::place::Place;
use crate::value::hex::hex;

/// The config key with the name of a workload's segment.
pub const KEY: &str = "user.homelab-ops.log";
/// A file in the log folder that contains the folder's path on the member, which the Incus API doesn't report.
pub const FOLDER_FILE: &str = "snapshot_homelab.folder";
/// The suffix of the rotated file, which holds the older part of a segment.
pub const ROTATED: &str = ".1";
/// The suffix of the file that holds the timestamps of a segment.
pub const TIMES: &str = ".times";
/// The prefix of segment names. Incus serves only some files from its log folder, including those that begin with
/// `snapshot_`.
const PREFIX: &str = "snapshot_homelab-";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LogMode {
    /// The console buffer of Incus, which each read clears.
    Console,
    Kept,
}

/// The input for the hash in the names of an app's segments. It includes the app's random owner id, so an app that is
/// created again gets different names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogId(String);

impl LogId {
    pub fn new(name: &str, owner: &str) -> Self {
        Self(format!("{owner} {name}"))
    }

    /// Returns the common prefix of the segment names of one replica. The generation follows it.
    pub fn stem(&self, place: &Place) -> String {
        let hash = Sha256::digest(format!("{} {}", self.0, place.key()));
        format!("{PREFIX}{}-g", hex(&hash[..6]))
    }
}

/// Returns the generation of a segment, or `None` for any other file.
pub fn generation(file: &str) -> Option<u64> {
    let (id, generation) = file.strip_prefix(PREFIX)?.split_once("-g")?;
    generation
        .parse()
        .ok()
        .filter(|_| id.bytes().all(|digit| digit.is_ascii_hexdigit()))
}
