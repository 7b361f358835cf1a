//! Limits how many apps change workloads at the same time.

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::context::deadline::Deadline;

/// One app's handle to the semaphore that limits concurrent rollouts. `held` is the app's permit, if it has one.
pub(super) struct Permit<'a> {
    steps: &'a Semaphore,
    held: Option<SemaphorePermit<'a>>,
}

impl<'a> Permit<'a> {
    pub(super) fn new(steps: &'a Semaphore) -> Self {
        Self { steps, held: None }
    }

    /// Returns true if this app has a permit or gets one at once. Otherwise waits for a permit or the deadline, and
    /// returns false. The caller must then read the app again, because its decision is stale.
    ///
    /// Call this before writing the rollout record. Otherwise a newer apply could finish during the wait, and this
    /// apply would then execute outdated steps.
    pub(super) async fn acquire(&mut self, deadline: &Deadline) -> bool {
        if self.held.is_none() {
            self.held = self.steps.try_acquire().ok();
        }
        if self.held.is_some() {
            return true;
        }
        tokio::select! {
            biased;
            // The semaphore is never closed.
            free = self.steps.acquire() => self.held = free.ok(),
            () = deadline.expired() => {}
        }
        false
    }

    pub(super) fn release(&mut self) {
        self.held = None;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio_util::sync::CancellationToken;

    use super::*;

    /// After a wait, `acquire` returns false so that the caller reads the app again. The deadline ends the wait.
    #[tokio::test]
    async fn acquire_returns_false_after_waiting() {
        let steps = Semaphore::new(1);
        let deadline = Deadline::new(CancellationToken::new(), Duration::from_millis(50));
        let (mut one, mut other) = (Permit::new(&steps), Permit::new(&steps));
        assert!(one.acquire(&deadline).await && one.acquire(&deadline).await);
        let (is_fresh, ()) = tokio::join!(other.acquire(&deadline), async { one.release() });
        assert!(!is_fresh && other.acquire(&deadline).await);
        assert!(!one.acquire(&deadline).await, "the deadline has expired");
        assert!(!one.acquire(&deadline).await, "no permit is held");
    }
}
