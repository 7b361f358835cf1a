//! The keywords of states and events. Labels and the page use the same ones as the JSON.

use crate::model::{Event, JobState, MemberState, RunResult, SyncState};

impl MemberState {
    pub(crate) const ALL: [Self; 5] = [
        Self::Online,
        Self::Offline,
        Self::Rebooting,
        Self::Evacuated,
        Self::Unknown,
    ];

    pub(crate) fn keyword(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Offline => "offline",
            Self::Rebooting => "rebooting",
            Self::Evacuated => "evacuated",
            Self::Unknown => "unknown",
        }
    }
}

impl JobState {
    pub fn keyword(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }
}

impl RunResult {
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
        }
    }
}

impl SyncState {
    pub(crate) const ALL: [Self; 5] = [
        Self::Synced,
        Self::Applying,
        Self::Waiting,
        Self::Failing,
        Self::Silent,
    ];

    pub(crate) fn keyword(self) -> &'static str {
        match self {
            Self::Synced => "synced",
            Self::Applying => "applying",
            Self::Waiting => "waiting",
            Self::Failing => "failing",
            Self::Silent => "silent",
        }
    }
}

impl Event {
    pub(crate) fn keyword(&self) -> String {
        let kind = serde_json::to_value(self.kind).unwrap_or_default();
        kind.as_str().unwrap_or("other").to_owned()
    }
}
