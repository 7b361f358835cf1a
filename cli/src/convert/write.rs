//! Writes the files of a conversion, all or none, and never over an existing file.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use convert::Conversion;

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("nothing was written, because these files exist: {}. Choose another folder with --out", .0.join(", "))]
    Exists(Vec<String>),
    #[error("{} can't be written", path.display())]
    Unwritable {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
}

/// Returns the number of files.
pub(super) fn all(conversion: &Conversion, folder: &Path) -> Result<usize, WriteError> {
    let hcl = conversion
        .files
        .iter()
        .map(|file| (folder.join(file.name), file.text.as_bytes()));
    let files = Vec::from_iter(
        hcl.chain(
            conversion
                .copies
                .iter()
                .map(|copy| (folder.join(&copy.path), copy.content.as_slice())),
        ),
    );
    let existing = Vec::from_iter(
        files
            .iter()
            .filter(|(path, _)| path.symlink_metadata().is_ok())
            .map(|(path, _)| path.display().to_string()),
    );
    if !existing.is_empty() {
        return Err(WriteError::Exists(existing));
    }
    let mut created = Vec::new();
    for (path, content) in &files {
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
    Ok(files.len())
}
