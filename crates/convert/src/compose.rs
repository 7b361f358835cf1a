//! Converts a Compose project: each service becomes an exclusive app or a job, and several services share a stack.
//!
//! The modules below are in groups. A group imports only from the groups before it.

// Values, which know nothing of a project.
mod cache;

mod converted;
mod docker;
mod label;
mod merge;
mod options;
mod paths;
mod secrets;
mod text;

// What the projects of one output folder share.
mod conceal;
mod existing;
mod exports;
mod facts;
mod grouping;
mod neighbours;
mod output_folder;
mod stack;
mod variables;

// One project: its state, its files and its services.
mod app;
mod context;
mod load;
mod naming;

// The steps. Each takes its own keys from a service, and writes its attributes. A key that no step took is an error.
mod command;
mod dependencies;
mod devices;
mod engine;
mod environment;
mod extra_hosts;
mod files;
mod health;
mod isolation;
mod jobs;
mod joint_stack;
mod limits;
mod network;
mod ports;
mod privileges;
mod process;
mod protection;
mod routes;
mod select;
mod settings;
mod storage;

// The order of the steps, and of the projects.
mod batch;
mod discover;
mod lost_shell;
mod project;
mod run;
mod running;

#[cfg(test)]
mod tests;

pub use batch::convert_all;
pub use run::Batch;
pub use running::convert_running;

pub use crate::input::{Files, LocalFiles, Metadata};
pub use converted::{ConvertedService, ConvertedVolume, RequiredVariable};
pub use discover::{Input, SearchResult, discover};
pub use docker::{Deployment, DockerHost, Running, RunningService};
pub use naming::valid_name;
pub use options::{Destination, Layout, Options};
pub(crate) use secrets::has_secret;
pub use variables::Secret;

use crate::Conversion;
use crate::report::{Diagnostic, Location, Report, Result};

/// Converts a project. Fails with all errors at once.
pub fn convert(options: &Options) -> Result<Conversion, Report> {
    let (mut options, mut cache) = (options.clone(), cache::Cache::default());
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
    let mut batch = run::convert(std::slice::from_ref(&options), &output, &mut cache)?;
    let (_, mut report) = batch.projects.pop().unwrap_or_default();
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
        ..batch.conversion
    })
}
