//! Builds the status of one `homelabctl sync`.

use domain_fleet::store::sync::{PendingState, SyncRecord};
use domain_spec::value::moment::Moment;

use super::time;
use crate::model::{GitSync, SyncState};

pub(super) fn status(name: &str, record: &SyncRecord, now: Moment) -> GitSync {
    let (applied, pending) = (record.applied.as_ref(), record.pending.as_ref());
    let state = match pending.map(|pending| pending.state) {
        _ if record.is_silent(now) => SyncState::Silent,
        _ if record.fetch_failure.is_some() => SyncState::Failing,
        Some(PendingState::Blocked | PendingState::Failed) => SyncState::Failing,
        Some(PendingState::Waiting) => SyncState::Waiting,
        None if applied.is_some() => SyncState::Synced,
        Some(PendingState::Applying) | None => SyncState::Applying,
    };
    GitSync {
        name: name.to_owned(),
        source: record.source.clone(),
        branch: record.branch.clone(),
        state,
        applied_commit: applied.map(|applied| applied.commit.clone()),
        applied_at: applied.map(|applied| time(applied.at)),
        pending_commit: pending.map(|pending| pending.commit.clone()),
    }
}
