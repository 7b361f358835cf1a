//! An entry of a folder, and the list that `homelabctl files` prints.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use jiff::Timestamp;
use russh_sftp::protocol::FileAttributes;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::fleet::{Result, text};
use crate::output;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::fleet) enum FileType {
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
pub(in crate::fleet) struct Entry {
    pub(in crate::fleet) name: String,
    pub(in crate::fleet) r#type: FileType,
    pub(in crate::fleet) size: u64,
    /// Only the lowest nine bits mean the same to restic and to SFTP.
    pub(in crate::fleet) mode: u32,
    pub(in crate::fleet) uid: u32,
    pub(in crate::fleet) gid: u32,
    pub(in crate::fleet) mtime: Timestamp,
}

impl Entry {
    /// Gives a local file or folder this time and mode, and this owner if the user may.
    #[cfg(unix)]
    pub(in crate::fleet) fn apply_to(&self, path: &Path) -> io::Result<()> {
        use std::os::unix::fs::{PermissionsExt as _, fchown};
        let file = File::open(path)?;
        file.set_modified(self.mtime.try_into().map_err(io::Error::other)?)?;
        match fchown(&file, Some(self.uid), Some(self.gid)) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            changed => changed?,
        }
        // An app must not put a setuid program on this computer.
        let mask = if self.r#type == FileType::Folder {
            0o7777
        } else {
            0o777
        };
        file.set_permissions(std::fs::Permissions::from_mode(self.mode & mask))
    }

    #[cfg(not(unix))]
    pub(in crate::fleet) fn apply_to(&self, path: &Path) -> io::Result<()> {
        match self.r#type {
            FileType::File => File::options()
                .write(true)
                .open(path)?
                .set_modified(self.mtime.try_into().map_err(io::Error::other)?),
            _ => Ok(()),
        }
    }

    /// Returns a sentence if the local copy at `path` has another owner.
    pub(in crate::fleet) fn lost_owner(&self, path: &Path) -> Option<String> {
        let Self { uid, gid, .. } = *self;
        (owner_of(path) != Some((uid, gid))).then(|| {
            format!("The copy belongs to you, because only root can keep its owner. To put it back, use `homelabctl cp --chown {uid}:{gid}`.")
        })
    }

    pub(in crate::fleet) fn from_sftp(name: String, attributes: &FileAttributes) -> Self {
        let mode = attributes.permissions.unwrap_or(0);
        let r#type = match mode & 0o170_000 {
            0o100_000 => FileType::File,
            0o040_000 => FileType::Folder,
            0o120_000 => FileType::Link,
            _ => FileType::Other,
        };
        Self {
            name,
            r#type,
            size: attributes
                .size
                .filter(|_| r#type == FileType::File)
                .unwrap_or(0),
            mode,
            uid: attributes.uid.unwrap_or(0),
            gid: attributes.gid.unwrap_or(0),
            mtime: Timestamp::from_second(attributes.mtime.unwrap_or(0).into()).unwrap_or_default(),
        }
    }
}

#[cfg(unix)]
pub(super) fn owner_of(path: &Path) -> Option<(u32, u32)> {
    use std::os::unix::fs::MetadataExt as _;
    path.metadata().ok().map(|one| (one.uid(), one.gid()))
}

#[cfg(not(unix))]
pub(super) fn owner_of(_path: &Path) -> Option<(u32, u32)> {
    None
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
