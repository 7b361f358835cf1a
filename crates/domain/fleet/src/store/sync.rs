//! Defines the profile `sync.<name>`, the state of one `homelabctl sync`, which follows a git branch and applies its
//! commits. It stores the applied commit, and why a newer one is not applied.

pub mod report;

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::rollout_record::truncate_error;

/// A sync counts as silent after this many intervals without a heartbeat. This also caps the backoff between two plans
/// of a pending commit.
const PATIENCE_IN_INTERVALS: u32 = 10;

/// The shortest time without a heartbeat that counts as a problem. It allows for a restart of the sync, and for some
/// clock skew.
const MIN_SILENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SyncRecord {
    /// The URL of the repository, without a login.
    pub source: String,
    /// `None` for the repository's default branch.
    pub branch: Option<String>,
    /// Who runs the sync, as `user@host`.
    pub by: String,
    /// The time between two fetches. `None` if the sync has only run with `--once`, and so is never silent.
    pub interval_seconds: Option<u64>,
    pub heartbeat: Moment,
    pub applied: Option<Applied>,
    /// The branch's newest commit, unless it is applied.
    pub pending: Option<Pending>,
    pub fetch_failure: Option<FetchFailure>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for SyncRecord {
    const PROFILE: &'static str = "sync";
    const KEY: &'static str = "user.homelab-ops.sync";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = str;
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    pub commit: String,
    pub at: Moment,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub commit: String,
    pub state: PendingState,
    /// The cause of the state, or the changes of a running apply.
    pub reason: String,
    /// When the sync first planned this commit.
    pub since: Moment,
    /// When the sync last planned this commit.
    pub planned_at: Moment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PendingState {
    Applying,
    /// The plan waits for a user to review it.
    Waiting,
    /// A step has failed before anything changed: the signature check, `tofu init`, the plan or the state lock.
    Blocked,
    /// The apply has failed after it had begun a change. Also stands for a state that a later version has added.
    #[serde(other)]
    Failed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchFailure {
    pub reason: String,
    pub since: Moment,
}

impl SyncRecord {
    /// Copies the fields that come from the CLI flags. A run with `--once` keeps the interval and the user of a running
    /// sync.
    #[must_use]
    pub fn with_settings(self, settings: &Self) -> Self {
        let is_guest = settings.interval_seconds.is_none() && self.interval_seconds.is_some();
        Self {
            source: settings.source.clone(),
            branch: settings.branch.clone(),
            by: if is_guest {
                self.by
            } else {
                settings.by.clone()
            },
            interval_seconds: settings.interval_seconds.or(self.interval_seconds),
            ..self
        }
    }

    pub fn is_silent(&self, now: Moment) -> bool {
        self.patience()
            .is_some_and(|patience| now.since(self.heartbeat) > patience.max(MIN_SILENCE))
    }

    /// Whether the sync must plan `head`, the branch's newest commit.
    ///
    /// The sync plans a pending commit again, because a user may have applied it or removed what blocked it. The
    /// backoff doubles each time, up to ten intervals.
    pub fn needs_plan(&self, head: &str, now: Moment) -> bool {
        match &self.pending {
            None => !self.has_applied(head),
            Some(pending) if pending.commit != head => true,
            Some(pending) => {
                let pause = pending.planned_at.since(pending.since);
                now.since(pending.planned_at) >= pause.min(self.patience().unwrap_or_default())
            }
        }
    }

    pub fn has_applied(&self, commit: &str) -> bool {
        self.applied
            .as_ref()
            .is_some_and(|applied| applied.commit == commit)
    }

    pub fn record_fetch_failure(&mut self, reason: &str, now: Moment) {
        self.fetch_failure = Some(FetchFailure {
            reason: truncate_error(reason),
            since: self.fetch_failure.take().map_or(now, |known| known.since),
        });
    }

    /// Records why `commit` is not applied, and returns its resulting state.
    ///
    /// A failed commit stays `Failed` and keeps its reason, so it never becomes `Applying` again.
    pub fn record_pending(
        &mut self,
        commit: &str,
        state: PendingState,
        reason: &str,
        now: Moment,
    ) -> PendingState {
        let known = self.pending.take().filter(|known| known.commit == commit);
        let pending = match known {
            Some(failed) if failed.state == PendingState::Failed => Pending {
                planned_at: now,
                ..failed
            },
            _ => Pending {
                commit: commit.to_owned(),
                state,
                reason: truncate_error(reason),
                since: known.map_or(now, |known| known.since),
                planned_at: now,
            },
        };
        self.pending.insert(pending).state
    }

    /// Records that the fleet matches `commit`. Returns whether to tell the user: the commit is new, or an apply has
    /// changed the fleet.
    pub fn record_applied(&mut self, commit: &str, now: Moment) -> bool {
        let has_changed_fleet = self
            .pending
            .take()
            .is_some_and(|pending| pending.state == PendingState::Applying);
        let is_news = has_changed_fleet || !self.has_applied(commit);
        if is_news {
            self.applied = Some(Applied {
                commit: commit.to_owned(),
                at: now,
            });
        }
        is_news
    }

    fn patience(&self) -> Option<Duration> {
        self.interval_seconds
            .map(|seconds| Duration::from_secs(seconds).saturating_mul(PATIENCE_IN_INTERVALS))
    }
}

/// Returns the abbreviation of a commit id that messages use.
pub fn short_commit(commit: &str) -> &str {
    commit.get(..8).unwrap_or(commit)
}
