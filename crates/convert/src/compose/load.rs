//! Reads the files of a project, and makes one document of them.

mod containers;
mod extends;
mod include;
mod origin;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::cache::Cache;
use super::context::Context;
use super::merge::merge;
use super::naming;
use super::paths::{identity, normalize};
use crate::input::{self, Files, LocalFiles};
use crate::report::{Diagnostic, Location, Result};
use crate::yaml::Node;
use origin::Origin;

/// The names that Compose looks for, in its order.
const NAMES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];

const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// Each merge copies the mappings that it changes, so the time grows with the number of documents.
const MAX_DOCUMENTS: usize = 32;

/// The limit for a chain of `include`, and for one of `extends`.
const MAX_DEPTH: usize = 16;

/// The limits for what `include` and `extends` add to a project. Each use of a file counts.
const MAX_SIZE: usize = 4 << 20;
const MAX_READS: usize = 2000;

/// Returns the Compose file of a folder, if it has one.
pub(super) fn find_file(folder: &Path) -> Option<PathBuf> {
    first_file(&LocalFiles, folder, NAMES)
}

pub(super) fn has_default_name(file: &Path) -> bool {
    NAMES.iter().any(|name| file.ends_with(name))
}

fn first_file(files: &dyn Files, folder: &Path, names: [&str; 4]) -> Option<PathBuf> {
    names
        .into_iter()
        .map(|name| folder.join(name))
        .find(|path| input::is_file(files, path))
}

/// The other files that a project reads, each by its [`identity`].
#[derive(Default)]
pub(super) struct References {
    /// Also the override files.
    pub(super) included: BTreeSet<PathBuf>,
    pub(super) extended: BTreeSet<PathBuf>,
}

/// Reads a project, and names it. Returns no document if the report has got an error.
pub(super) fn document(context: &mut Context<'_>, cache: &mut Cache) -> (Option<Node>, References) {
    let mut loader = Loader {
        open: vec![identity(context.options.files(), &context.options.file)],
        context,
        cache,
        references: References::default(),
        depth: 0,
        size: 0,
        reads: 0,
    };
    let (document, references) = (loader.main(), loader.references);
    let document = context.report.ok(document);
    (
        document.filter(|_| !context.report.has_errors()),
        references,
    )
}

struct Loader<'l, 'a> {
    context: &'l mut Context<'a>,
    cache: &'l mut Cache,
    references: References,
    /// The files whose `include` the loader is following.
    open: Vec<PathBuf>,
    depth: usize,
    size: usize,
    reads: usize,
}

impl Loader<'_, '_> {
    fn main(&mut self) -> Result<Node> {
        let options = self.context.options;
        let main = Location::of_file(&options.file);
        let files = options.files();
        // Docker knows the files of a project that runs.
        let may_have_more = options.overrides.is_empty() && options.running().is_none();
        let automatic = (may_have_more && has_default_name(&options.file))
            .then(|| first_file(files, options.folder(), OVERRIDE_NAMES))
            .flatten();
        if let Some(path) = &automatic {
            self.context.report.guess(
                &Location::of_file(path),
                "The converter applied this override file, as `docker compose up` does.",
            );
        }
        if self.context.setting("COMPOSE_FILE").is_some() && may_have_more {
            self.context.report.warn(
                &main,
                "The converter doesn't read COMPOSE_FILE. Name its files on the command line.",
            );
        }
        let mut documents = self.cache.read(files, &options.file)?.to_vec();
        for path in options.overrides.iter().chain(&automatic) {
            self.references.included.insert(identity(files, path));
            documents.extend_from_slice(&self.cache.read(files, path)?);
        }
        // The paths of `include` and `extends` may use the name.
        let declared = documents.iter().rev().find_map(|one| one.get("name"));
        self.context.project = naming::name_project(declared, self.context)?;
        let document = self
            .resolve(&documents, &Origin::default())?
            .ok_or_else(|| Diagnostic::error(&main, "The file is empty."))?;
        containers::pin_images(&document, options)
    }

    /// Follows `include` and `extends` in each document, and then merges the documents.
    fn resolve(&mut self, documents: &[Node], origin: &Origin) -> Result<Option<Node>> {
        if let Some(extra) = documents.get(MAX_DOCUMENTS) {
            return Err(extra.error(format!(
                "The project has more than the limit of {MAX_DOCUMENTS} YAML documents."
            )));
        }
        let mut merged = None;
        for document in documents {
            document.entries()?;
            let document = self.include(document, origin)?;
            let document = self.extend(&document, origin)?;
            merged = Some(match merged {
                Some(base) => merge("", &base, &document),
                None => document,
            });
        }
        Ok(merged)
    }

    /// Reads a path of `include` or `extends`, and returns it as seen from the folder of the main file.
    fn path(&mut self, node: &Node, origin: &Origin) -> Result<PathBuf> {
        let path = self.context.value(node)?;
        if path.contains("://") || path.starts_with("git@") {
            return Err(node.error(
                "The converter downloads nothing. Save the file, and write its path here.",
            ));
        }
        Ok(origin.join(&path))
    }

    fn on_disk(&self, path: &Path) -> PathBuf {
        normalize(&self.context.options.folder().join(path))
    }

    /// Reads the file that `setting` names.
    fn read_for(&mut self, path: &Path, setting: &Node) -> Result<Rc<[Node]>> {
        self.reads += 1;
        self.charge(0, setting)?;
        let files = self.context.options.files();
        if !input::is_file(files, path) {
            return Err(setting.error(format!("{} is no file. Check the path.", path.display())));
        }
        self.cache.read(files, path)
    }

    fn charge(&mut self, size: usize, setting: &Node) -> Result<()> {
        self.size += size;
        if self.is_exhausted() {
            return Err(setting.error(format!(
                "`include` and `extends` add more than the limit of {MAX_READS} files or 4 MiB to the project. Split it."
            )));
        }
        Ok(())
    }

    fn is_exhausted(&self) -> bool {
        self.size > MAX_SIZE || self.reads > MAX_READS
    }

    /// Reports an error and goes on, unless the project is above a limit.
    fn recover<T>(&mut self, result: Result<T>) -> Result<Option<T>> {
        if self.is_exhausted() || self.context.is_exhausted() {
            return result.map(Some);
        }
        Ok(self.context.report.ok(result))
    }
}
