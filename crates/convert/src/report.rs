//! What a conversion tells the user: errors, warnings, open tasks, guesses and ignored settings.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

pub(crate) type Result<T, E = Diagnostic> = std::result::Result<T, E>;

/// A line of an input file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// The path, as the user wrote it.
    pub file: Arc<str>,
    /// Counted from 1. `None` stands for the whole file.
    pub line: Option<usize>,
    /// The number of the `include` whose variables apply here. It is 0 in the main file, and in a report.
    pub(crate) scope: usize,
}

impl Location {
    pub(crate) fn of_file(path: &std::path::Path) -> Self {
        let path = path
            .strip_prefix(".")
            .ok()
            .filter(|rest| rest.file_name().is_some())
            .unwrap_or(path);
        Self {
            file: path.to_string_lossy().into(),
            line: None,
            scope: 0,
        }
    }

    pub(crate) fn with_line(&self, line: usize) -> Self {
        Self {
            line: Some(line),
            ..self.clone()
        }
    }

    pub(crate) fn with_scope(&self, scope: usize) -> Self {
        Self {
            scope,
            ..self.clone()
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match &*self.file {
            "-" => "stdin",
            path => path,
        })?;
        self.line
            .map_or(Ok(()), |line| write!(formatter, ":{line}"))
    }
}

/// The kind of a diagnostic, from the most to the least important.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The input can't be converted.
    Error,
    /// The result behaves differently from the input.
    Warning,
    /// The user must do something before the apply, or after it.
    Todo,
    /// The input allows several readings, and the converter chose one.
    Guess,
    /// The setting has no equivalent, and needs none.
    Ignored,
}

/// One entry of a report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Diagnostic {
    pub severity: Severity,
    pub location: Location,
    /// Whole sentences, without secrets. It may have control characters from the input.
    pub message: String,
    /// Whether the entry blocks the plan, or says that an app won't see its files. A short report shows it first.
    pub is_urgent: bool,
}

impl Diagnostic {
    pub(crate) fn error(location: &Location, message: impl Into<String>) -> Self {
        Self::new(Severity::Error, location, message)
    }

    fn new(severity: Severity, location: &Location, message: impl Into<String>) -> Self {
        Self {
            severity,
            location: location.with_scope(0),
            message: message.into(),
            is_urgent: false,
        }
    }
}

/// The diagnostics of a conversion, without repetitions.
#[derive(Debug, Clone, Default)]
pub struct Report(BTreeSet<Diagnostic>);

impl Report {
    /// Iterates by severity, and then by location.
    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.0.iter()
    }

    pub fn has_errors(&self) -> bool {
        self.0
            .first()
            .is_some_and(|first| first.severity == Severity::Error)
    }

    pub(crate) fn add(
        &mut self,
        severity: Severity,
        location: &Location,
        message: impl Into<String>,
    ) {
        self.0.insert(Diagnostic::new(severity, location, message));
    }

    pub(crate) fn add_urgent(
        &mut self,
        severity: Severity,
        location: &Location,
        message: impl Into<String>,
    ) {
        self.0.insert(Diagnostic {
            is_urgent: true,
            ..Diagnostic::new(severity, location, message)
        });
    }

    pub(crate) fn error(&mut self, location: &Location, message: impl Into<String>) {
        self.add(Severity::Error, location, message);
    }

    pub(crate) fn warn(&mut self, location: &Location, message: impl Into<String>) {
        self.add(Severity::Warning, location, message);
    }

    pub(crate) fn todo(&mut self, location: &Location, message: impl Into<String>) {
        self.add(Severity::Todo, location, message);
    }

    pub(crate) fn guess(&mut self, location: &Location, message: impl Into<String>) {
        self.add(Severity::Guess, location, message);
    }

    pub(crate) fn ignore(&mut self, location: &Location, message: impl Into<String>) {
        self.add(Severity::Ignored, location, message);
    }

    /// Records the error of `result`, so that the caller can go on and find the other errors.
    pub(crate) fn ok<T>(&mut self, result: Result<T, Diagnostic>) -> Option<T> {
        result.map_err(|error| self.0.insert(error)).ok()
    }
}

impl From<Diagnostic> for Report {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(BTreeSet::from([diagnostic]))
    }
}
