//! Replaces the output file atomically. An image holds keys and takes gigabytes, so it is written to an unnamed
//! temporary file, which vanishes if the process is killed. Without `O_TMPFILE`, a hidden file is used instead, which a
//! killed process leaves behind.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::system::{link, nameless};

/// A temporary file in the output's folder. Only its owner may read and write it.
pub(crate) enum TempOutput {
    Nameless { file: File, folder: PathBuf },
    Hidden(NamedTempFile),
}

impl TempOutput {
    /// Creates the temporary file in the folder of `path`. The folder must exist.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let folder = match path.parent() {
            Some(folder) if folder != Path::new("") => folder,
            Some(_) | None => Path::new("."),
        };
        match nameless(folder) {
            Ok(file) => Ok(Self::Nameless {
                file,
                folder: folder.to_owned(),
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(error),
            Err(_) => Ok(Self::Hidden(NamedTempFile::with_suffix_in(".new", folder)?)),
        }
    }

    pub(crate) fn file(&self) -> &File {
        match self {
            Self::Nameless { file, .. } => file,
            Self::Hidden(file) => file.as_file(),
        }
    }

    /// Moves the file to `path` and syncs the folder.
    pub(crate) fn persist(self, path: &Path) -> io::Result<()> {
        let folder = match self {
            Self::Hidden(file) => {
                let folder = file.path().parent().map(Path::to_owned);
                file.persist(path).map_err(|error| error.error)?;
                folder.unwrap_or_default()
            }
            Self::Nameless { file, folder } => {
                // `linkat` can't replace an existing file, so link under a temporary name and then rename.
                let moment = tempfile::Builder::new()
                    .suffix(".new")
                    .make_in(&folder, |hidden| link(&file, hidden))?;
                moment.persist(path).map_err(|error| error.error)?;
                folder
            }
        };
        media::sync_folder(&folder)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).expect("a folder");
        let name = |entry: io::Result<fs::DirEntry>| entry.expect("an entry").file_name();
        entries
            .map(|entry| name(entry).to_string_lossy().into_owned())
            .collect()
    }

    #[test]
    fn the_output_changes_only_when_the_file_is_persisted() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("image");
        for text in ["first", "second"] {
            let beside = TempOutput::create(&path).expect("a file");
            beside.file().write_all(text.as_bytes()).expect("written");
            let before = fs::read_to_string(&path).ok();
            assert_ne!(before.as_deref(), Some(text));
            beside.persist(&path).expect("in place");
            assert_eq!(fs::read_to_string(&path).expect("a file"), text);
            let mode = fs::metadata(&path).expect("a file").permissions().mode();
            assert_eq!(mode & 0o777, 0o600);
            assert_eq!(names(home.path()), ["image"]);
        }
    }

    #[test]
    fn a_dropped_temporary_file_is_deleted() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("image");
        drop(TempOutput::create(&path).expect("a file"));
        let hidden = NamedTempFile::new_in(home.path()).expect("a file");
        drop(TempOutput::Hidden(hidden));
        assert_eq!(names(home.path()), [""; 0]);
        let missing = home.path().join("none/image");
        assert!(TempOutput::create(&missing).is_err());
    }
}
