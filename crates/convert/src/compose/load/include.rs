//! Follows `include`. An included file has its own folder and its own `.env`, and the including file wins over it.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::origin::Origin;
use super::{Loader, MAX_DEPTH};
use crate::compose::merge::merge;
use crate::compose::paths::identity;
use crate::report::Result;
use crate::yaml::{Entry, Fields, Node};

/// What a file takes from those that it includes.
const SECTIONS: [&str; 6] = [
    "services", "volumes", "networks", "secrets", "configs", "models",
];

/// One entry of `include`, with paths that start at the folder of the main file.
struct Include {
    files: Vec<PathBuf>,
    folder: PathBuf,
    env_files: Vec<PathBuf>,
}

impl Loader<'_, '_> {
    /// Returns `document` with all that it includes.
    pub(super) fn include(&mut self, document: &Node, origin: &Origin) -> Result<Node> {
        let Some(list) = document.get("include") else {
            return Ok(document.without("include"));
        };
        let mut parts = vec![document.clone()];
        for entry in list.items()? {
            let part = self.follow(entry, origin);
            parts.extend(self.recover(part)?);
        }
        let mut entries = BTreeMap::from_iter(document.entries()?.iter().cloned());
        entries.remove("include");
        for section in SECTIONS {
            let nodes = Vec::from_iter(parts.iter().filter_map(|part| part.get(section)));
            if let Some(first) = nodes.first() {
                entries.insert(section.into(), first.with_entries(self.unite(&nodes)?));
            }
        }
        Ok(document.with_entries(entries))
    }

    /// Joins mappings. If several have a key, the settings of the first win.
    fn unite(&mut self, mappings: &[&Node]) -> Result<Vec<Entry>> {
        let (mut entries, mut places) = (Vec::<Entry>::new(), HashMap::new());
        for mapping in mappings {
            for (key, node) in mapping.entries()? {
                let place = *places.entry(key).or_insert(entries.len());
                match entries.get_mut(place) {
                    Some((_, first)) => {
                        self.charge(first.size(), node)?;
                        *first = merge("", node, first);
                    }
                    None => entries.push((Rc::clone(key), node.clone())),
                }
            }
        }
        Ok(entries)
    }

    fn follow(&mut self, entry: &Node, origin: &Origin) -> Result<Node> {
        let include = self.read_entry(entry, origin)?;
        let files = Vec::from_iter(include.files.iter().map(|file| self.on_disk(file)));
        let identities = Vec::from_iter(
            files
                .iter()
                .map(|file| identity(self.context.options.files(), file)),
        );
        self.references.included.extend(identities.iter().cloned());
        if identities.iter().any(|file| self.open.contains(file)) {
            return Err(entry.error("The files include each other in a circle. Remove this entry."));
        }
        if self.depth == MAX_DEPTH {
            return Err(entry.error(format!(
                "`include` is nested deeper than the limit of {MAX_DEPTH} levels."
            )));
        }
        let mut documents = Vec::new();
        for file in &files {
            documents.extend_from_slice(&self.read_for(file, entry)?);
            self.charge(documents.iter().map(Node::size).sum(), entry)?;
        }
        let env_files = Vec::from_iter(include.env_files.iter().map(|file| self.on_disk(file)));
        let folder = self.on_disk(&include.folder);
        let origin = Origin {
            scope: self.context.add_scope(origin.scope, &env_files, &folder)?,
            folder: include.folder,
        };
        for document in &mut documents {
            *document = origin.adopt(document, &[], self.context);
        }
        let open = self.open.len();
        self.open.extend(identities);
        self.depth += 1;
        let merged = self.resolve(&documents, &origin);
        self.depth -= 1;
        self.open.truncate(open);
        let merged = merged?.unwrap_or_else(|| entry.with_entries([]));
        let mut fields = Fields::of(&merged)?;
        for key in SECTIONS.into_iter().chain(["name", "version"]) {
            fields.take(key);
        }
        fields.finish(&mut self.context.report);
        Ok(merged)
    }

    fn read_entry(&mut self, entry: &Node, origin: &Origin) -> Result<Include> {
        let mut nodes = [Some(entry), None, None];
        if let Ok(mut fields) = Fields::of(entry) {
            nodes = ["path", "project_directory", "env_file"].map(|key| fields.take(key));
            fields.finish(&mut self.context.report);
        }
        let [files, folders, env_files] = nodes.map(|node| {
            node.into_iter()
                .flat_map(|node| node.items().unwrap_or(std::slice::from_ref(node)))
                .map(|item| self.path(item, origin))
                .collect::<Result<Vec<_>>>()
        });
        let files = files?;
        let first = files
            .first()
            .ok_or_else(|| entry.error("The entry has no `path`."))?;
        let beside = first.parent().unwrap_or(Path::new("")).to_owned();
        Ok(Include {
            files,
            folder: folders?.pop().unwrap_or(beside),
            env_files: env_files?,
        })
    }
}
