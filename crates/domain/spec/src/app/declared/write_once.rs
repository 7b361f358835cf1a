//! Validates `files.*.write_once`. Such a file is stored in a volume, and is written only if it is missing there.

use super::parse::{at, flag};
use super::paths::mount_point_of;
use super::{Declared, DeclaredFile};
use crate::value::given::Given;
use crate::value::issue::Issue;

pub(super) fn read(
    declared: &Declared,
    path: &str,
    file: &DeclaredFile,
    issues: &mut Vec<Issue>,
) -> Option<bool> {
    if !flag(&file.write_once)? {
        return Some(false);
    }
    let mut refuse = |detail: &str| {
        let summary = format!("The file {path:?} can't have `write_once`");
        issues.push(Issue::new(at("files", path, "write_once"), summary, detail));
    };
    if file.reload.known().is_some() {
        refuse("`reload` replaces the content, and `write_once` keeps it. Remove one of them.");
    }
    if file.secret.known().is_some() {
        refuse("A changed secret would never reach the file. Remove `write_once`.");
    }
    if !may_be_in_writable_volume(declared, path) {
        refuse(
            "Only a writable volume keeps a file through an upgrade. Add the file's folder to `volumes`, or remove `write_once`.",
        );
    }
    Some(true)
}

/// Whether the file at `path` is in a writable volume. Also returns true while a volume or its path is unknown.
fn may_be_in_writable_volume(declared: &Declared, path: &str) -> bool {
    let point = mount_point_of(declared, path);
    let mut volumes = declared.volumes.known().into_iter().flatten();
    declared.volumes.is_unknown()
        || volumes.any(|(_, volume)| {
            volume.known().is_none_or(|volume| {
                volume.read_only != Given::Known(true)
                    && volume
                        .path
                        .known()
                        .is_none_or(|own| Some(own.as_str()) == point)
            })
        })
}
