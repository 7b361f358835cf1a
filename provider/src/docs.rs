//! Generates the registry's reference pages from the schemas and examples, and tests that the committed pages are up to
//! date. Compiled only for tests. For the written guides, only the front matter and the links are checked.

mod attributes;
mod files;
mod function;
mod guide;
mod page;
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use tfplugin::Provider;

use files::Files;

/// A category of reference pages, such as resources or functions.
#[derive(Clone, Copy, Debug)]
struct Kind {
    /// The folder name, in both the documentation and the examples.
    folder: &'static str,
    /// The file name of the required example.
    example: &'static str,
    /// The category's name in page titles.
    word: &'static str,
}

const RESOURCE: Kind = Kind {
    folder: "resources",
    example: "resource.tf",
    word: "Resource",
};
const DATA_SOURCE: Kind = Kind {
    folder: "data-sources",
    example: "data-source.tf",
    word: "Data Source",
};
const EPHEMERAL_RESOURCE: Kind = Kind {
    folder: "ephemeral-resources",
    example: "ephemeral-resource.tf",
    word: "Ephemeral Resource",
};
const FUNCTION: Kind = Kind {
    folder: "functions",
    example: "function.tf",
    word: "Function",
};

const KINDS: [Kind; 4] = [RESOURCE, DATA_SOURCE, EPHEMERAL_RESOURCE, FUNCTION];

const PROVIDER_EXAMPLE: &str = "examples/provider/provider.tf";

/// The file names of a resource's import examples, in page order.
const IMPORTS: [&str; 3] = [
    "import.sh",
    "import-by-string-id.tf",
    "import-by-identity.tf",
];

impl Kind {
    /// Returns the path of the page for `name`. Page names omit the `homelab_` prefix.
    fn page(self, name: &str) -> String {
        let short = name.strip_prefix("homelab_").unwrap_or(name);
        format!("docs/{}/{short}.md", self.folder)
    }

    /// Returns the path of an example file for `name`.
    fn example(self, name: &str, file: &str) -> String {
        format!("examples/{}/{name}/{file}", self.folder)
    }
}

/// Generates all pages, keyed by path.
fn pages(provider: &dyn Provider, files: &Files) -> BTreeMap<String, String> {
    let mut pages = BTreeMap::new();
    for (name, resource) in provider.resources() {
        let page = page::resource(name, resource.as_ref(), files);
        pages.insert(RESOURCE.page(name), page);
    }
    for (name, source) in provider.data_sources() {
        let page = page::render(DATA_SOURCE, name, &source.schema(), files);
        pages.insert(DATA_SOURCE.page(name), page);
    }
    let mut ephemerals = Vec::new();
    for (name, ephemeral) in provider.ephemeral_resources() {
        let page = page::render(EPHEMERAL_RESOURCE, name, &ephemeral.schema(), files);
        ephemerals.push((name, page.clone()));
        pages.insert(EPHEMERAL_RESOURCE.page(name), page);
    }
    for (name, function) in provider.functions() {
        let page = function::page(name, &function.signature(), files);
        pages.insert(FUNCTION.page(name), page);
    }
    let written = files.paths().filter(|path| guide::is_written(path));
    let guides: BTreeMap<String, String> = written
        .filter_map(|path| Some((path.to_owned(), files.text(path)?.to_owned())))
        .collect();
    if !ephemerals.is_empty() {
        pages.insert(guide::PATH.to_owned(), guide::of_ephemerals(&ephemerals));
    }
    let index = page::index(&provider.schema(), &guides, &pages, files);
    pages.insert("docs/index.md".to_owned(), index);
    pages
}

/// Returns a message for each missing or orphaned example.
fn wrong_examples(provider: &dyn Provider, files: &Files) -> Vec<String> {
    let mut required = BTreeSet::from([PROVIDER_EXAMPLE.to_owned()]);
    let mut allowed = BTreeSet::new();
    for (kind, name) in registered(provider) {
        required.insert(kind.example(name, kind.example));
    }
    for (name, resource) in provider.resources() {
        allowed.extend(IMPORTS.map(|file| RESOURCE.example(name, file)));
        if resource.identity().is_some() {
            required.insert(RESOURCE.example(name, IMPORTS[2]));
        }
    }
    let missing = required
        .iter()
        .filter(|path| files.text(path).is_none())
        .map(|path| format!("{path} is missing"));
    let folders = KINDS.map(|kind| format!("examples/{}/", kind.folder));
    let strays = files
        .paths()
        .filter(|path| folders.iter().any(|folder| path.starts_with(folder)))
        .filter(|path| !required.contains(*path) && !allowed.contains(*path))
        .map(|path| format!("{path} matches no resource, data source or function"));
    missing.chain(strays).collect()
}

/// Lists the provider's resources, data sources, ephemeral resources and functions.
fn registered(provider: &dyn Provider) -> Vec<(Kind, &'static str)> {
    let resources = provider
        .resources()
        .into_iter()
        .map(|(name, _)| (RESOURCE, name));
    let sources = provider
        .data_sources()
        .into_iter()
        .map(|(name, _)| (DATA_SOURCE, name));
    let ephemerals = provider.ephemeral_resources();
    let ephemerals = ephemerals
        .into_iter()
        .map(|(name, _)| (EPHEMERAL_RESOURCE, name));
    let functions = provider
        .functions()
        .into_iter()
        .map(|(name, _)| (FUNCTION, name));
    resources
        .chain(sources)
        .chain(ephemerals)
        .chain(functions)
        .collect()
}
