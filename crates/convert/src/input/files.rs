//! The machine that has the input: this computer, or a Docker host.

use std::ffi::OsString;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The machine that has the Compose files and the folders that they name. The output folder is always on this computer.
pub trait Files: Debug + Send + Sync {
    /// Returns at most `limit` bytes.
    fn read(&self, path: &Path, limit: u64) -> io::Result<Vec<u8>>;
    /// Follows links.
    fn metadata(&self, path: &Path) -> io::Result<Metadata>;
    /// Returns the names in a folder, in any order.
    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>>;
    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf>;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Metadata {
    pub is_file: bool,
    pub is_folder: bool,
    pub size: u64,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
}

pub(crate) fn is_file(files: &dyn Files, path: &Path) -> bool {
    files.metadata(path).is_ok_and(|metadata| metadata.is_file)
}

/// This computer. The path `-` is stdin.
#[derive(Debug, Clone, Copy)]
pub struct LocalFiles;

impl Files for LocalFiles {
    fn read(&self, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
        match File::open(path) {
            Err(_) if path == Path::new("-") => read_stdin(limit),
            file => read_limited(file?, limit),
        }
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        let metadata = fs::metadata(path)?;
        let (mode, uid, gid) = access(path, &metadata);
        Ok(Metadata {
            is_file: metadata.is_file(),
            is_folder: metadata.is_dir(),
            size: metadata.len(),
            mode,
            uid,
            gid,
        })
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        fs::read_dir(folder)?
            .map(|entry| Ok(entry?.file_name()))
            .collect()
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        path.canonicalize()
    }
}

fn read_limited(reader: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A conversion reads its main file several times, so the first call keeps the input.
fn read_stdin(limit: u64) -> io::Result<Vec<u8>> {
    static INPUT: OnceLock<Result<Vec<u8>, io::ErrorKind>> = OnceLock::new();
    let input =
        INPUT.get_or_init(|| read_limited(io::stdin(), limit).map_err(|error| error.kind()));
    Ok(input.clone()?)
}

/// Returns the mode, the user and the group.
#[cfg(unix)]
fn access(_path: &Path, metadata: &fs::Metadata) -> (u32, u32, u32) {
    use std::os::unix::fs::MetadataExt as _;
    (metadata.mode(), metadata.uid(), metadata.gid())
}

#[cfg(not(unix))]
fn access(path: &Path, _metadata: &fs::Metadata) -> (u32, u32, u32) {
    let is_script = path.extension().is_some_and(|extension| extension == "sh");
    (if is_script { 0o755 } else { 0o644 }, 0, 0)
}
