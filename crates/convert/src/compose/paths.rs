//! Compares the paths of one machine.

use std::path::{Component, Path, PathBuf};

use crate::input::Files;

/// Returns the same path for all ways to name a file.
pub(super) fn identity(files: &dyn Files, path: &Path) -> PathBuf {
    let absolute = || normalize(&std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    files.canonicalize(path).unwrap_or_else(|_| absolute())
}

/// Removes `.` and `folder/..`. Like Compose, it doesn't look at symbolic links.
pub(super) fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if normal.file_name().is_some() => drop(normal.pop()),
            other => normal.push(other),
        }
    }
    normal
}
