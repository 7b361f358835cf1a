//! Cancellation and timeout of a call.
//!
//! The caller creates one [`Deadline`]. When it expires, publishing, image pulls and rollouts stop at a safe point. The
//! next apply continues from the stored rollout record, and Incus finishes running operations on its own.

use core::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::error::Error;

/// How long a running step may continue after the deadline. This exceeds a workload's usual shutdown time, so most
/// steps finish. A limit is needed because Incus operations have no timeout of their own.
const STEP_GRACE: Duration = Duration::from_secs(40);

/// A timeout combined with a cancellation token.
#[derive(Debug, Clone)]
pub struct Deadline {
    pub stop: CancellationToken,
    pub(crate) expires_at: Instant,
    pub(crate) limit: Duration,
}

impl Deadline {
    /// Creates a deadline that expires after `limit`, or when `stop` is cancelled. An agent that loses its role also
    /// cancels `stop`.
    pub fn new(stop: CancellationToken, limit: Duration) -> Self {
        let now = Instant::now();
        // Treat a limit that overflows the clock as unlimited.
        let expires_at = now
            .checked_add(limit)
            .unwrap_or_else(|| now + Duration::from_secs(u64::from(u32::MAX)));
        Self {
            stop,
            expires_at,
            limit,
        }
    }

    /// Returns the short deadline for a rollback that runs after the apply's own deadline has expired.
    pub(crate) fn for_rollback() -> Self {
        Self::new(CancellationToken::new(), STEP_GRACE)
    }

    /// Whether the call was cancelled or has timed out.
    pub(crate) fn is_expired(&self) -> bool {
        self.stop.is_cancelled() || Instant::now() >= self.expires_at
    }

    /// Fails if the deadline has expired. `app` and `phase` go into the error message.
    pub(crate) fn check(&self, app: &str, phase: &'static str) -> Result<(), Error> {
        if self.is_expired() {
            return Err(self.error(app, phase));
        }
        Ok(())
    }

    /// Returns the cancellation or timeout error for `app` in `phase`.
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

    /// Awaits `waiting` until the deadline expires. The future must be safe to cancel.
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

    /// Waits until the deadline expires.
    pub(crate) async fn expired(&self) {
        let left = self.expires_at.saturating_duration_since(Instant::now());
        tokio::select! {
            biased;
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(left) => {}
        }
    }

    /// Runs a step. Returns `None` if the deadline had already expired, or if the step outlasts it by [`STEP_GRACE`].
    /// Incus then finishes the operation on its own.
    pub async fn run_step<T>(&self, step: impl Future<Output = T>) -> Option<T> {
        if self.is_expired() {
            return None;
        }
        self.run_with_grace(STEP_GRACE, step).await
    }

    async fn run_with_grace<T>(&self, grace: Duration, step: impl Future<Output = T>) -> Option<T> {
        let too_late = async {
            self.expired().await;
            tokio::time::sleep(grace).await;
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

    /// After the deadline, a hanging step is abandoned, but a short step still finishes.
    #[tokio::test]
    async fn abandons_a_hanging_step_after_the_grace_period() {
        let never = core::future::pending::<()>;
        for (limit, is_stopped) in [(HOUR, true), (MOMENT, false)] {
            let deadline = deadline(limit, is_stopped);
            assert_eq!(deadline.run_with_grace(MOMENT, never()).await, None);
            let soon = tokio::time::sleep(MOMENT);
            assert_eq!(deadline.run_with_grace(HOUR, soon).await, Some(()));
        }
    }

    #[tokio::test]
    async fn starts_no_step_after_the_deadline() {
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
