//! A priority queue that lets one member change run at a time in this process. `domain_machines::member::order` sets the
//! priority.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_machines::member::order::{self, Change};
use tokio::sync::Notify;

use crate::app::arrival::Arrivals;
use crate::context::deadline::Deadline;

/// Coordinates the joins, updates and removals of members that this process is running.
#[derive(Default)]
pub struct Changes {
    queue: Mutex<Queue>,
    moved: Notify,
    bootstrap_failed: AtomicBool,
    leaving: AtomicUsize,
    /// Brings per-node apps to new members.
    pub(super) arrivals: Arrivals,
}

/// A guard that counts a removal as in progress, also between its passes.
pub(super) struct Leaving<'a> {
    changes: &'a Changes,
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        self.changes.leaving.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug, Default)]
struct Queue {
    waiting: Vec<Change>,
    is_taken: bool,
}

impl Queue {
    fn leave(&mut self, change: &Change) {
        if let Some(at) = self.waiting.iter().position(|one| one == change) {
            self.waiting.swap_remove(at);
        }
    }
}

/// The exclusive right to change a cluster's members, released on drop.
pub(super) struct ChangePermit<'a> {
    changes: &'a Changes,
    has_waited: bool,
}

impl ChangePermit<'_> {
    /// Whether the caller had to wait for another change to release the permit.
    pub(super) fn has_waited(&self) -> bool {
        self.has_waited
    }
}

impl core::fmt::Debug for Changes {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.debug_struct("Changes").finish_non_exhaustive()
    }
}

impl Changes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Records that the bootstrap has failed, so that the other members stop waiting for the cluster.
    pub(super) fn bootstrap_failed(&self) {
        self.bootstrap_failed.store(true, Ordering::Relaxed);
    }

    /// Clears the failure of an earlier bootstrap.
    pub(super) fn bootstrap_began(&self) {
        self.bootstrap_failed.store(false, Ordering::Relaxed);
    }

    /// Counts a removal as in progress until the guard is dropped.
    pub(super) fn leaving(&self) -> Leaving<'_> {
        self.leaving.fetch_add(1, Ordering::Relaxed);
        Leaving { changes: self }
    }

    /// Whether another removal is in progress besides the caller's.
    pub(super) fn others_leave(&self) -> bool {
        self.leaving.load(Ordering::Relaxed) > 1
    }

    pub(super) fn has_failed(&self) -> bool {
        self.bootstrap_failed.load(Ordering::Relaxed)
    }

    /// Waits for the permit. `None` if the call is cancelled or times out first.
    pub(super) async fn acquire(
        &self,
        change: Change,
        deadline: &Deadline,
    ) -> Option<ChangePermit<'_>> {
        self.queue().waiting.push(change.clone());
        let mut has_waited = false;
        loop {
            // Subscribe before checking, so that a release in between is not missed.
            let moved = self.moved.notified();
            if self.try_acquire(&change) {
                return Some(ChangePermit {
                    changes: self,
                    has_waited,
                });
            }
            has_waited = true;
            tokio::select! {
                () = moved => {}
                () = deadline.expired() => {
                    self.queue().leave(&change);
                    self.moved.notify_waiters();
                    return None;
                }
            }
        }
    }

    fn try_acquire(&self, change: &Change) -> bool {
        let mut queue = self.queue();
        if queue.is_taken || order::first(&queue.waiting) != Some(change) {
            return false;
        }
        queue.is_taken = true;
        queue.leave(change);
        true
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ChangePermit<'_> {
    fn drop(&mut self) {
        self.changes.queue().is_taken = false;
        self.changes.moved.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use core::time::Duration;

    use domain_machines::member::order::Kind;
    use tokio_util::sync::CancellationToken;

    use super::*;

    fn deadline(limit: Duration) -> Deadline {
        Deadline::new(CancellationToken::new(), limit)
    }

    fn change(kind: Kind, name: &str) -> Change {
        Change {
            kind,
            name: name.to_owned(),
        }
    }

    #[tokio::test]
    async fn one_at_a_time_and_the_bootstrap_first() {
        let changes = Arc::new(Changes::new());
        let order = Arc::new(Mutex::new(Vec::new()));
        let hour = deadline(Duration::from_secs(3600));
        let running = changes.acquire(change(Kind::Join, "z"), &hour).await;
        let mut waiting = Vec::new();
        for (kind, name) in [
            (Kind::Remove, "a"),
            (Kind::Join, "c"),
            (Kind::Join, "b"),
            (Kind::Bootstrap, "d"),
        ] {
            let (changes, order) = (Arc::clone(&changes), Arc::clone(&order));
            let hour = hour.clone();
            waiting.push(tokio::spawn(async move {
                let _permit = changes.acquire(change(kind, name), &hour).await;
                order.lock().expect("a list").push(name);
                tokio::task::yield_now().await;
            }));
            tokio::task::yield_now().await;
        }
        assert!(order.lock().expect("a list").is_empty());
        drop(running);
        for one in waiting {
            one.await.expect("the task gets the permit");
        }
        assert_eq!(*order.lock().expect("a list"), ["d", "b", "c", "a"]);
    }
    /// A call that times out must leave the queue, or the calls behind it would wait forever.
    #[tokio::test]
    async fn timed_out_call_leaves_the_queue() {
        let changes = Changes::new();
        let hour = deadline(Duration::from_secs(3600));
        let running = changes.acquire(change(Kind::Remove, "a"), &hour).await;
        let moment = deadline(Duration::from_millis(5));
        let late = changes.acquire(change(Kind::Bootstrap, "b"), &moment).await;
        assert!(running.is_some() && late.is_none());
        drop(running);
        assert!(
            changes
                .acquire(change(Kind::Join, "c"), &hour)
                .await
                .is_some()
        );
    }
}
