//! The last error of an app, for display.
//!
//! `reconcile/src/store/note.rs` writes it as `status.<app>` when a rollout has failed, and the last write wins. The only
//! decision that reads it is whether to pull an image again.

use serde::{Deserialize, Serialize};

use crate::store::rollout_record::bounded;
use crate::value::moment::Moment;

/// The key of the profile that has the status as JSON.
pub const KEY: &str = "user.homelab-ops.status";

/// What is said about one app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppStatus {
    /// The revision that the executor was at.
    pub revision: u64,
    /// Where its rollout was, as the state shows it.
    pub phase: String,
    /// Why it failed; at most [`LONGEST_ERROR`](crate::store::rollout_record::LONGEST_ERROR) bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// When this was written.
    pub heartbeat: Moment,
    /// When the agent tries again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<Moment>,
}

impl AppStatus {
    /// What is said now.
    pub fn new(revision: u64, phase: &str, error: Option<&str>, now: Moment) -> Self {
        Self {
            revision,
            phase: phase.to_owned(),
            last_error: error.map(bounded),
            heartbeat: now,
            next_attempt: None,
        }
    }
}

/// The name of the profile that holds it.
pub fn profile_name(app: &str) -> String {
    format!("{PREFIX}{app}")
}

/// The app whose status a profile holds.
pub fn app_of(profile: &str) -> Option<&str> {
    profile.strip_prefix(PREFIX)
}

const PREFIX: &str = "status.";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::entry::RevisionName;
    use crate::store::rollout_record::LONGEST_ERROR;

    #[test]
    fn a_status_is_bounded_and_no_revision_of_anything() {
        let told = "x".repeat(2 * LONGEST_ERROR);
        let status = AppStatus::new(3, "reverted", Some(&told), Moment(7));
        assert_eq!(
            status.last_error.map(|error| error.len()),
            Some(LONGEST_ERROR)
        );
        let quiet = AppStatus::new(3, "serving", None, Moment(7));
        let text = serde_json::to_string(&quiet).expect("plain texts and numbers");
        assert_eq!(text, r#"{"revision":3,"phase":"serving","heartbeat":7}"#);
        assert_eq!(RevisionName::parse(&profile_name("web")), None);
        assert_eq!(app_of(&profile_name("web")), Some("web"));
    }
}
