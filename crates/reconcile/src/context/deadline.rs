//! When a call ends before its work is done: the user stopped it, or its time limit has passed.
//!
//! The caller creates one [`Deadline`] when the call begins, and everything below asks it: publishing, pulling an image, waiting
//! for a turn, and the steps of a rollout. Each of them stops at a safe point. Decisions are recorded by then, Incus finishes
//! the operations that have begun, and the next apply continues from there.

use core::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::error::Error;

/// How long a running step may continue after the call has ended. It is longer than the time in which a workload stops by
/// itself, so most steps finish. Incus operations have no time limit of their own.
const STEP_GRACE: Duration = Duration::from_secs(40);

/// What ends a call.
#[derive(Debug, Clone)]
pub struct Deadline {
    pub(crate) stop: CancellationToken,
    pub(crate) expires_at: Instant,
    pub(crate) limit: Duration,
}

impl Deadline {
    /// A call that begins now: it ends after `limit`, or when `stop` is cancelled. An executor that loses the right to act
    /// cancels `stop` as well.
    pub fn new(stop: CancellationToken, limit: Duration) -> Self {
        let now = Instant::now();
        // A limit that no clock can hold is none.
        let give_up_at = now
            .checked_add(limit)
            .unwrap_or_else(|| now + Duration::from_secs(u64::from(u32::MAX)));
        Self {
            stop,
            expires_at: give_up_at,
            limit,
        }
    }

    /// For what an apply that is over still has to do, as for a step that it has begun.
    pub(crate) fn for_rollback() -> Self {
        Self::new(CancellationToken::new(), STEP_GRACE)
    }

    /// Whether it is over: no further step is begun.
    pub(crate) fn is_expired(&self) -> bool {
        self.stop.is_cancelled() || Instant::now() >= self.expires_at
    }

    /// An error if the call has ended. `phase` says what `app` was doing, for the message.
    pub(crate) fn check(&self, app: &str, phase: &'static str) -> Result<(), Error> {
        if self.is_expired() {
            return Err(self.error(app, phase));
        }
        Ok(())
    }

    /// The error of a call that has ended while `app` was `phase`.
    pub(crate) fn error(&self, app: &str, phase: &'static str) -> Error {
        let app = app.to_owned();
        if self.stop.is_cancelled() {
            return Error::Stopped { app, phase };
        }
        Error::TimedOut {
            app,
            phase,
            limit: self.limit,
        }
    }

    /// Waits for `waiting`, which changes nothing, but not beyond the end of the call.
    pub(crate) async fn wait_for<T>(
        &self,
        app: &str,
        phase: &'static str,
        waiting: impl Future<Output = T>,
    ) -> Result<T, Error> {
        tokio::select! {
            biased;
            done = waiting => Ok(done),
            () = self.expired() => Err(self.error(app, phase)),
        }
    }

    /// Waits until it is over.
    pub(crate) async fn expired(&self) {
        let left = self.expires_at.saturating_duration_since(Instant::now());
        tokio::select! {
            biased;
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(left) => {}
        }
    }

    /// What comes of a step. None: it was not begun, because it is over; or that was too long ago, and it is left to Incus.
    pub(crate) async fn run_step<T>(&self, step: impl Future<Output = T>) -> Option<T> {
        if self.is_expired() {
            return None;
        }
        self.run_with_grace(STEP_GRACE, step).await
    }

    async fn run_with_grace<T>(
        &self,
        patience: Duration,
        step: impl Future<Output = T>,
    ) -> Option<T> {
        let too_late = async {
            self.expired().await;
            tokio::time::sleep(patience).await;
        };
        tokio::select! {
            biased;
            done = step => Some(done),
            () = too_late => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);
    const MOMENT: Duration = Duration::from_millis(20);

    fn deadline(limit: Duration, is_stopped: bool) -> Deadline {
        let stop = CancellationToken::new();
        if is_stopped {
            stop.cancel();
        }
        Deadline::new(stop, limit)
    }

    /// An operation that Incus never ends is not followed for ever, and what is about to end does.
    #[tokio::test]
    async fn what_never_ends_is_left_to_incus_when_the_apply_is_over() {
        let never = core::future::pending::<()>;
        for (limit, is_stopped) in [(HOUR, true), (MOMENT, false)] {
            let deadline = deadline(limit, is_stopped);
            assert_eq!(deadline.run_with_grace(MOMENT, never()).await, None);
            let soon = tokio::time::sleep(MOMENT);
            assert_eq!(deadline.run_with_grace(HOUR, soon).await, Some(()));
        }
    }

    /// Between two steps of a pass it is safe to end.
    #[tokio::test]
    async fn no_step_is_begun_when_the_apply_is_over() {
        for (limit, is_stopped, begins) in [
            (HOUR, false, true),
            (HOUR, true, false),
            (Duration::ZERO, false, false),
        ] {
            let mut begun = false;
            deadline(limit, is_stopped)
                .run_step(async { begun = true })
                .await;
            assert_eq!(begun, begins, "{limit:?} {is_stopped}");
        }
    }
}
