//! Finds the documents of a fleet repository. Like homelab-ops, it reads the YAML files at the top level in the order of
//! their names. Unlike homelab-ops, it skips the files of other tools.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::input::LocalFiles;
use crate::report::{Location, Report};
use crate::yaml::{self, Node};

const KINDS: &str = "`Network`, `Instance`, `App` or `Designation`";

/// A document with one of these keys belongs to the fleet, even if it lacks `kind`.
const FLEET_KEYS: [&str; 5] = ["cidr", "mac", "static_ip", "replicas", "primary"];

/// The documents by kind, in the order in which homelab-ops reads them.
#[derive(Default)]
pub(super) struct Documents {
    pub(super) networks: Vec<Node>,
    pub(super) machines: Vec<Node>,
    pub(super) apps: Vec<Node>,
    pub(super) designations: Vec<Node>,
}

impl Documents {
    /// Returns the list that `document` belongs to, or `None` if its kind is unknown.
    fn list_for(&mut self, document: &Node) -> Option<&mut Vec<Node>> {
        let Some(kind) = document.get("kind") else {
            return document.get("primary").map(|_| &mut self.designations);
        };
        match kind.text().ok()? {
            "Network" => Some(&mut self.networks),
            "Instance" => Some(&mut self.machines),
            "App" => Some(&mut self.apps),
            "Designation" => Some(&mut self.designations),
            _ => None,
        }
    }
}

pub(super) fn read(folder: &Path, report: &mut Report) -> Documents {
    let mut documents = Documents::default();
    let location = Location::of_file(folder);
    let paths = list(folder).unwrap_or_else(|error| {
        report.error(&location, format!("The folder can't be read: {error}."));
        Vec::new()
    });
    for path in paths {
        if path.is_dir() {
            report_subfolder(&path, report);
        } else if is_yaml(&path) {
            read_file(&path, &mut documents, report);
        }
    }
    let is_empty =
        documents.networks.is_empty() && documents.machines.is_empty() && documents.apps.is_empty();
    if is_empty && !report.has_errors() {
        report.error(
            &location,
            "The folder has no YAML file with `kind: Network`, `kind: Instance` or `kind: App`. Name the folder that \
             holds these files, or a Compose file.",
        );
    }
    documents
}

fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn is_yaml(path: &Path) -> bool {
    path.extension()
        .is_some_and(|ending| ending == "yaml" || ending == "yml")
}

fn is_hidden(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

fn report_subfolder(path: &Path, report: &mut Report) {
    if !is_hidden(path) && list(path).is_ok_and(|paths| paths.iter().any(|one| is_yaml(one))) {
        report.warn(
            &Location::of_file(path),
            "The YAML files in this folder are not converted, because homelab-ops reads only the top level. Move \
             them up if they belong to the fleet.",
        );
    }
}

fn read_file(path: &Path, documents: &mut Documents, report: &mut Report) {
    let nodes = match yaml::read(&LocalFiles, path) {
        Err(_) if is_hidden(path) => Vec::new(),
        result => match report.ok(result) {
            Some(nodes) => nodes,
            None => return,
        },
    };
    // Hidden files of other tools may have a `kind` of their own, as `.drone.yml` does.
    let belongs_to_fleet = nodes.iter().any(|node| {
        let looks_like_it =
            node.get("kind").is_some() || FLEET_KEYS.iter().any(|key| node.get(key).is_some());
        documents.list_for(node).is_some() || (looks_like_it && !is_hidden(path))
    });
    if !belongs_to_fleet {
        return report.ignore(
            &Location::of_file(path),
            "The file has no document of a fleet.",
        );
    }
    for node in nodes {
        match (documents.list_for(&node), node.get("kind")) {
            (Some(list), _) => list.push(node),
            (None, Some(kind)) => report.error(
                &kind.location,
                format!(
                    "The kind is unknown. Write {KINDS}, or move the document into a subfolder."
                ),
            ),
            (None, None) => report.error(
                &node.location,
                format!("The document has no `kind`. Add one of {KINDS}."),
            ),
        }
    }
}
