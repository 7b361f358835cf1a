//! Writes new files, all or none, and never over an existing file. Only [`replace`] changes one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("nothing was written, because these files exist: {}. Choose another folder with --out", .0.join(", "))]
    Exists(Vec<String>),
    #[error("{} can't be written", path.display())]
    Unwritable {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
}

/// Fails if one of the files exists.
pub(crate) fn check(files: &[(PathBuf, &[u8])]) -> Result<(), WriteError> {
    let existing = Vec::from_iter(
        files
            .iter()
            .filter(|(path, _)| path.symlink_metadata().is_ok())
            .map(|(path, _)| path.display().to_string()),
    );
    if !existing.is_empty() {
        return Err(WriteError::Exists(existing));
    }
    Ok(())
}

/// Leaves either the old or the new file, also after a power cut. Follows a link, and keeps the permissions.
pub(crate) fn replace(path: &Path, content: &[u8]) -> Result<(), WriteError> {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let write = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(path.with_file_name("."))?;
        file.write_all(content)?;
        if let Ok(old) = fs::metadata(&path) {
            file.as_file().set_permissions(old.permissions())?;
        }
        file.as_file().sync_all()?;
        file.persist(&path)?;
        // The next step may rely on this file. Windows and some network file systems can't sync a folder.
        let _ = File::open(path.with_file_name(".")).and_then(|folder| folder.sync_all());
        Ok(())
    };
    write().map_err(|cause| WriteError::Unwritable { path, cause })
}

pub(crate) fn write(files: &[(PathBuf, &[u8])]) -> Result<(), WriteError> {
    check(files)?;
    let mut created = Vec::new();
    for (path, content) in files {
        let file = path
            .parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| File::create_new(path));
        if let Err(cause) = file
            .inspect(|_| created.push(path))
            .and_then(|mut file| file.write_all(content))
        {
            // The files that stay would make the next attempt fail.
            created
                .into_iter()
                .for_each(|path| drop(fs::remove_file(path)));
            return Err(WriteError::Unwritable {
                path: path.clone(),
                cause,
            });
        }
    }
    Ok(())
}
