//! Keeps the apps of one process in step, so that they share their lists (`together.rs`).
//!
//! Requests that begin together end one after the other. If each app continued at once, Incus would build a list for each one.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// An app waits for the others twice as long as its own work took, within these limits.
const SHORTEST_WAIT: Duration = Duration::from_secs(1);
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// The apps that do one kind of work. Each one holds a receiver meanwhile.
#[derive(Default)]
pub(crate) struct Cohort(watch::Sender<()>);

/// One app at work.
pub(crate) struct Busy<'a> {
    cohort: &'a Cohort,
    since: Instant,
    mark: watch::Receiver<()>,
}

impl Cohort {
    /// An app begins its work.
    pub(crate) fn begin(&self) -> Busy<'_> {
        Busy {
            cohort: self,
            since: Instant::now(),
            mark: self.0.subscribe(),
        }
    }
}

impl Busy<'_> {
    /// The app has done its work, and waits until the others have done theirs.
    pub(crate) async fn end(self) {
        drop(self.mark);
        let wait = (self.since.elapsed() * 2).clamp(SHORTEST_WAIT, LONGEST_WAIT);
        let _ = timeout(wait, self.cohort.0.closed()).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn apps_wait_for_each_other_but_not_for_a_slow_one() {
        let cohort = Cohort::default();
        let app = async |milliseconds| {
            let (busy, since) = (cohort.begin(), Instant::now());
            sleep(Duration::from_millis(milliseconds)).await;
            busy.end().await;
            since.elapsed().as_millis()
        };
        assert_eq!(join_all([10].map(&app)).await, [10]);
        assert_eq!(join_all([10, 500].map(&app)).await, [500; 2]);
        assert_eq!(join_all([2000, 5500].map(&app)).await, [5500; 2]);
        assert_eq!(
            join_all([10, 5000, 60_000].map(&app)).await,
            [1010, 10_000, 60_000]
        );
    }
}
