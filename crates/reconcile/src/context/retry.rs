//! Retries transient errors for a limited time, so that a brief outage doesn't fail an apply. Rollout steps are not
//! retried here: the next observation shows their result, and `domain` counts their failures.

use core::time::Duration;

use domain_workloads::rollout::PROBE_INTERVAL;
use tokio::time::{Instant, sleep};

use crate::context::fence::Fence;
use crate::error::Error;

/// How long to retry. An election of the database leader or a server restart takes only some seconds.
const RETRY_TIME: Duration = Duration::from_secs(30);

/// How long a snapshot may keep a workload frozen.
const THAW_TIMEOUT: Duration = Duration::from_secs(60);

/// Tracks how long requests have been failing without a success.
#[derive(Debug, Default)]
pub(crate) struct RetryBudget {
    since: Option<Instant>,
}

impl RetryBudget {
    /// Sleeps briefly after a transient error. Returns the error if it is permanent or the budget is used up.
    pub(crate) async fn backoff(&mut self, error: Error) -> Result<(), Error> {
        let is_exhausted = self.is_exhausted();
        if !error.is_transient() || is_exhausted {
            return Err(error);
        }
        sleep(PROBE_INTERVAL).await;
        Ok(())
    }

    /// Starts the timer if needed. Returns whether errors have lasted for [`RETRY_TIME`].
    pub(crate) fn is_exhausted(&mut self) -> bool {
        let since = *self.since.get_or_insert_with(Instant::now);
        since.elapsed() >= RETRY_TIME
    }

    #[cfg(test)]
    pub(crate) fn used_for(time: Duration) -> Self {
        Self {
            since: Instant::now().checked_sub(time),
        }
    }

    /// Resets the timer after a success.
    pub(crate) fn reset(&mut self) {
        self.since = None;
    }
}

/// Calls `ask`, which must be idempotent, and retries transient errors for up to [`RETRY_TIME`].
pub async fn retry_transient<T, F>(mut ask: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let mut retries = RetryBudget::default();
    loop {
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(error) => retries.backoff(error).await?,
        }
    }
}

/// Calls `exec` until the workload is no longer frozen, for up to [`THAW_TIMEOUT`] and within the caller's deadline.
/// Checks the fence before each retry. A refused command has not run, so it needn't be idempotent.
pub(crate) async fn retry_frozen<T, E, F>(
    fence: &Fence<'_>,
    mut exec: impl FnMut() -> F,
) -> Result<T, Error>
where
    E: Into<Error>,
    F: Future<Output = Result<T, E>>,
{
    let began = Instant::now();
    loop {
        match exec().await.map_err(Into::into) {
            Err(Error::Incus(error))
                if error.is_instance_frozen()
                    && began.elapsed() < THAW_TIMEOUT
                    && !fence.context.deadline.is_expired() => {}
            result => return result,
        }
        sleep(PROBE_INTERVAL).await;
        fence.check_now().await?;
    }
}

#[cfg(test)]
mod tests {
    use incus::Endpoint;

    use super::*;

    fn refused(code: u16) -> Error {
        let error = incus::Error::Refused {
            doing: "listing the instances".to_owned(),
            endpoint: Endpoint::parse("unix:///run/i").expect("an endpoint"),
            code,
            message: "no".to_owned(),
        };
        error.into()
    }

    /// Requests are retried while the server restarts, but a permanent error is returned at once.
    #[tokio::test]
    async fn retries_only_transient_errors() {
        for (code, expected) in [(503, 2), (400, 1)] {
            let mut asked = 0;
            let answer = retry_transient(|| {
                asked += 1;
                let answer = match asked {
                    1 => Err(refused(code)),
                    _ => Ok(()),
                };
                core::future::ready(answer)
            });
            assert_eq!(answer.await.is_ok(), expected == 2, "{code}");
            assert_eq!(asked, expected, "{code}");
        }
    }

    #[tokio::test]
    async fn returns_the_error_once_the_budget_is_used_up() {
        let mut retries = RetryBudget::used_for(RETRY_TIME);
        assert!(retries.backoff(refused(503)).await.is_err());
        retries.reset();
        assert!(retries.backoff(refused(503)).await.is_ok());
    }
}
