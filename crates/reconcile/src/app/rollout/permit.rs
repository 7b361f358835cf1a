//! Turns: so many apps change workloads at a time, and the others wait.
//!
//! Before: a pass has decided. After: it records and executes the decision, or looks again if it had to wait.

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::context::deadline::Deadline;

/// One app's turn, which it has or not.
pub(super) struct Permit<'a> {
    steps: &'a Semaphore,
    held: Option<SemaphorePermit<'a>>,
}

impl<'a> Permit<'a> {
    pub(super) fn new(steps: &'a Semaphore) -> Self {
        Self { steps, held: None }
    }

    /// Whether what was decided may be done. If not, it was waited, for the turn or until it is over: what has been seen is
    /// old by now, and is to be looked at again, with the turn in hand.
    ///
    /// The turn comes before the record. A wait after the record would let a newer apply finish before this one executes its
    /// steps.
    pub(super) async fn acquire(&mut self, deadline: &Deadline) -> bool {
        if self.held.is_none() {
            self.held = self.steps.try_acquire().ok();
        }
        if self.held.is_some() {
            return true;
        }
        tokio::select! {
            biased;
            // It is never closed.
            free = self.steps.acquire() => self.held = free.ok(),
            () = deadline.expired() => {}
        }
        false
    }

    /// Lets the next one have it.
    pub(super) fn release(&mut self) {
        self.held = None;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio_util::sync::CancellationToken;

    use super::*;

    /// An app that had to wait looks again before it acts, and waits no longer than its timeout.
    #[tokio::test]
    async fn a_turn_that_was_waited_for_begins_with_another_look() {
        let steps = Semaphore::new(1);
        let deadline = Deadline::new(CancellationToken::new(), Duration::from_millis(50));
        let (mut one, mut other) = (Permit::new(&steps), Permit::new(&steps));
        assert!(one.acquire(&deadline).await && one.acquire(&deadline).await);
        let (had_to_look, ()) = tokio::join!(other.acquire(&deadline), async { one.release() });
        assert!(!had_to_look && other.acquire(&deadline).await);
        assert!(!one.acquire(&deadline).await, "the limit has come");
        assert!(!one.acquire(&deadline).await, "and it has no turn");
    }
}
