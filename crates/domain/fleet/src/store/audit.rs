//! The audit trail: who has asked for which action, in the console or with `homelabctl`. Each entry is a config key of
//! the profile `audit`.

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::record::{EncodeError, IfUnreadable, Keys, Record, decode_key, encode_key};

/// Each pass of an agent reads the profile, so it must stay small.
pub const MAX_ENTRIES: usize = 200;

const MAX_TEXT_BYTES: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    pub at: Moment,
    /// The name of a key, or a person as `user@host`.
    pub by: String,
    /// The member whose console has got the request; `None` for `homelabctl`.
    pub console: Option<String>,
    /// The words after `homelabctl`, such as `restart web`.
    pub action: String,
    /// The command of an `exec` in the console. Only keys with the role `exec` see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// `None` while the action runs, and if its process has died.
    pub outcome: Option<AuditOutcome>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AuditOutcome {
    Succeeded,
    Failed,
    /// The key lacks the role.
    Refused,
}

impl Record for AuditEntry {
    const PROFILE: &'static str = "audit";
    /// The key prefix. Each entry has its own key.
    const KEY: &'static str = "user.homelab-ops.audit.";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

impl AuditEntry {
    /// Returns the config key that stores the entry. The keys sort by time, and the outcome doesn't change the key.
    pub fn encode(&self, writer: &str) -> Result<Keys, EncodeError> {
        let short = |text: &str| match text.floor_char_boundary(MAX_TEXT_BYTES) {
            end if end < text.len() => format!("{}…", &text[..end]),
            _ => text.to_owned(),
        };
        let entry = Self {
            action: short(&self.action),
            command: self.command.as_deref().map(short),
            ..self.clone()
        };
        encode_key(&format!("{}{:015}-{writer}", Self::KEY, self.at.0), &entry)
    }

    /// Returns the readable entries, oldest first.
    pub fn decode_all(keys: &Keys) -> Vec<Self> {
        let decoded = keys.keys().map(|key| decode_key(keys, key));
        decoded.filter_map(Result::ok).collect()
    }

    pub fn outcome_word(&self) -> &'static str {
        match self.outcome {
            None => "no result",
            Some(AuditOutcome::Succeeded) => "succeeded",
            Some(AuditOutcome::Failed) => "failed",
            Some(AuditOutcome::Refused) => "refused",
        }
    }
}
