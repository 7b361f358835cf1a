//! Sleeps between two passes of a member's join or removal, and reports what the provider is waiting for.

use core::fmt;
use core::time::Duration;

use domain_machines::member::removal;

use super::pass::PAUSE;
use super::{Call, MemberError, WaitReason};
use crate::context::retry::RetryBudget;
use crate::error::{Error, StepError};

/// The wait and retry state of one member operation.
pub(super) struct Wait<'a> {
    call: &'a Call<'a>,
    member: &'a str,
    /// The last reported reason.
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

    /// Records the step count. Any new step resets the retry budget, however long the step took.
    pub(super) fn note_progress(&mut self, steps: u32) {
        if steps > self.steps {
            self.retries.reset();
        }
        self.steps = steps;
    }

    /// Reports the awaited condition and sleeps for `time`.
    pub(super) async fn for_condition(
        &mut self,
        awaited: &impl fmt::Display,
        state: &str,
        time: Duration,
    ) -> Result<(), MemberError> {
        self.retries.reset();
        self.pause(awaited.to_string(), state, time).await
    }

    /// Sleeps after a transient error. Returns the error if it is permanent or the retry budget is used up.
    pub(super) async fn backoff(&mut self, error: Error) -> Result<(), MemberError> {
        if let Error::Member(StepError::MemberStopped { before, .. }) = &error {
            return Err(self.deadline_error(format!("the next step was to {before}")));
        }
        if error.is_transient() && !self.retries.is_exhausted() {
            self.pause(error.describe(), "disturbed", PAUSE).await
        } else {
            Err(MemberError::Failed(error))
        }
    }

    /// Sleeps because no cluster member answers, perhaps during a leader election. Fails if the retry budget is used
    /// up.
    pub(super) async fn for_cluster(&mut self) -> Result<(), MemberError> {
        let waiting = removal::Waiting::Cluster;
        if self.retries.is_exhausted() {
            Err(MemberError::NoCluster)
        } else {
            self.pause(waiting.to_string(), waiting.keyword(), PAUSE)
                .await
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
            () = deadline.expired() => Err(self.deadline_error(why)),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    fn deadline_error(&self, awaited: String) -> MemberError {
        let deadline = &self.call.context.deadline;
        if deadline.stop.is_cancelled() {
            MemberError::Stopped { awaited }
        } else {
            MemberError::TimedOut {
                limit: deadline.limit,
                awaited,
            }
        }
    }
}

#[cfg(test)]
mod tests;
