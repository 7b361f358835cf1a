//! Calm: a cluster that is busy with itself, or that is away for a moment, ends no apply.
//!
//! Before: a read or a write of the fleet project has failed. After: the caller repeats it for a limited time. Failed steps are
//! counted instead (`domain::app::rollout::step_results`), because the next look shows their result.

use core::time::Duration;

use domain::app::rollout::PROBE_INTERVAL;
use tokio::time::{Instant, sleep};

use crate::error::Error;

/// A cluster that loses its database leader refuses for some seconds, and a server that is restarted is away for as long;
/// one that does so for longer is not waited for.
const RETRY_TIME: Duration = Duration::from_secs(30);

/// A disturbance that lasts, or none.
#[derive(Debug, Default)]
pub(crate) struct RetryBudget {
    since: Option<Instant>,
}

impl RetryBudget {
    /// Waits a moment after an error that may pass by itself; one that stays, or that will not pass, is handed back.
    pub(crate) async fn backoff(&mut self, error: Error) -> Result<(), Error> {
        let lasts = self.is_exhausted();
        if !error.is_transient() || lasts {
            return Err(error);
        }
        sleep(PROBE_INTERVAL).await;
        Ok(())
    }

    /// Notes an error, and whether there have been nothing but errors for too long.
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

    /// There was an answer.
    pub(crate) fn reset(&mut self) {
        self.since = None;
    }
}

/// The answer to what may be asked twice, once the cluster is calm.
///
/// # Errors
/// What will not pass by itself, or has not for [`RETRY_TIME`].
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

    /// An apply asks a restarting server again, and reports a final refusal at once.
    #[tokio::test]
    async fn what_may_pass_is_waited_out() {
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

    /// An apply reports a cluster that is gone, even if it has answered in between.
    #[tokio::test]
    async fn what_stays_is_handed_back() {
        let mut retries = RetryBudget::used_for(RETRY_TIME);
        assert!(retries.backoff(refused(503)).await.is_err());
        retries.reset();
        assert!(retries.backoff(refused(503)).await.is_ok());
    }
}
