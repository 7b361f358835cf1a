//! Waits between two passes of a member, until the call ends, and tells what for.

use core::fmt;
use core::time::Duration;

use domain::member::removal;

use super::pass::PAUSE;
use super::{Awaited, Call, Trouble};
use crate::context::retry::Disturbance;
use crate::error::Error;

/// The waits of one change.
pub(super) struct Wait<'a> {
    call: &'a Call<'a>,
    member: &'a str,
    /// What was told last.
    told: String,
    disturbance: Disturbance,
    /// How many steps had been taken after the last pass.
    steps: u32,
}

impl<'a> Wait<'a> {
    pub(super) fn new(call: &'a Call<'a>, member: &'a str) -> Self {
        Self {
            call,
            member,
            told: String::new(),
            disturbance: Disturbance::default(),
            steps: 0,
        }
    }

    /// Notes how many steps were taken so far. A new step ends a disturbance, however long the step has taken.
    pub(super) fn came_to(&mut self, steps: u32) {
        if steps > self.steps {
            self.disturbance.is_over();
        }
        self.steps = steps;
    }

    /// Waits a moment for what a pass waits for.
    pub(super) async fn for_(
        &mut self,
        awaited: &impl fmt::Display,
        state: &str,
        time: Duration,
    ) -> Result<(), Trouble> {
        self.disturbance.is_over();
        self.pause(awaited.to_string(), state, time).await
    }

    /// Waits a moment after an error that may pass by itself. Every other error, and one that stays, is returned.
    pub(super) async fn for_calm(&mut self, error: Error) -> Result<(), Trouble> {
        if let Error::MemberStopped { before, .. } = &error {
            return Err(self.ended(format!("the next step was to {before}")));
        }
        match error.may_pass() && !self.disturbance.lasts() {
            true => self.pause(error.told(), "disturbed", PAUSE).await,
            false => Err(Trouble::Failed(error)),
        }
    }

    /// Waits a moment for a server that is in a cluster. The cluster may be choosing its leader; it may also be gone.
    pub(super) async fn for_cluster(&mut self) -> Result<(), Trouble> {
        let waiting = removal::Waiting::Cluster;
        match self.disturbance.lasts() {
            true => Err(Trouble::NoCluster),
            false => self.pause(waiting.to_string(), waiting.word(), PAUSE).await,
        }
    }

    async fn pause(&mut self, why: String, state: &str, time: Duration) -> Result<(), Trouble> {
        if self.told != why {
            (self.call.on_wait)(&Awaited {
                member: self.member,
                state,
                why: &why,
            });
            self.told.clone_from(&why);
        }
        let ends = self.call.ends;
        tokio::select! {
            biased;
            () = ends.come() => Err(self.ended(why)),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    fn ended(&self, awaited: String) -> Trouble {
        let ends = self.call.ends;
        match ends.stop.is_cancelled() {
            true => Trouble::Stopped { awaited },
            false => Trouble::TimedOut {
                limit: ends.limit,
                awaited,
            },
        }
    }
}

#[cfg(test)]
mod tests;
