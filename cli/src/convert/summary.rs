//! Formats the short report for several projects: what failed, and what most of the others need.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use convert::compose::Batch;
use convert::{Diagnostic, Report, Severity};

use super::report;
use crate::output::{Palette, plain};

/// The kinds of entries that a section shows.
const SHOWN: usize = 8;

/// The full report has an entry only once if this many projects have it.
const COMMON: usize = 3;

/// Lists the first error of each project, and the most frequent warnings and tasks.
pub(crate) fn short(batch: &Batch, palette: &Palette) -> String {
    let (failed, converted): (Vec<_>, Vec<_>) = batch
        .projects
        .iter()
        .partition(|(_, report)| report.has_errors());
    let mut text = String::new();
    let mut section = |heading: String, lines: Vec<String>| {
        if !lines.is_empty() {
            let lines = Vec::from_iter(lines.iter().map(|line| plain(line).to_string()));
            let _ = writeln!(text, "{heading}\n  {}\n", lines.join("\n  "));
        }
    };
    let errors = failed.iter().filter_map(|(file, report)| {
        let mut errors = of(report, Severity::Error);
        let first = errors.next()?;
        let project = if file.ends_with(&*first.location.file) {
            String::new()
        } else {
            format!("{}: ", file.display())
        };
        Some(project + &line(first, errors.count(), "in this project"))
    });
    section(
        palette.bad.apply_to("Not converted").to_string(),
        errors.collect(),
    );
    let (general, reports) = (
        &batch.conversion.report,
        Vec::from_iter(converted.iter().map(|(_, report)| report)),
    );
    for (heading, style, severity) in [
        ("Warnings", &palette.note, Severity::Warning),
        ("To do", &palette.heading, Severity::Todo),
        ("Guesses", &palette.heading, Severity::Guess),
    ] {
        // What the search has left out or renamed comes first. The guesses of a project are comments in its HCL.
        let mut lines = ranked(&[general], severity);
        if severity != Severity::Guess {
            lines.extend(ranked(&reports, severity));
        }
        section(style.apply_to(heading).to_string(), lines);
    }
    text
}

/// Lists everything: first what many projects have in common, and then the rest, project by project.
pub(crate) fn full(batch: &Batch, palette: &Palette) -> String {
    let converted = batch
        .projects
        .iter()
        .filter(|(_, report)| !report.has_errors());
    let mut users = BTreeMap::<&str, BTreeSet<usize>>::new();
    for (project, (_, report)) in converted.clone().enumerate() {
        for entry in report.iter() {
            users.entry(&entry.message).or_default().insert(project);
        }
    }
    let is_common = |entry: &Diagnostic| {
        entry.severity != Severity::Error
            && users
                .get(entry.message.as_str())
                .is_some_and(|projects| projects.len() >= COMMON)
    };
    let common = converted
        .flat_map(|(_, report)| report.iter())
        .filter(|entry| is_common(entry));
    let mut text = report::list(
        batch.conversion.report.iter().chain(common).collect(),
        palette,
    );
    for (file, own) in &batch.projects {
        let rest = report::list(
            own.iter().filter(|entry| !is_common(entry)).collect(),
            palette,
        );
        if !rest.is_empty() {
            let heading = format!("== {}", plain(&file.to_string_lossy()));
            let _ = write!(text, "{}\n\n{rest}", palette.heading.apply_to(heading));
        }
    }
    text
}

pub(crate) fn counts(batch: &Batch) -> String {
    let new = batch.projects.len();
    let converted = batch
        .projects
        .iter()
        .filter(|(_, report)| !report.has_errors())
        .count();
    let mut text = format!(
        "Converted {converted} of {new} new project{}.",
        if new == 1 { "" } else { "s" }
    );
    if batch.unchanged > 0 {
        let _ = write!(
            text,
            " The output folder keeps the {} that it had.",
            batch.unchanged
        );
    }
    if converted < new {
        text.push_str(" Fix the errors and run the command again to add the rest.");
    }
    if !batch.unprotected.is_empty() {
        let _ = write!(
            text,
            "\nSnapshots and backups leave out data of {} of {} apps and jobs, because it stays on the member: {}.",
            batch.unprotected.len(),
            batch.services.len(),
            batch.unprotected.join(", ")
        );
    }
    text
}

fn of(report: &Report, severity: Severity) -> impl Iterator<Item = &Diagnostic> {
    report.iter().filter(move |one| one.severity == severity)
}

fn line(first: &Diagnostic, more: usize, what: &str) -> String {
    let more = if more == 0 {
        String::new()
    } else {
        format!(" ({more} more {what})")
    };
    format!("{}: {}{more}", first.location, first.message)
}

/// Returns one example of each kind of entry. What is urgent comes first, and then what most projects have.
fn ranked(reports: &[&Report], severity: Severity) -> Vec<String> {
    let mut kinds = BTreeMap::<_, (BTreeSet<usize>, Vec<&Diagnostic>)>::new();
    for (project, report) in reports.iter().enumerate() {
        for entry in of(report, severity) {
            let (projects, entries) = kinds.entry(kind(&entry.message)).or_default();
            projects.insert(project);
            entries.push(entry);
        }
    }
    let mut kinds = Vec::from_iter(kinds.into_values());
    kinds.sort_by_key(|(projects, entries)| {
        (!entries[0].is_urgent, Reverse(projects.len()), entries[0])
    });
    let rest: usize = kinds
        .iter()
        .skip(SHOWN)
        .map(|(_, entries)| entries.len())
        .sum();
    let lines = kinds
        .iter()
        .take(SHOWN)
        .map(|(_, entries)| line(entries[0], entries.len() - 1, "like it"));
    lines
        .chain((rest > 0).then(|| format!("The full report has {rest} more.")))
        .collect()
}

/// Returns the last plain words of a message outside of code. Messages begin with names, and end with the same advice.
fn kind(message: &str) -> Vec<&str> {
    let prose = message.rsplit('`').step_by(2);
    prose
        .flat_map(|part| part.rsplit(' '))
        .map(|word| word.trim_end_matches(['.', ',']))
        .filter(|word| !word.is_empty() && word.bytes().all(|letter| letter.is_ascii_lowercase()))
        .take(4)
        .collect()
}

#[cfg(test)]
mod tests {
    use convert::compose;

    use super::*;

    #[test]
    fn the_full_report_has_what_many_projects_share_only_once() {
        let folder = tempfile::tempdir().expect("a folder");
        for name in ["a", "b", "c"] {
            let text = format!("services: {{{name}: {{image: a, pid: host}}}}");
            std::fs::write(folder.path().join(format!("{name}.yaml")), text).expect("a file");
        }
        let Ok(compose::Input::Projects(found)) =
            compose::discover(&[folder.path().to_owned()], false)
        else {
            panic!("expected a folder of projects")
        };
        let batch = compose::convert_all(found, &compose::Options::default()).expect("a batch");
        let text = full(&batch, &Palette::new(false));
        let lines = Vec::from_iter(
            text.lines()
                .filter(|line| line.contains("`pid` is left out")),
        );
        assert!(
            matches!(lines[..], [line] if line.contains("a.yaml:1, ") && line.contains("c.yaml:1: ")),
            "{text}"
        );
    }

    #[test]
    fn messages_that_differ_only_in_names_are_of_one_kind() {
        let unset = kind("Set the variable `a_tz`. TZ has no value here.");
        assert_eq!(
            unset,
            kind("Set the variable `b_id`. ID has no value here.")
        );
        assert_ne!(unset, kind("Set the variable `c`. The file is missing."));
    }
}
