//! The types of a status report. Each feature adds its own findings, which are problems or notes.

pub mod object;

use domain_spec::value::duration;
use domain_spec::value::moment::Moment;

use object::Object;

/// A problem or a note in a report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Finding {
    pub object: Object,
    /// The summary: one sentence without a full stop.
    pub summary: String,
    /// The cause, as reported by Incus or the workload.
    pub reason: Option<String>,
    pub since: Option<Moment>,
    /// The time of the agent's next retry.
    pub next_attempt: Option<Moment>,
    /// Advice for the user.
    pub help: String,
    /// Whether the only problem is that a change is still in progress.
    pub is_change: bool,
}

impl Finding {
    pub fn new(what: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            summary: what.into(),
            help: help.into(),
            ..Self::default()
        }
    }

    pub fn about(mut self, object: Object) -> Self {
        self.object = object;
        self
    }

    pub fn since(mut self, since: Moment) -> Self {
        self.since = Some(since);
        self
    }
}

/// The state of a fleet or of one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub problems: Vec<Finding>,
    pub notes: Vec<Finding>,
    /// The name and member of the acting agent.
    pub acting: Option<String>,
    /// One sentence per app address, naming the workload that receives its traffic.
    pub addresses: Vec<String>,
    /// One sentence per copy and backup, with its age.
    pub data: Vec<String>,
    /// One sentence per sync, with its applied commit.
    pub syncs: Vec<String>,
    /// One sentence per device, with its apps.
    pub devices: Vec<String>,
}

impl Report {
    /// Returns the first sentence of the status. `only` names what the report is about, such as "App web".
    pub fn summary(&self, only: Option<&str>) -> String {
        let subject = only.unwrap_or("The fleet");
        let changes = self.problems.iter().filter(|one| one.is_change).count();
        let is_unchecked = self
            .notes
            .iter()
            .any(|one| matches!(one.object, Object::Isolation(_)));
        match (self.problems.len() - changes, only) {
            (0, _) if changes > 0 => format!("{subject} is changing."),
            (0, _) if is_unchecked => {
                format!("{subject} has no known problem, but its isolation is unchecked.")
            }
            (0, None) => "Everything is as declared.".to_owned(),
            (0, Some(_)) => format!("{subject} is as declared."),
            (1, _) => format!("{subject} has 1 problem."),
            (count, _) => format!("{subject} has {count} problems."),
        }
    }

    /// Adds the findings of `find`, and marks them as being about `object`.
    pub fn add_about(&mut self, object: &Object, find: impl FnOnce(&mut Self)) {
        let (problems, notes) = (self.problems.len(), self.notes.len());
        find(self);
        for finding in self.problems[problems..]
            .iter_mut()
            .chain(&mut self.notes[notes..])
        {
            if !matches!(finding.object, Object::Resource(_)) {
                finding.object = object.clone();
            }
        }
    }
}

/// Formats the time between two moments, rounded down to whole seconds.
pub fn in_seconds(later: Moment, earlier: Moment) -> String {
    duration::format(core::time::Duration::from_secs(
        later.since(earlier).as_secs(),
    ))
}
