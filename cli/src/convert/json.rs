//! Formats a conversion for `--json`.

use std::error::Error;

use convert::{Diagnostic, Report, Severity, TfFile};
use serde_json::{Value, json};

use crate::output;

pub(super) fn format<'a>(
    files: &[TfFile],
    reports: impl IntoIterator<Item = &'a Report>,
) -> Result<String, Box<dyn Error>> {
    let files = files
        .iter()
        .map(|file| json!({ "name": file.name, "text": file.text }));
    let report = reports.into_iter().flat_map(Report::iter).map(entry);
    Ok(output::json(
        &json!({ "files": Value::from_iter(files), "report": Value::from_iter(report) }),
    )? + "\n")
}

fn entry(diagnostic: &Diagnostic) -> Value {
    let severity = match diagnostic.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Todo => "todo",
        Severity::Guess => "guess",
        Severity::Ignored => "harmless",
    };
    let location = &diagnostic.location;
    json!({ "severity": severity, "file": *location.file, "line": location.line, "message": diagnostic.message })
}
