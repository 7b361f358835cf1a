//! Tells the user which commit a sync has applied, and why it has not applied a newer one.

use domain_spec::value::moment::Moment;

use super::{Pending, PendingState, SyncRecord, short_commit};
use crate::report::object::Object;
use crate::report::{Finding, Report, in_seconds};
use crate::store::Fleet;

/// Adds the syncs of the fleet to the report.
pub fn add(report: &mut Report, fleet: &Fleet, now: Moment) {
    for (name, record) in &fleet.syncs {
        report.syncs.push(record.describe(name, now));
        report.problems.extend(record.problems(name, now));
        report.notes.extend(record.note(name, now));
    }
}

impl SyncRecord {
    /// Returns one sentence about the applied commit.
    fn describe(&self, name: &str, now: Moment) -> String {
        let branch = self
            .branch
            .as_ref()
            .map(|branch| format!("branch {branch} of "));
        let followed = format!("{}{}", branch.unwrap_or_default(), self.source);
        match &self.applied {
            Some(applied) => format!(
                "Sync {name} applied commit {} of {followed} {} ago.",
                short_commit(&applied.commit),
                in_seconds(now, applied.at)
            ),
            None => format!("Sync {name} has applied no commit of {followed} yet."),
        }
    }

    /// Returns the note about a running apply.
    pub fn note(&self, name: &str, now: Moment) -> Option<Finding> {
        let pending = self.pending.as_ref()?;
        (pending.state == PendingState::Applying && !self.is_silent(now))
            .then(|| pending.finding(name))
    }

    pub fn problems(&self, name: &str, now: Moment) -> Vec<Finding> {
        let object = Object::Sync(name.to_owned());
        let of_sync = if self.is_silent(now) {
            let help = format!(
                "No push is applied. Check `homelabctl sync` of {}. If you have ended it for good, run `homelabctl sync --forget {name}`.",
                self.by
            );
            Some(Finding::new(format!("Sync {name} is silent"), help).since(self.heartbeat))
        } else {
            self.fetch_failure.as_ref().map(|failure| Finding {
                reason: Some(failure.reason.clone()),
                ..Finding::new(
                    format!("Sync {name} can't fetch {}", self.source),
                    format!("The apps keep running. Check the git server, the branch and the login. A running sync keeps trying. After a mistyped URL, run `homelabctl sync --forget {name}`."),
                )
                .since(failure.since)
            })
        };
        let stuck = self
            .pending
            .iter()
            .filter(|pending| pending.state != PendingState::Applying);
        of_sync
            .map(|finding| finding.about(object))
            .into_iter()
            .chain(stuck.map(|pending| pending.finding(name)))
            .collect()
    }
}

impl Pending {
    fn finding(&self, sync: &str) -> Finding {
        let commit = short_commit(&self.commit);
        let (summary, help) = match self.state {
            PendingState::Applying => (
                format!("Sync {sync} is applying commit {commit}"),
                "Wait until the apply has ended.",
            ),
            PendingState::Waiting => (
                format!("Commit {commit} of sync {sync} waits for a person"),
                "The sync has changed nothing. Check out the commit, run `tofu apply` and read its plan. Or revert the commit, or end the hold that delays it.",
            ),
            PendingState::Blocked => (
                format!("Sync {sync} can't apply commit {commit}"),
                "The sync has changed nothing. Push a correction, or remove the cause. The sync tries again.",
            ),
            PendingState::Failed => (
                format!("Sync {sync} has failed to apply commit {commit}"),
                "The sync doesn't repeat this apply. Push a correction, or check out the commit and run `tofu apply`.",
            ),
        };
        Finding {
            reason: Some(self.reason.clone()),
            ..Finding::new(summary, help)
                .about(Object::Commit(commit.to_owned()))
                .since(self.since)
        }
    }
}
