//! Converts a fleet repository.

use std::path::Path;

use crate::{Conversion, Diagnostic, Location, Report};

pub fn convert(folder: &Path) -> Result<Conversion, Report> {
    Err(Diagnostic::error(
        &Location::of_file(folder),
        "The folder has no Compose file.",
    )
    .into())
}
