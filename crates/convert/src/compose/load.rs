//! Finds and reads the files of a project.

use std::path::{Path, PathBuf};

use super::Result;
use super::context::Context;
use super::merge::merge;
use crate::report::{Diagnostic, Location};
use crate::yaml::{self, Node};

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

/// Returns the Compose file of a folder, if it has one.
pub fn find_file(folder: &Path) -> Option<PathBuf> {
    first_file(folder, NAMES)
}

fn first_file(folder: &Path, names: [&str; 4]) -> Option<PathBuf> {
    names
        .into_iter()
        .map(|name| folder.join(name))
        .find(|path| path.is_file())
}

/// Reads the main file and its overrides, and merges them.
pub(super) fn document(context: &mut Context<'_>) -> Result<Node> {
    let options = context.options;
    let main = Location::of_file(&options.file);
    let has_default_name = NAMES.iter().any(|name| options.file.ends_with(name));
    let automatic = first_file(context.folder, OVERRIDE_NAMES)
        .filter(|_| has_default_name && options.overrides.is_empty());
    if let Some(path) = &automatic {
        context.report.guess(
            &Location::of_file(path),
            "The converter applied this override file, as `docker compose up` does.",
        );
    }
    if context.setting("COMPOSE_FILE").is_some() && options.overrides.is_empty() {
        context.report.warn(
            &main,
            "The converter doesn't read COMPOSE_FILE. Name its files on the command line.",
        );
    }
    let mut documents = Vec::new();
    for path in [&options.file]
        .into_iter()
        .chain(&options.overrides)
        .chain(&automatic)
    {
        documents.extend(yaml::read(path)?);
    }
    if let Some(extra) = documents.get(MAX_DOCUMENTS) {
        return Err(extra.error(format!(
            "The project has more than the limit of {MAX_DOCUMENTS} YAML documents."
        )));
    }
    for document in &documents {
        document.entries()?;
    }
    let merged = documents
        .into_iter()
        .reduce(|base, change| merge("", &base, &change));
    merged.ok_or_else(|| Diagnostic::error(&main, "The file is empty."))
}

/// Each merge copies the mappings that it changes, so the time grows with the number of documents.
const MAX_DOCUMENTS: usize = 32;
