//! One round of a sync: fetch, plan, review and apply.

use std::path::Path;

use domain_automation::sync::Approval;
use domain_fleet::store::sync::PendingState;
use reconcile::{clock, context};

use super::git::Repository;
use super::journal::Journal;
use crate::fleet::Result;
use crate::fleet::tofu::{SavedPlan, Tofu};
use crate::shutdown::Shutdown;

pub(super) struct Syncer<'a> {
    pub(super) repository: Repository<'a>,
    pub(super) tofu: Tofu<'a>,
    pub(super) journal: Journal,
    pub(super) approval: Approval,
    pub(super) shutdown: &'a Shutdown,
}

impl Syncer<'_> {
    /// Records the failures of git and OpenTofu, and returns only those of Incus. With `must_plan`, plans any commit.
    /// A shutdown cancels every step except the apply. Returns whether the round has reached a result for a commit.
    pub(super) async fn round(&self, must_plan: bool) -> Result<bool> {
        let journal = &self.journal;
        journal.set_muted(must_plan).await;
        journal.load().await?;
        let head = match self.shutdown.cancels(self.repository.fetch()).await {
            Some(Ok(head)) => head,
            Some(Err(reason)) => {
                journal.set_muted(false).await;
                journal
                    .update(|record, now| record.record_fetch_failure(&reason, now))
                    .await?;
                return Ok(false);
            }
            None => return Ok(false),
        };
        let needs_plan = journal.update(|record, now| {
            record.fetch_failure = None;
            record.needs_plan(&head, now)
        });
        if !needs_plan.await? && !must_plan {
            return Ok(true);
        }
        let plan = async {
            self.repository.check_out(&head).await?;
            self.tofu.init().await?;
            self.tofu.plan(&[]).await
        };
        let planned = self.shutdown.cancels(plan).await;
        journal.set_muted(false).await;
        match planned {
            Some(Ok(Some(saved))) => self.apply(&head, saved).await?,
            Some(Ok(None)) => self.finish(&head, "its plan is empty").await?,
            Some(Err(reason)) => drop(
                self.set_pending(&head, PendingState::Blocked, &reason)
                    .await?,
            ),
            None => return Ok(false),
        }
        Ok(true)
    }

    async fn apply(&self, commit: &str, saved: SavedPlan) -> Result<()> {
        // Read the holds after the plan, which may have taken minutes.
        let fleet = self.journal.read_fleet().await?;
        let mut obstacles = saved.plan.obstacles(self.approval, &fleet, clock::now());
        // Only a workload has this folder. Another computer may share its host name with an app.
        if Path::new("/dev/incus").exists() {
            obstacles.extend(saved.plan.self_inflicted(&fleet, &context::host()));
        }
        let changes = saved.plan.summary();
        let (state, reason) = if obstacles.is_empty() {
            (PendingState::Applying, changes.clone())
        } else {
            (PendingState::Waiting, obstacles.join("\n"))
        };
        if self.set_pending(commit, state, &reason).await? != PendingState::Applying {
            return Ok(());
        }
        match self.tofu.apply(saved).await {
            Ok(()) => self.finish(commit, &changes).await,
            Err((state, reason)) => self.set_pending(commit, state, &reason).await.map(drop),
        }
    }

    async fn set_pending(
        &self,
        commit: &str,
        state: PendingState,
        reason: &str,
    ) -> Result<PendingState> {
        self.journal
            .update(|record, now| record.record_pending(commit, state, reason, now))
            .await
    }

    async fn finish(&self, commit: &str, changes: &str) -> Result<()> {
        if self
            .journal
            .update(|record, now| record.record_applied(commit, now))
            .await?
        {
            self.journal.announce(commit, changes).await;
        }
        Ok(())
    }
}
