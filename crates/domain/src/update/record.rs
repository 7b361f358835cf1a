//! The profile `update.<app>`: the running automatic update of an app, and the images that have failed.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::store::rollout_record::truncate_error;
use crate::store::unreadable::UnknownFields;
use crate::value::moment::Moment;

const MAX_REJECTIONS: usize = 20;

const MAX_RETRY_DELAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpdateRecord {
    pub pending: Option<Pending>,
    /// Oldest first.
    pub rejected: Vec<Rejection>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// The revision that the agent has decided to publish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub revision: u64,
    pub digest: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    pub digest: String,
    pub error: String,
    pub at: Moment,
    pub attempts: u32,
    /// Set if the image itself has not failed, but for example its download.
    pub retry_at: Option<Moment>,
}

impl UpdateRecord {
    pub const KEY: &str = "user.homelab-ops.update";

    pub fn profile_name(app: &str) -> String {
        format!("update.{app}")
    }

    pub fn app_of(profile: &str) -> Option<&str> {
        profile.strip_prefix("update.")
    }

    pub fn rejection(&self, digest: &str) -> Option<&Rejection> {
        self.rejected.iter().find(|one| one.digest == digest)
    }

    /// Records a failed update. With `retry`, the next attempt comes after that time, doubled for each earlier one.
    /// Returns whether this is news to the user.
    pub fn reject(
        &mut self,
        digest: &str,
        error: &str,
        retry: Option<Duration>,
        now: Moment,
    ) -> bool {
        let before = self
            .rejected
            .extract_if(.., |one| one.digest == digest)
            .last();
        let attempts = before.as_ref().map_or(0, |before| before.attempts);
        let retry_at = retry.map(|delay| {
            now.plus(
                delay
                    .saturating_mul(2_u32.saturating_pow(attempts))
                    .min(MAX_RETRY_DELAY),
            )
        });
        // Every pass of every agent reads this record, so only the last image keeps its error.
        self.rejected.iter_mut().for_each(|one| one.error.clear());
        self.rejected.push(Rejection {
            digest: digest.to_owned(),
            error: truncate_error(error),
            at: now,
            attempts: attempts.saturating_add(1),
            retry_at,
        });
        self.rejected
            .drain(..self.rejected.len().saturating_sub(MAX_REJECTIONS));
        before.is_none_or(|before| before.retry_at.is_some() && retry.is_none())
    }
}
