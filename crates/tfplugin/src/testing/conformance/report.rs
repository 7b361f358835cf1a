//! The result of a conformance run: how far the cases got, and the first violation for each registered type.

use std::fmt;
use std::time::Duration;

use super::finding::Finding;
use super::walk::Reached;

/// The result of a conformance run.
#[derive(Debug, Default)]
pub struct Report {
    /// The case counts for each registered type.
    pub tallies: Vec<Tally>,
    /// The first violation for each registered type, and process-level violations such as a missing handshake.
    pub failures: Vec<Failure>,
    /// The duration of the run.
    pub time: Duration,
}

/// The number of cases of one registered type that reached each step.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The name of the type or function.
    pub name: String,
    /// The number of cases that ran.
    pub cases: u32,
    /// The number of cases that passed validation.
    pub validated: u32,
    /// The number of cases that were planned, read, opened or called successfully.
    pub planned: u32,
    /// The number of cases whose object was created.
    pub applied: u32,
    /// The number of cases whose object was updated in place.
    pub updated: u32,
    /// The number of cases whose object was replaced.
    pub replaced: u32,
}

/// A rule violation, with the case that triggers it.
#[derive(Debug)]
pub struct Failure {
    /// The name of the type or function, or `the process`.
    pub name: String,
    /// The seed of the run.
    pub seed: u64,
    /// The number of the case, for [`super::Conformance::case`].
    pub case: u32,
    /// The violation.
    pub finding: Finding,
    /// The shrunk case, formatted for display.
    pub shown: String,
}

impl Report {
    /// Whether no rule was broken.
    pub fn is_sound(&self) -> bool {
        self.failures.is_empty()
    }

    /// Returns the case counts for the type or function with this name.
    pub fn tally(&self, name: &str) -> Option<&Tally> {
        self.tallies.iter().find(|tally| tally.name == name)
    }
}

impl Tally {
    pub(super) fn count(&mut self, reached: Reached) {
        self.cases += 1;
        self.validated += u32::from(reached.validated);
        self.planned += u32::from(reached.planned);
        self.applied += u32::from(reached.applied);
        self.updated += u32::from(reached.updated);
        self.replaced += u32::from(reached.replaced);
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for tally in &self.tallies {
            let Tally {
                name,
                cases,
                validated,
                planned,
                applied,
                updated,
                replaced,
            } = tally;
            writeln!(
                formatter,
                "{name}: {cases} cases, {validated} valid, {planned} planned, {applied} applied, {updated} updated, {replaced} replaced"
            )?;
        }
        for failure in &self.failures {
            writeln!(formatter, "\n{failure}")?;
        }
        write!(
            formatter,
            "\n{} rules broken, in {:.1} s",
            self.failures.len(),
            self.time.as_secs_f64()
        )
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure {
            name,
            seed,
            case,
            finding,
            shown,
        } = self;
        write!(formatter, "{name} breaks {finding}")?;
        if !shown.is_empty() {
            write!(formatter, "\n  {shown}\n  seed {seed}, case {case}")?;
        }
        Ok(())
    }
}
