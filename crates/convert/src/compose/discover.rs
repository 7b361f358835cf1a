//! Finds the projects that the paths of a command line stand for. They are on this computer.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::load::{find_file, has_default_name};
use super::paths::identity;
use crate::input::{self, LocalFiles};
use crate::report::{Diagnostic, Location, Report, Result};
use crate::yaml::{self, Node};

const MAX_PROJECTS: usize = 1000;
const MAX_ENTRIES: usize = 100_000;
const MAX_DEPTH: usize = 8;

/// What the paths stand for.
#[derive(Debug)]
pub enum Input {
    /// One project, by its main file and its override files.
    Project(PathBuf, Vec<PathBuf>),
    Projects(SearchResult),
    /// A fleet repository.
    Fleet(PathBuf),
}

/// The files that may be projects.
#[derive(Debug, Clone, Default)]
pub struct SearchResult {
    pub(super) candidates: Vec<Candidate>,
    /// The files that look like variants of a project in their folder.
    pub(super) variants: Vec<PathBuf>,
    pub(super) report: Report,
    folders: HashSet<PathBuf>,
    entries: usize,
}

#[derive(Debug, Clone)]
pub(super) struct Candidate {
    pub(super) file: PathBuf,
    pub(super) overrides: Vec<PathBuf>,
}

/// Reads the paths. With `is_one_project`, each further file changes the first one, whatever it looks like.
pub fn discover(paths: &[PathBuf], is_one_project: bool) -> Result<Input, Report> {
    let mut found = SearchResult::default();
    let (mut has_searched, mut takes_override) = (false, false);
    for path in paths {
        let file = if path.is_dir() {
            find_file(path)
        } else {
            Some(path.clone())
        };
        let Some(file) = file else {
            if paths.len() == 1 && is_fleet(path) {
                return Ok(Input::Fleet(path.clone()));
            }
            found.search(path, 0)?;
            (has_searched, takes_override) = (true, false);
            continue;
        };
        match found
            .candidates
            .last_mut()
            .filter(|_| takes_override && !path.is_dir())
        {
            Some(last)
                if is_one_project
                    || !is_in_other_folder(&file, &last.file)
                    || !is_other_project(&file, &last.file) =>
            {
                last.overrides.push(file)
            }
            _ => found.add(file)?,
        }
        takes_override = true;
    }
    match &found.candidates[..] {
        [] => {
            let folder = Location::of_file(paths.first().map_or(Path::new("."), |first| first));
            found.report.error(&folder, "The folder and its subfolders have no Compose file, and it is no fleet repository. Name a Compose file, or another folder.");
            Err(found.report)
        }
        [only] if !has_searched || is_one_project => {
            Ok(Input::Project(only.file.clone(), only.overrides.clone()))
        }
        [_, second, ..] if is_one_project => {
            let message =
                "`--name` names one project, and this is a second one. Convert them one by one.";
            Err(Diagnostic::error(&Location::of_file(&second.file), message).into())
        }
        _ => Ok(Input::Projects(found)),
    }
}

impl SearchResult {
    fn add(&mut self, file: PathBuf) -> Result<()> {
        if self.candidates.len() == MAX_PROJECTS {
            return Err(excess(&file, &format!("{MAX_PROJECTS} Compose files")));
        }
        self.candidates.push(Candidate {
            file,
            overrides: Vec::new(),
        });
        Ok(())
    }

    fn search(&mut self, folder: &Path, depth: usize) -> Result<()> {
        if !self.folders.insert(identity(&LocalFiles, folder)) {
            return Ok(());
        }
        let location = Location::of_file(folder);
        let paths = list(folder, MAX_ENTRIES + 1).unwrap_or_else(|error| {
            self.report
                .warn(&location, format!("The folder can't be read: {error}."));
            Vec::new()
        });
        self.entries += paths.len();
        if self.entries > MAX_ENTRIES {
            return Err(excess(folder, &format!("{MAX_ENTRIES} files and folders")));
        }
        let main = find_file(folder);
        if let Some(main) = &main {
            self.add(main.clone())?;
        }
        for path in paths.into_iter().filter(|path| Some(path) != main.as_ref()) {
            if is_compose_file(&path) {
                if is_override(&path)
                    || main
                        .as_ref()
                        .is_some_and(|main| !is_other_project(&path, main))
                {
                    self.variants.push(path);
                } else {
                    self.add(path)?;
                }
            // The subfolders of a project hold its data and its parts.
            } else if main.is_none() && path.is_dir() {
                if depth == MAX_DEPTH {
                    self.report.warn(&location, format!("The search ends here, {MAX_DEPTH} folders deep. Name this folder if it has projects."));
                } else {
                    self.search(&path, depth + 1)?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the Compose files one and two folders below a project. It looks at few entries, because most of them are data.
pub(super) fn nested(file: &Path) -> Vec<PathBuf> {
    let folders = |folder: &Path| {
        list(folder, 500)
            .unwrap_or_default()
            .into_iter()
            .filter(|path| path.is_dir())
    };
    let folder = Path::new(".").join(file).with_file_name("");
    let children = Vec::from_iter(folders(&folder).filter(|_| has_default_name(file)));
    let below = children.iter().flat_map(|child| folders(child));
    children
        .iter()
        .cloned()
        .chain(below)
        .take(MAX_PROJECTS)
        .filter_map(|folder| find_file(&folder))
        .collect()
}

fn excess(path: &Path, limit: &str) -> Diagnostic {
    Diagnostic::error(
        &Location::of_file(path),
        format!("The search has found more than the limit of {limit}. Name smaller folders."),
    )
}

/// Lists a folder in order, without hidden entries.
fn list(folder: &Path, limit: usize) -> std::io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.flatten().filter(|entry| {
        let name = entry.file_name();
        !name.as_encoded_bytes().starts_with(b".") && name != "node_modules"
    });
    let mut paths = Vec::from_iter(entries.take(limit).map(|entry| entry.path()));
    paths.sort();
    Ok(paths)
}

fn is_yaml(path: &Path) -> bool {
    path.extension()
        .is_some_and(|ending| ending == "yaml" || ending == "yml")
        && path.is_file()
}

fn is_override(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.to_string_lossy().contains("override"))
}

/// Whether a document of the file passes `test`. A broken file counts if a line begins with `key`, so that its error shows.
fn has_document(path: &Path, key: &str, test: impl Fn(&Node) -> bool) -> bool {
    is_yaml(path)
        && match yaml::read(&LocalFiles, path) {
            Ok(documents) => documents.iter().any(test),
            Err(_) => input::read_text(&LocalFiles, path)
                .is_ok_and(|text| text.lines().any(|line| line.starts_with(key))),
        }
}

fn is_fleet(folder: &Path) -> bool {
    let has_kind = |document: &Node| {
        matches!(
            text_of(document, "kind"),
            Some("Network" | "Instance" | "App")
        )
    };
    list(folder, MAX_ENTRIES).is_ok_and(|paths| {
        paths
            .iter()
            .any(|path| has_document(path, "kind:", has_kind))
    })
}

/// Other programs also have `services` and `include` in their config files.
fn is_compose_file(path: &Path) -> bool {
    let names_file = |entry: &Node| {
        entry.get("path").is_some()
            || entry
                .text()
                .is_ok_and(|text| text.ends_with(".yml") || text.ends_with(".yaml"))
    };
    has_document(path, "services:", |document| {
        let included = document.get("include").and_then(|list| list.items().ok());
        services(document).any(has_image)
            || included.is_some_and(|list| list.iter().any(names_file))
    })
}

/// Whether `file` is a project of its own, and no override file of `main`.
pub(super) fn is_other_project(file: &Path, main: &Path) -> bool {
    // A pipe can be read only once.
    let read = |path: &Path| {
        path.is_file()
            .then(|| yaml::read(&LocalFiles, path).ok()?.into_iter().next())
            .flatten()
    };
    let is_elsewhere = is_in_other_folder(file, main);
    let Some(document) = read(file).filter(|_| !is_override(file)) else {
        return is_elsewhere;
    };
    let is_whole = services(&document).all(has_image)
        && (services(&document).next().is_some() || document.get("include").is_some());
    let has_other_name = || Some(text_of(&document, "name")? != text_of(&read(main)?, "name")?);
    is_whole && has_other_name().unwrap_or(is_elsewhere)
}

/// Whether `file` is the `compose.yaml` of another folder than that of `main`.
fn is_in_other_folder(file: &Path, main: &Path) -> bool {
    has_default_name(file)
        && identity(&LocalFiles, file).parent() != identity(&LocalFiles, main).parent()
}

fn text_of<'n>(document: &'n Node, key: &str) -> Option<&'n str> {
    document.get(key)?.text().ok()
}

pub(super) fn services(document: &Node) -> impl Iterator<Item = &Node> {
    let entries = document
        .get("services")
        .and_then(|services| services.entries().ok());
    entries
        .unwrap_or_default()
        .iter()
        .map(|(_, service)| service)
}

pub(super) fn has_image(service: &Node) -> bool {
    ["image", "build", "extends"]
        .iter()
        .any(|key| service.get(key).is_some())
}
