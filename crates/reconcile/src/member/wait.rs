//! Waits between two passes of a member, until the call ends, and tells what for.

use core::fmt;
use core::time::Duration;

use domain::member::removal;

use super::pass::PAUSE;
use super::{Call, MemberError, WaitReason};
use crate::context::retry::RetryBudget;
use crate::error::Error;

/// The waits of one change.
pub(super) struct Wait<'a> {
    call: &'a Call<'a>,
    member: &'a str,
    /// What was told last.
    last_reason: String,
    retries: RetryBudget,
    /// How many steps had been taken after the last pass.
    steps: u32,
}

impl<'a> Wait<'a> {
    pub(super) fn new(call: &'a Call<'a>, member: &'a str) -> Self {
        Self {
            call,
            member,
            last_reason: String::new(),
            retries: RetryBudget::default(),
            steps: 0,
        }
    }

    /// Notes how many steps were taken so far. A new step ends a disturbance, however long the step has taken.
    pub(super) fn note_progress(&mut self, steps: u32) {
        if steps > self.steps {
            self.retries.reset();
        }
        self.steps = steps;
    }

    /// Waits a moment for what a pass waits for.
    pub(super) async fn for_condition(
        &mut self,
        awaited: &impl fmt::Display,
        state: &str,
        time: Duration,
    ) -> Result<(), MemberError> {
        self.retries.reset();
        self.pause(awaited.to_string(), state, time).await
    }

    /// Waits a moment after an error that may pass by itself. Every other error, and one that stays, is returned.
    pub(super) async fn backoff(&mut self, error: Error) -> Result<(), MemberError> {
        if let Error::MemberStopped { before, .. } = &error {
            return Err(self.ended(format!("the next step was to {before}")));
        }
        match error.is_transient() && !self.retries.is_exhausted() {
            true => self.pause(error.describe(), "disturbed", PAUSE).await,
            false => Err(MemberError::Failed(error)),
        }
    }

    /// Waits a moment for a server that is in a cluster. The cluster may be choosing its leader; it may also be gone.
    pub(super) async fn for_cluster(&mut self) -> Result<(), MemberError> {
        let waiting = removal::Waiting::Cluster;
        match self.retries.is_exhausted() {
            true => Err(MemberError::NoCluster),
            false => {
                self.pause(waiting.to_string(), waiting.keyword(), PAUSE)
                    .await
            }
        }
    }

    async fn pause(&mut self, why: String, state: &str, time: Duration) -> Result<(), MemberError> {
        if self.last_reason != why {
            (self.call.on_wait)(&WaitReason {
                member: self.member,
                state,
                why: &why,
            });
            self.last_reason.clone_from(&why);
        }
        let deadline = &self.call.context.deadline;
        tokio::select! {
            biased;
            () = deadline.expired() => Err(self.ended(why)),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    fn ended(&self, awaited: String) -> MemberError {
        let deadline = &self.call.context.deadline;
        match deadline.stop.is_cancelled() {
            true => MemberError::Stopped { awaited },
            false => MemberError::TimedOut {
                limit: deadline.limit,
                awaited,
            },
        }
    }
}

#[cfg(test)]
mod tests;
