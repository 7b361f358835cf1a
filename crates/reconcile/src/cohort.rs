//! Keeps the new apps of one apply in step, so that they share their lists (`together.rs`).
//!
//! Creates end one after the other. If each app looked at once, Incus would build a list of all instances for each of them.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::ends::Ends;

/// An app waits for the others as long as its own steps took, and at most so long.
const LONGEST_WAIT: Duration = Duration::from_secs(2);

/// The new apps of one process. Each one holds a receiver while it executes steps.
#[derive(Default)]
pub(crate) struct Cohort(watch::Sender<()>);

/// One app that executes steps.
pub(crate) struct Busy<'a> {
    cohort: &'a Cohort,
    since: Instant,
    mark: watch::Receiver<()>,
}

impl Cohort {
    /// An app begins to execute steps.
    pub(crate) fn begin(&self) -> Busy<'_> {
        Busy {
            cohort: self,
            since: Instant::now(),
            mark: self.0.subscribe(),
        }
    }
}

impl Busy<'_> {
    /// The app has executed its steps, and waits for those of the others.
    pub(crate) async fn end(self, ends: &Ends) {
        drop(self.mark);
        tokio::select! {
            biased;
            () = self.cohort.0.closed() => {}
            () = sleep(self.since.elapsed().min(LONGEST_WAIT)) => {}
            () = ends.come() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio_util::sync::CancellationToken;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn apps_wait_for_each_other_but_not_for_a_slow_one() {
        let (cohort, ends) = (
            Cohort::default(),
            Ends::new(CancellationToken::new(), Duration::from_secs(900)),
        );
        let app = async |seconds| {
            let (busy, since) = (cohort.begin(), Instant::now());
            sleep(Duration::from_secs(seconds)).await;
            busy.end(&ends).await;
            since.elapsed().as_secs()
        };
        assert_eq!(join_all([3, 4].map(&app)).await, [4, 4]);
        assert_eq!(join_all([1, 5, 60].map(&app)).await, [2, 7, 60]);
    }
}
