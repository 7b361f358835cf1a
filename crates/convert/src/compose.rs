//! Converts a Compose project: each service becomes an exclusive app or a job, and several services share a stack.
//!
//! Each module takes its own keys from a service, and writes its attributes. A key that no module took is an error.

mod app;
mod batch;
mod command;
mod context;
mod dependencies;
mod devices;
mod discover;
mod dotenv;
mod environment;
mod files;
mod grouping;
mod health;
mod interpolate;
mod isolation;
mod jobs;
mod limits;
mod load;
mod merge;
mod naming;
mod neighbours;
mod network;
mod output_folder;
mod ports;
mod privileges;
mod process;
mod project;
mod protection;
mod routes;
mod run;
mod secrets;
mod select;
mod settings;
mod stack;
mod storage;
#[cfg(test)]
mod tests;
mod text;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

pub use batch::{Batch, convert_all};
pub use discover::{Input, SearchResult, discover};
pub use naming::valid_name;
pub use protection::Destination;
pub(crate) use secrets::has_secret;
pub use variables::Secret;

use crate::Conversion;
use crate::report::{Diagnostic, Location, Report};

type Result<T, E = Diagnostic> = std::result::Result<T, E>;

/// What to convert. The options have the meaning that they have in `docker compose`.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The main file. Relative paths start at its folder.
    pub file: PathBuf,
    /// Files that change the main file, in order. If there is none, the override file next to a file with a default name.
    pub overrides: Vec<PathBuf>,
    /// The files with the values of `${…}`. If there is none, `.env` next to the main file.
    pub env_files: Vec<PathBuf>,
    /// The variables of the user's shell, which win over those of `env_files`.
    pub environment: BTreeMap<String, String>,
    pub profiles: Vec<String>,
    /// The services to leave out.
    pub skip: Vec<String>,
    /// The services that become jobs, whatever the converter would guess.
    pub jobs: Vec<String>,
    /// The services that become apps, whatever the converter would guess.
    pub apps: Vec<String>,
    /// The absolute folders that stay on the member with all that is inside them, whatever the converter would guess.
    pub mounts: Vec<String>,
    /// The absolute folders that become volumes, whatever the converter would guess.
    pub volumes: Vec<String>,
    /// The folder that gets the result and copies of the config files. If unset, the HCL reads the original files, by
    /// paths that start at the working folder.
    pub out: Option<PathBuf>,
    pub layout: Layout,
    /// Whether routes bring the module `proxy` into an output folder without a proxy. Those of several projects always do.
    pub writes_proxy: bool,
    /// The name of the result. `${COMPOSE_PROJECT_NAME}` keeps the value that it has in Docker.
    pub name: Option<String>,
    /// The names in the secrets file of the output folder. If unset, secrets become variables.
    pub stored_secrets: Option<Arc<BTreeSet<String>>>,
    pub destination: Arc<Destination>,
}

/// What the output folder holds besides the result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Layout {
    /// Nothing: the result is a whole configuration.
    #[default]
    Alone,
    /// A project of `homelabctl init`, perhaps with other conversions. The result is one file, and its names begin with the
    /// name of the Compose project.
    Shared,
}

/// Converts a project. Fails with all errors at once.
pub fn convert(options: &Options) -> Result<Conversion, Report> {
    let (mut options, mut cache) = (options.clone(), load::Cache::default());
    let output = output_folder::OutputFolder::read(options.out.as_deref())?;
    if !output.sources.is_empty() {
        options.layout = Layout::Shared;
    }
    let survey = batch::survey::Survey::of(options.clone(), &mut cache);
    // One file may serve several projects, each with its own values.
    let is_variant = !(options.env_files.is_empty() && options.overrides.is_empty())
        || options.environment.contains_key("COMPOSE_PROJECT_NAME");
    let has_name = options.name.is_some() || survey.has_chosen_name && is_variant;
    if let Some(name) = output.sources.get(&survey.identity).filter(|_| !has_name) {
        let message = format!(
            "The output folder has this project already, as {name}. To compare them, convert it without `--out`. For a second copy, add `--name NAME`."
        );
        return Err(Diagnostic::error(&Location::of_file(&options.file), message).into());
    }
    let (conversion, mut reports) =
        run::convert(std::slice::from_ref(&options), &output, &mut cache)?;
    let mut report = reports.pop().unwrap_or_default();
    if report.has_errors() {
        return Err(report);
    }
    for file in &options.overrides {
        if options.name.is_none() && discover::is_other_project(file, &options.file) {
            report.warn(&Location::of_file(file), "The file has another `name`, but it overrides the first file, as with `docker compose -f`. For separate projects, convert their folder.");
        }
    }
    survey.warn_of_nested(|_| false, &mut report);
    Ok(Conversion {
        report,
        ..conversion
    })
}
