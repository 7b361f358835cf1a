//! The revisions that lock an entry for a move, and unlock it.
//!
//! For some seconds of a move, no volume has the live name, and a rollout would create an empty one. So the move
//! publishes a revision with the executor `move`. It stops running rollouts, and every release leaves such an entry alone.

use crate::app::rollout::relocation::Relocations;
use crate::app::spec::AppSpec;
use crate::stack::StackSpec;
use crate::store::entry::{Entry, Executor, ResumeInfo};
use crate::store::{AppRecord, Progress};

impl<D: Clone> Entry<D> {
    pub fn is_locked(&self) -> bool {
        self.executor == Executor::Move
    }

    #[must_use]
    pub fn locked(&self) -> Self {
        Self {
            revision: self.revision + 1,
            executor: Executor::Move,
            ..self.clone()
        }
    }
}

impl Entry<AppSpec> {
    /// Returns the next revision, for an app whose data is on `member`. The process `run` rolls it out.
    #[must_use]
    pub fn settled_on(&self, member: &str, run: Option<String>) -> Self {
        let mut next = self.relocating(member, run, Relocations::new());
        if let Some(info) = &mut next.resume_info {
            info.last_good.clone_from(&next.spec);
        }
        next
    }

    /// Returns the next revision, whose rollout brings workloads to `member`.
    #[must_use]
    pub fn relocating(&self, member: &str, run: Option<String>, relocations: Relocations) -> Self {
        let info = self.resume_info.as_deref().cloned();
        Self {
            revision: self.revision + 1,
            executor: Executor::Provider,
            spec: self.spec.clone().map(|spec| {
                if member.is_empty() {
                    spec
                } else {
                    spec.moved_to(member)
                }
            }),
            resume_info: info.map(|info| {
                Box::new(ResumeInfo {
                    run,
                    relocations,
                    last_good: self.spec.clone(),
                    ..info
                })
            }),
            ..self.clone()
        }
    }
}

impl super::MoveRecord {
    /// Whether a move has unlocked an app without finishing its rollout. Unlike an upgrade, such a revision counts its
    /// own spec as the last good one.
    pub fn must_roll_out(record: &AppRecord) -> bool {
        record.progress() != Progress::Done
            && !record.is_destroyed()
            && record.last_good() == record.spec()
    }
}

impl Entry<StackSpec> {
    /// Returns the next revision, for a stack whose data is on `member`. It needs no further steps.
    #[must_use]
    pub fn settled_on(&self, member: &str) -> Self {
        let mut next = Self {
            revision: self.revision + 1,
            executor: Executor::Provider,
            ..self.clone()
        };
        let mut is_declared = false;
        if let Some(applied) = &mut next.applied {
            applied.revision = next.revision;
            is_declared = applied.declaration.parse()["member"].is_string();
        }
        next.spec = next.spec.map(|spec| {
            if member.is_empty() {
                spec
            } else {
                spec.moved_to(member, is_declared)
            }
        });
        next
    }
}
