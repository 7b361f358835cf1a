//! An entry of a folder, and the list that `homelabctl files` prints.

use std::io::{self, Write as _};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::fleet::{Result, text};
use crate::output;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum FileType {
    File,
    #[serde(alias = "dir")]
    Folder,
    #[serde(alias = "symlink")]
    Link,
    #[default]
    #[serde(other)]
    Other,
}

/// The fields have the names of `restic ls --json`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) r#type: FileType,
    pub(super) size: u64,
    /// Only the lowest nine bits mean the same to restic and to SFTP.
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) mtime: Timestamp,
}

pub(super) fn print(mut entries: Vec<Entry>, is_json: bool) -> Result<()> {
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    let mode = |one: &Entry| format!("{:04o}", one.mode & 0o777);
    let time = |one: &Entry| format!("{:.0}", one.mtime);
    let text = if is_json {
        let object = |one: &Entry| json!({ "name": one.name, "type": one.r#type, "size": one.size, "mode": mode(one), "uid": one.uid, "gid": one.gid, "modified": time(one) });
        output::json(&Vec::from_iter(entries.iter().map(object)))?
    } else {
        let row = |one: &Entry| {
            let (size, mark) = match one.r#type {
                FileType::File => (one.size.to_string(), ""),
                FileType::Folder => (String::new(), "/"),
                FileType::Link => (String::new(), "@"),
                FileType::Other => (String::new(), ""),
            };
            [
                mode(one),
                format!("{}:{}", one.uid, one.gid),
                size,
                time(one),
                if one.name.contains(char::is_control) {
                    format!("{:?}{mark}", one.name)
                } else {
                    format!("{}{mark}", one.name)
                },
            ]
        };
        let head = ["MODE", "OWNER", "BYTES", "MODIFIED", "NAME"].map(str::to_owned);
        text::table([head].into_iter().chain(entries.iter().map(row)).collect())
    };
    Ok(writeln!(io::stdout(), "{text}")?)
}
