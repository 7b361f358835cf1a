//! Asks a Docker host each question once. A conversion has several passes, and running apps change their files meanwhile.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};

use super::{Files, Metadata};

type Answers<K, T> = Mutex<BTreeMap<K, Result<T, (io::ErrorKind, String)>>>;

pub(crate) struct Remembered {
    files: Arc<dyn Files>,
    contents: Answers<(PathBuf, u64), Vec<u8>>,
    metadata: Answers<PathBuf, Metadata>,
    lists: Answers<PathBuf, Vec<OsString>>,
    paths: Answers<PathBuf, PathBuf>,
}

impl Remembered {
    pub(crate) fn new(files: Arc<dyn Files>) -> Self {
        Self {
            files,
            contents: Mutex::default(),
            metadata: Mutex::default(),
            lists: Mutex::default(),
            paths: Mutex::default(),
        }
    }
}

/// Leaves out the contents, which may be secrets.
impl fmt::Debug for Remembered {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(formatter)
    }
}

impl Files for Remembered {
    fn read(&self, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
        once(&self.contents, (path.into(), limit), || {
            self.files.read(path, limit)
        })
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        once(&self.metadata, path.into(), || self.files.metadata(path))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        once(&self.lists, folder.into(), || self.files.list(folder))
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        once(&self.paths, path.into(), || self.files.canonicalize(path))
    }
}

fn once<K: Ord, T: Clone>(
    answers: &Answers<K, T>,
    key: K,
    ask: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    let mut answers = answers.lock().unwrap_or_else(PoisonError::into_inner);
    let answer = answers
        .entry(key)
        .or_insert_with(|| ask().map_err(|error| (error.kind(), error.to_string())));
    answer
        .clone()
        .map_err(|(kind, message)| io::Error::new(kind, message))
}
