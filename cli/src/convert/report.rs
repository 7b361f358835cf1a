//! Formats the report of a conversion.

use std::collections::HashMap;
use std::fmt::Write as _;

use convert::{Diagnostic, Report, Severity};

use crate::output::{Palette, plain};

/// Lists the diagnostics by severity. If there are errors, lists only those.
pub(crate) fn format(report: &Report, palette: &Palette) -> String {
    let diagnostics = Vec::from_iter(report.iter());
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

/// Prints a message once for all its lines in a file: `compose.yaml:4,9`.
fn group<'a>(diagnostics: &[&'a Diagnostic]) -> Vec<(String, &'a str)> {
    let (mut groups, mut positions) = (Vec::<(String, &str)>::new(), HashMap::new());
    for Diagnostic {
        location, message, ..
    } in diagnostics
    {
        let position = *positions
            .entry((&location.file, message))
            .or_insert(groups.len());
        match (groups.get_mut(position), location.line) {
            (Some((places, _)), Some(line)) => places.push_str(&format!(",{line}")),
            (Some(_), None) => {}
            (None, _) => groups.push((location.to_string(), message)),
        }
    }
    groups
}
