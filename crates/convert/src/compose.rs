//! Converts a Compose project: each service becomes an exclusive app or a job, and several services share a stack.
//!
//! Each module takes its own keys from a service, and writes its attributes. A key that no module took is an error.

mod app;
mod command;
mod context;
mod dependencies;
mod devices;
mod dotenv;
mod environment;
mod files;
mod health;
mod interpolate;
mod isolation;
mod jobs;
mod limits;
mod load;
mod merge;
mod network;
mod ports;
mod privileges;
mod process;
mod project;
mod routes;
mod secrets;
mod select;
mod settings;
mod storage;
#[cfg(test)]
mod tests;
mod text;
mod variables;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub use load::find_file;
pub(crate) use secrets::has_secret;

use crate::report::{Diagnostic, Report};
use crate::{Conversion, hcl};
use context::Context;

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
    /// The folder that gets the result and copies of the config files. If unset, the HCL reads the original files, by
    /// paths that start at the working folder.
    pub out: Option<PathBuf>,
    pub layout: Layout,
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
    let mut context = Context::new(options)?;
    let document = load::document(&mut context)?;
    let blocks = project::convert(&document, &mut context)?;
    let Context {
        mut report,
        variables,
        copies,
        namespace,
        ..
    } = context;
    let variables = variables.into_blocks(&mut report);
    if report.has_errors() {
        return Err(report);
    }
    let files = match namespace {
        Some(name) => {
            let blocks = Vec::from_iter(variables.into_iter().chain(blocks));
            vec![hcl::file(&format!("{name}.tf"), &blocks)]
        }
        None => {
            let mut files = vec![hcl::versions()];
            files.extend((!variables.is_empty()).then(|| hcl::file("variables.tf", &variables)));
            files.push(hcl::file("main.tf", &blocks));
            files
        }
    };
    let copies = copies
        .into_iter()
        .map(|(path, content)| crate::FileCopy { path, content })
        .collect();
    Ok(Conversion {
        files,
        copies,
        report,
    })
}
