//! Lets one call wait for the other calls of this process.
//!
//! OpenTofu runs independent resources concurrently, and doesn't tell a provider which ones are yet to come. So a call
//! that needs the result of another one waits while others run, and gives up when the process has become idle.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

/// The process counts as idle when no call has begun for this long after the last one.
const IDLE_TIME: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Activity(watch::Sender<Counts>);

#[derive(Default, Clone, Copy)]
struct Counts {
    running: usize,
    progress: u64,
}

/// A running call. Dropping it ends the call.
pub(crate) struct Running<'a>(&'a Activity);

impl Activity {
    pub(crate) fn begin(&self) -> Running<'_> {
        self.0.send_modify(|counts| counts.running += 1);
        Running(self)
    }

    /// Tells the waiting calls that something has changed for them.
    pub(crate) fn advance(&self) {
        self.0.send_modify(|counts| counts.progress += 1);
    }

    /// Returns a number that grows with each [`Activity::advance`].
    pub(crate) fn progress(&self) -> u64 {
        self.0.borrow().progress
    }

    /// Waits until the progress exceeds `seen`. Returns `false` if the process becomes idle first.
    pub(crate) async fn wait(&self, seen: u64) -> bool {
        let mut counts = self.0.subscribe();
        loop {
            let Counts { running, progress } = *counts.borrow_and_update();
            if progress > seen {
                return true;
            }
            if timeout(IDLE_TIME, counts.changed()).await.is_err() && running == 0 {
                return false;
            }
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|counts| counts.running -= 1);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_for_a_slow_call_but_not_for_an_idle_process() {
        let activity = Activity::default();
        assert!(!activity.wait(activity.progress()).await);
        let slow = async {
            let _running = activity.begin();
            sleep(Duration::from_secs(600)).await;
            activity.advance();
        };
        assert_eq!(tokio::join!(activity.wait(0), slow), (true, ()));
    }
}
