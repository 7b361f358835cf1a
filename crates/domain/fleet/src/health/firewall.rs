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

impl Rules {
    fn is_unknown(&self) -> bool {
        *self == Self::Unknown
    }
}

/// The rules of one member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Firewall {
    pub isolation: Rules,
    /// The NAT, the forwards and the filters that Incus loads.
    pub incus: Rules,
    /// The rules of the member's own firewall that let our bridges forward packets.
    #[serde(skip_serializing_if = "Rules::is_unknown")]
    pub bridges: Rules,
}

impl Firewall {
    /// Whether the agent publishes this result for `homelabctl status`. That includes working isolation, because the
    /// status assumes none without a probe result.
    pub fn is_published(self) -> bool {
        self.isolation != Rules::Unknown || [self.incus, self.bridges].contains(&Rules::Missing)
    }
}
