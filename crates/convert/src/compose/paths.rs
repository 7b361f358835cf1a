//! Compares paths on the computer that runs the converter.

use std::path::{Component, Path, PathBuf};

/// Returns the same path for all ways to name a file.
pub(super) fn identity(path: &Path) -> PathBuf {
    let absolute = || normalize(&std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    path.canonicalize().unwrap_or_else(|_| absolute())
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
