//! What an agent publishes about the firewall of its member.

use serde::{Deserialize, Serialize};

/// What a probe has shown about a set of rules.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rules {
    Loaded,
    Missing,
    #[default]
    #[serde(other)]
    Unknown,
}

/// The rules of one member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Firewall {
    pub isolation: Rules,
    /// The NAT, the forwards and the filters that Incus loads.
    pub incus: Rules,
}

impl Firewall {
    /// Whether `status` needs this result. An isolation counts only with evidence.
    pub fn is_published(self) -> bool {
        self.isolation != Rules::Unknown || self.incus == Rules::Missing
    }
}
