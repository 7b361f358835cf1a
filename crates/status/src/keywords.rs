//! The keywords of states and events. Labels and the page use the same ones as the JSON.

use crate::model::{Event, MemberState};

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

impl Event {
    pub(crate) fn keyword(&self) -> String {
        let kind = serde_json::to_value(self.kind).unwrap_or_default();
        kind.as_str().unwrap_or("other").to_owned()
    }
}
