//! Writes a packed seed atomically to a file that only its owner can read. If recipients are given, no plaintext
//! reaches the disk, not even in the temporary file.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Write};
#[cfg(unix)]
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use crate::{CipherError, Files, Format, PackError, Recipient, encrypt, pack};

/// The file operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    CreateFolder,
    /// Reading the metadata of the target path.
    Stat,
    /// Creating the temporary file.
    Create,
    Write,
    /// Calling fsync on the file or its directory.
    Sync,
    /// Renaming the temporary file to the target path.
    Rename,
}

/// An error while writing a seed file. A failure never leaves a partial file at the path.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OutputError {
    #[error("The seed for {path} could not be packed")]
    Pack {
        path: PathBuf,
        #[source]
        source: PackError,
    },
    #[error("The seed for {path} could not be encrypted")]
    Encrypt {
        path: PathBuf,
        #[source]
        source: CipherError,
    },
    /// The path is a directory, a device or another special file.
    #[error("{path} is not a file, so no seed is written there")]
    NotAFile { path: PathBuf },
    /// A file operation failed.
    #[error("{step} {path} failed")]
    Disk {
        step: Step,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::CreateFolder => "Creating the folder for",
            Self::Stat => "Reading the metadata of",
            Self::Create => "Creating a temporary file for",
            Self::Write => "Writing",
            Self::Sync => "Syncing",
            Self::Rename => "Renaming the temporary file to",
        })
    }
}

/// Writes the files in this format, encrypted if there are recipients, to a file with mode 0600.
///
/// # Guarantees
///
/// - The path holds either the complete new file or its previous content. A killed process leaves at most a temporary
///   file `.*.new` in the same directory, with the same mode and encryption.
/// - Missing parent directories are created with mode 0700.
/// - The file is synced to disk before this function returns.
pub fn write_output(
    path: &Path,
    format: Format,
    files: &Files,
    recipients: &[Recipient],
) -> Result<(), OutputError> {
    let failed = |step| {
        move |source| OutputError::Disk {
            step,
            path: path.to_owned(),
            source,
        }
    };
    match fs::metadata(path) {
        Ok(there) if !there.is_file() => {
            let path = path.to_owned();
            return Err(OutputError::NotAFile { path });
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(failed(Step::Stat)(error));
        }
        Ok(_) | Err(_) => {}
    }
    let folder = folder_of(path);
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    builder.mode(0o700);
    builder.create(folder).map_err(failed(Step::CreateFolder))?;

    // The temporary file has mode 0600 and is deleted on drop if a later step fails.
    let mut beside = NamedTempFile::with_suffix_in(".new", folder).map_err(failed(Step::Create))?;
    write_contents(path, beside.as_file_mut(), format, files, recipients)?;
    beside.as_file().sync_all().map_err(failed(Step::Sync))?;
    let renamed = beside.persist(path);
    renamed.map_err(|error| failed(Step::Rename)(error.error))?;
    // The rename is durable only after the directory is synced too.
    sync_folder(folder).map_err(failed(Step::Sync))
}

/// Calls fsync on a directory. Succeeds if the file system doesn't support that, as on some network file systems.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    // Windows can't open a folder as a file.
    if cfg!(windows) {
        return Ok(());
    }
    match File::open(folder)?.sync_all() {
        // EINVAL or ENOTSUP: the file system doesn't support fsync on a directory.
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        synced => synced,
    }
}

fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if folder != Path::new("") => folder,
        Some(_) | None => Path::new("."),
    }
}

fn write_contents(
    path: &Path,
    file: &mut File,
    format: Format,
    files: &Files,
    recipients: &[Recipient],
) -> Result<(), OutputError> {
    let disk = |source| OutputError::Disk {
        step: Step::Write,
        path: path.to_owned(),
        source,
    };
    let packing = |error| match error {
        PackError::Write(source) => disk(source),
        source => OutputError::Pack {
            path: path.to_owned(),
            source,
        },
    };
    let mut sink = BufWriter::with_capacity(1 << 20, file);
    if recipients.is_empty() {
        pack(files, format, &mut sink).map_err(packing)?;
        return sink.flush().map_err(disk);
    }
    let mut encrypting = encrypt(recipients, sink).map_err(|error| match error {
        CipherError::Write(source) => disk(source),
        source => OutputError::Encrypt {
            path: path.to_owned(),
            source,
        },
    })?;
    pack(files, format, &mut encrypting).map_err(packing)?;
    let mut sink = encrypting.finish().map_err(disk)?;
    sink.flush().map_err(disk)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::cipher::tests::pair;
    use crate::pack::tests::{packed, usual};
    use crate::{Identities, decrypt, unpack};

    fn mode(path: &Path) -> u32 {
        let metadata = fs::metadata(path).expect("the path exists");
        metadata.permissions().mode() & 0o777
    }

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).expect("a folder");
        let name = |entry: io::Result<fs::DirEntry>| entry.expect("an entry").file_name();
        let name = |entry| name(entry).to_string_lossy().into_owned();
        entries.map(name).collect()
    }

    #[test]
    fn writes_an_owner_only_file_and_leaves_no_temporary_file() {
        let home = tempfile::tempdir().expect("a folder");
        let folder = home.path().join("seeds/attic");
        for format in Format::ALL {
            let path = folder.join("seed");
            write_output(&path, format, &usual(), &[]).expect("written");
            assert_eq!(fs::read(&path).expect("a file"), packed(&usual(), format));
            assert_eq!(mode(&path), 0o600);
            assert_eq!(names(&folder), ["seed"]);
        }
        assert_eq!(
            (mode(&folder), mode(&home.path().join("seeds"))),
            (0o700, 0o700)
        );
    }

    #[test]
    fn an_encrypted_seed_is_only_ciphertext() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("seed.tar.age");
        let (recipient, identity) = pair();
        write_output(&path, Format::Tar, &usual(), &[recipient]).expect("written");
        let bytes = fs::read(&path).expect("a file");
        assert!(bytes.starts_with(b"age-encryption.org/v1"));
        for marker in ["ustar", "install.json", "hostname"] {
            let mut windows = bytes.windows(marker.len());
            assert!(
                !windows.any(|window| window == marker.as_bytes()),
                "{marker}"
            );
        }
        let identities = Identities::parse(&identity).ok();
        let opened = decrypt(bytes.as_slice(), identities.as_ref()).expect("the identity matches");
        assert_eq!(unpack(opened).ok(), Some(usual()));
        assert_eq!((mode(&path), names(home.path()).len()), (0o600, 1));
    }

    #[test]
    fn a_failure_keeps_the_existing_file() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("seed.tar");
        write_output(&path, Format::Tar, &usual(), &[]).expect("written");
        let refused = write_output(&path, Format::Tar, &Files::new(), &[]);
        let told = refused.expect_err("no files").to_string();
        assert!(told.contains("seed.tar could not be packed"), "{told}");
        let bytes = fs::read(&path).expect("a file");
        assert_eq!(bytes, packed(&usual(), Format::Tar));
        assert_eq!(names(home.path()), ["seed.tar"]);
    }

    /// The kernel returns EINVAL for fsync on `/proc`, as some network file systems do for every directory.
    #[test]
    fn unsupported_directory_fsync_is_not_an_error() {
        let refused = File::open("/proc").and_then(|folder| folder.sync_all());
        let refused = refused.expect_err("procfs has no fsync");
        assert_eq!(refused.kind(), io::ErrorKind::InvalidInput);
        sync_folder(Path::new("/proc")).expect("no failure");
        sync_folder(Path::new("/proc/homelab")).expect_err("no folder");
    }

    #[test]
    fn errors_name_the_step_and_the_path() {
        let home = tempfile::tempdir().expect("a folder");
        let file = home.path().join("file");
        fs::write(&file, "").expect("a file");
        let in_a_file = file.join("folder/seed");
        for (path, part) in [
            (home.path(), "is not a file"),
            (
                Path::new("/proc/self/mem/seed"),
                "Reading the metadata of /proc/self/mem/seed failed",
            ),
            (in_a_file.as_path(), "/file/folder/seed failed"),
            (
                Path::new("/proc/homelab/seed"),
                "Creating the folder for /proc/homelab/seed failed",
            ),
        ] {
            let error = write_output(path, Format::Tar, &usual(), &[]).expect_err(part);
            assert!(error.to_string().contains(part), "{error}");
        }
    }
}
