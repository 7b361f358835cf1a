//! Lets concurrent work follow an [`Order`]: the work of an item begins once that of the items which it awaits is over.

use std::collections::BTreeMap;

use domain_fleet::needs::Order;
use tokio::sync::watch;

/// The progress of one order. Each of its items must take its turn, or those after it wait forever.
pub struct Turns<'a, T = String> {
    order: &'a Order<T>,
    /// The items whose turn is over, each with whether it has succeeded.
    over: watch::Sender<BTreeMap<T, bool>>,
}

impl<'a, T: Ord + Clone> Turns<'a, T> {
    pub fn new(order: &'a Order<T>) -> Self {
        Self {
            order,
            over: watch::Sender::default(),
        }
    }

    /// Runs `work` in the turn of `item`, also if the work before it has failed.
    pub async fn take<R>(&self, item: &T, work: impl Future<Output = R>) -> R {
        self.wait(item).await;
        let result = work.await;
        self.end(item, true);
        result
    }

    /// Runs `work` in the turn of `item`. Returns `None` instead if the work of an awaited item has failed or was left out.
    pub async fn take_unless_failed<R, E>(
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

    /// Lets the items that wait for `item` begin, even if its work goes on.
    pub(crate) fn end(&self, item: &T, has_succeeded: bool) {
        self.over.send_modify(|over| {
            over.entry(item.clone()).or_insert(has_succeeded);
        });
    }

    /// Waits for the turn of `item`. Returns whether all that it has waited for have succeeded.
    async fn wait(&self, item: &T) -> bool {
        let (mut progress, awaited) = (self.over.subscribe(), || self.order.awaited_by(item));
        let over = progress.wait_for(|over| awaited().all(|one| over.contains_key(one)));
        over.await.is_ok_and(|over| awaited().all(|one| over[one]))
    }
}
