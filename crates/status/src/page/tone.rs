//! Chooses the icon and the colour of each state. Each icon has a shape of its own, and a word stands beside it.

use std::fmt;

use crate::FleetStatus;
use crate::model::{
    App, AppState, DataCopy, Finding, Job, JobState, Join, Member, MemberState, RestoreTest,
    RunResult, SyncState,
};

/// Ordered from the most urgent to the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tone {
    Bad,
    Warning,
    Busy,
    Paused,
    Unknown,
    Good,
}

/// Writes the name of the CSS class and of the icon.
impl fmt::Display for Tone {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Bad => "bad",
            Self::Warning => "warning",
            Self::Busy => "busy",
            Self::Paused => "paused",
            Self::Unknown => "unknown",
            Self::Good => "good",
        })
    }
}

impl Tone {
    pub(super) fn of_fleet(fleet: &FleetStatus) -> Self {
        let worst = fleet
            .problems
            .iter()
            .map(|problem| problem.tone(fleet))
            .min();
        worst.unwrap_or(if fleet.changes.is_empty() {
            Self::Good
        } else {
            Self::Busy
        })
    }
}

impl Finding {
    /// A problem has the tone of its app or member. So an unfinished rollout doesn't look like an outage.
    pub(super) fn tone(&self, fleet: &FleetStatus) -> Tone {
        let of_object = match self.object.split_once(' ') {
            Some(("app", name)) => fleet
                .apps
                .iter()
                .find(|app| app.name == name)
                .map(App::tone),
            Some(("member", name)) => fleet
                .members
                .iter()
                .find(|member| member.name == name)
                .map(Member::tone),
            _ => None,
        };
        of_object
            .filter(|tone| *tone <= Tone::Busy)
            .unwrap_or(Tone::Warning)
    }
}

impl App {
    pub(super) fn tone(&self) -> Tone {
        match self.state {
            AppState::Healthy => Tone::Good,
            AppState::Changing => Tone::Busy,
            AppState::Degraded => Tone::Warning,
            AppState::Down | AppState::Unknown => Tone::Bad,
            AppState::Held | AppState::Stopped => Tone::Paused,
        }
    }
}

impl Member {
    pub(super) fn tone(&self) -> Tone {
        match self.state {
            MemberState::Online => Tone::Good,
            MemberState::Offline => Tone::Bad,
            MemberState::Rebooting => Tone::Busy,
            MemberState::Evacuated => Tone::Paused,
            MemberState::Unknown => Tone::Unknown,
        }
    }
}

impl Join {
    pub(super) fn tone(&self) -> Tone {
        match self.state.as_str() {
            "suspect" | "refused" => Tone::Warning,
            _ => Tone::Busy,
        }
    }
}

impl DataCopy {
    /// Returns the tone and the word for it.
    pub(super) fn verdict(&self) -> (Tone, &'static str) {
        if self.is_overdue {
            (Tone::Warning, "overdue")
        } else if self.has_failed {
            (Tone::Warning, "failed")
        } else if self.last.is_none() {
            (Tone::Busy, "pending")
        } else {
            (Tone::Good, "on time")
        }
    }
}

impl RestoreTest {
    /// Returns the tone and the word for it.
    pub(super) fn verdict(&self) -> (Tone, &'static str) {
        if self.has_failed {
            (Tone::Warning, "failed")
        } else {
            (Tone::Good, "passed")
        }
    }
}

impl Job {
    pub(super) fn tone(&self) -> Tone {
        match self.state {
            _ if self.has_failed => Tone::Warning,
            JobState::Running => Tone::Busy,
            _ if self.is_held => Tone::Paused,
            JobState::Succeeded => Tone::Good,
            JobState::New | JobState::Failed | JobState::Unknown => Tone::Unknown,
        }
    }
}

impl RunResult {
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Running => Tone::Busy,
            Self::Succeeded => Tone::Good,
            Self::Failed => Tone::Warning,
        }
    }
}

impl SyncState {
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Synced => Tone::Good,
            Self::Applying => Tone::Busy,
            Self::Waiting => Tone::Paused,
            Self::Failing | Self::Silent => Tone::Warning,
        }
    }
}
