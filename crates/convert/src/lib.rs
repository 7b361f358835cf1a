//! Converts Compose files and fleet repositories to HCL. It reads files, writes none, and can't reach Incus or a registry.

pub mod compose;
pub mod fleet;
mod hcl;
mod input;
pub mod outline;
mod report;
mod validate;
mod yaml;

use std::collections::BTreeSet;
use std::path::PathBuf;

pub use hcl::quote;
pub use report::{Diagnostic, Location, Report, Severity};

/// A configuration, and what the user must know about it.
#[derive(Debug, Default)]
pub struct Conversion {
    /// The `.tf` files. Their concatenation is a valid configuration, too.
    pub files: Vec<TfFile>,
    /// The config files that the HCL expects in the output folder.
    pub copies: Vec<FileCopy>,
    /// The generated files of the output folder that get a new text. None of them declares an app or a stack.
    pub updates: Vec<TfFile>,
    /// The new entries for the secrets file of the output folder.
    pub secrets: Vec<compose::Secret>,
    /// The images of the converted Compose services.
    pub images: BTreeSet<String>,
    /// It has no errors.
    pub report: Report,
}

/// A file with HCL.
#[derive(Debug, PartialEq, Eq)]
pub struct TfFile {
    pub name: String,
    pub text: String,
}

/// A copy of a file of the user.
#[derive(Debug, PartialEq, Eq)]
pub struct FileCopy {
    /// The path, relative to the output folder.
    pub path: PathBuf,
    pub content: Vec<u8>,
}
