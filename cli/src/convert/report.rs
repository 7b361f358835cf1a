//! Formats the report of a conversion.

use std::collections::HashMap;
use std::fmt::Write as _;

use convert::{Diagnostic, Report, Severity};

use crate::output::{Palette, plain};

/// Lists the diagnostics by severity. If there are errors, lists only those.
pub(crate) fn format(report: &Report, palette: &Palette) -> String {
    list(Vec::from_iter(report.iter()), palette)
}

/// Like [`format`] for the diagnostics of several reports.
pub(super) fn list(mut diagnostics: Vec<&Diagnostic>, palette: &Palette) -> String {
    diagnostics.sort();
    let mut text = String::new();
    for section in diagnostics.chunk_by(|left, right| left.severity == right.severity) {
        let severity = section[0].severity;
        let (heading, style) = match severity {
            Severity::Error => ("Errors", &palette.bad),
            Severity::Warning => ("Warnings", &palette.note),
            Severity::Todo => ("To do", &palette.heading),
            Severity::Guess => ("Guesses", &palette.heading),
            Severity::Ignored => ("Harmless", &palette.heading),
        };
        let _ = writeln!(text, "{}", style.apply_to(heading));
        for (places, message) in group(section) {
            let _ = writeln!(text, "  {}", plain(&format!("{places}: {message}")));
        }
        text.push('\n');
        if severity == Severity::Error {
            break;
        }
    }
    text
}

/// Prints a message once for all its lines and files: `a/compose.yaml:4,9, b/compose.yaml:7`.
fn group<'a>(diagnostics: &[&'a Diagnostic]) -> Vec<(String, &'a str)> {
    let (mut groups, mut latest) = (Vec::<(String, &str)>::new(), HashMap::new());
    for Diagnostic {
        location, message, ..
    } in diagnostics
    {
        let Some((position, file)) = latest.get_mut(message) else {
            latest.insert(message, (groups.len(), &location.file));
            groups.push((location.to_string(), message));
            continue;
        };
        let places = &mut groups[*position].0;
        if std::mem::replace(file, &location.file) != &location.file {
            let _ = write!(places, ", {location}");
        } else if let Some(line) = location.line {
            let _ = write!(places, ",{line}");
        }
    }
    groups
}
