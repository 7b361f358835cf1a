//! The last error of an app, stored as the profile `status.<app>` when a rollout fails. The last write wins.
//! The error is shown to users. Rollouts read it only to decide whether to pull an image again.

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record};
use crate::store::rollout_record::truncate_error;

/// The last reported status of one app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppStatus {
    /// The revision that the executor was rolling out.
    pub revision: u64,
    /// The rollout phase, as the OpenTofu state shows it.
    pub phase: String,
    /// The error, truncated to [`MAX_ERROR_BYTES`](super::rollout_record::MAX_ERROR_BYTES) bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The time at which the status was written.
    pub heartbeat: Moment,
    /// The time of the agent's next retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<Moment>,
}

impl Record for AppStatus {
    const PROFILE: &'static str = "status";
    const KEY: &'static str = "user.homelab-ops.status";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

impl AppStatus {
    pub fn new(revision: u64, phase: &str, error: Option<&str>, now: Moment) -> Self {
        Self {
            revision,
            phase: phase.to_owned(),
            last_error: error.map(truncate_error),
            heartbeat: now,
            next_attempt: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::entry::RevisionName;
    use crate::store::rollout_record::MAX_ERROR_BYTES;

    #[test]
    fn status_truncates_errors_and_its_name_is_not_a_revision() {
        let told = "x".repeat(2 * MAX_ERROR_BYTES);
        let status = AppStatus::new(3, "reverted", Some(&told), Moment(7));
        assert_eq!(
            status.last_error.map(|error| error.len()),
            Some(MAX_ERROR_BYTES)
        );
        let quiet = AppStatus::new(3, "serving", None, Moment(7));
        let text = serde_json::to_string(&quiet).expect("plain texts and numbers");
        assert_eq!(text, r#"{"revision":3,"phase":"serving","heartbeat":7}"#);
        assert_eq!(RevisionName::parse(&AppStatus::profile_name("web")), None);
        assert_eq!(
            AppStatus::subject_of(&AppStatus::profile_name("web")).as_deref(),
            Some("web")
        );
    }
}
