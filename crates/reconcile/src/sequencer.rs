//! Lets concurrent work follow an [`Order`]: the work of an item begins once that of the items which it awaits is ended.

use std::collections::BTreeMap;

use domain_fleet::needs::Order;
use tokio::sync::watch;

/// The progress of one order. The caller must run each of its items, or those after it wait forever.
pub struct Sequencer<'a, T = String> {
    order: &'a Order<T>,
    /// The items that have ended, each with whether it has succeeded.
    ended: watch::Sender<BTreeMap<T, bool>>,
}

impl<'a, T: Ord + Clone> Sequencer<'a, T> {
    pub fn new(order: &'a Order<T>) -> Self {
        Self {
            order,
            ended: watch::Sender::default(),
        }
    }

    /// Runs `work` once all that `item` awaits has ended, also if that has failed.
    pub async fn run<R>(&self, item: &T, work: impl Future<Output = R>) -> R {
        self.wait(item).await;
        let result = work.await;
        self.end(item, true);
        result
    }

    /// Like [`Self::run`], but returns `None` if the work of an awaited item has failed or was skipped.
    pub async fn run_unless_failed<R, E>(
        &self,
        item: &T,
        work: impl Future<Output = Result<R, E>>,
    ) -> Option<Result<R, E>> {
        let result = if self.wait(item).await {
            Some(work.await)
        } else {
            None
        };
        self.end(item, matches!(result, Some(Ok(_))));
        result
    }

    /// Lets the items that wait for `item` begin.
    fn end(&self, item: &T, has_succeeded: bool) {
        self.ended.send_modify(|ended| {
            ended.insert(item.clone(), has_succeeded);
        });
    }

    /// Waits for all that `item` awaits. Returns whether all of that has succeeded.
    async fn wait(&self, item: &T) -> bool {
        let (mut progress, awaited) = (self.ended.subscribe(), || self.order.awaited_by(item));
        let ended = progress.wait_for(|ended| awaited().all(|one| ended.contains_key(one)));
        ended
            .await
            .is_ok_and(|ended| awaited().all(|one| ended[one]))
    }
}
