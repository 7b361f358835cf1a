//! Parses a file once, although many projects extend it and each pass loads them again.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::input::{self, Files};
use crate::report::Result;
use crate::yaml::{self, Node};

/// The cache starts again above this size.
const MAX_SIZE: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Cache {
    files: HashMap<PathBuf, Rc<[Node]>>,
    size: usize,
    env_files: HashMap<PathBuf, Rc<str>>,
}

impl Cache {
    /// Reads a file of `--env-file`. It may be a pipe, which has its text only once.
    pub(super) fn env_file(&mut self, files: &dyn Files, path: &Path) -> Result<Rc<str>> {
        if !self.env_files.contains_key(path) {
            self.env_files
                .insert(path.to_owned(), input::read_text(files, path)?.into());
        }
        Ok(Rc::clone(&self.env_files[path]))
    }

    pub(super) fn read(&mut self, files: &dyn Files, path: &Path) -> Result<Rc<[Node]>> {
        if let Some(documents) = self.files.get(path) {
            return Ok(Rc::clone(documents));
        }
        if self.size > MAX_SIZE {
            self.files.clear();
            self.size = 0;
        }
        let documents: Rc<[Node]> = yaml::read(files, path)?.into();
        self.size += documents.iter().map(Node::size).sum::<usize>();
        self.files.insert(path.to_owned(), Rc::clone(&documents));
        Ok(documents)
    }
}
