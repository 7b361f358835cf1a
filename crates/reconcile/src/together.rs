//! Reads that apps which are applied side by side ask for at the same time, and that are made once for all of them.
//!
//! Before: a pass, or a look at the fleet store. After: `incus`. A caller gets the answer to a request that was sent after its
//! call, so it sees all its own writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// While several apps ask, a read waits for more of them: twice as long as the last one took, within these limits. Otherwise
/// Incus would build lists without a break, and create workloads more slowly.
const SHORTEST_GATHERING: Duration = Duration::from_millis(20);
const LONGEST_GATHERING: Duration = Duration::from_millis(300);

/// Reads stop waiting so long after two callers last asked at the same time.
const COMPANY: Duration = Duration::from_secs(15);

/// One kind of read, of which one is on its way at a time.
pub(crate) struct Together<T> {
    /// How many have been sent.
    sent: AtomicU64,
    last: Mutex<Last<T>>,
}

/// The read that has ended last.
struct Last<T> {
    /// As the how-many-th it was sent.
    number: u64,
    /// When two callers last asked at the same time.
    shared_at: Option<Instant>,
    /// How long the server took.
    took: Duration,
    /// None if it failed.
    answer: Option<Arc<T>>,
}

impl<T> Default for Together<T> {
    fn default() -> Self {
        Self {
            sent: AtomicU64::new(0),
            last: Mutex::new(Last {
                number: 0,
                shared_at: None,
                took: Duration::ZERO,
                answer: None,
            }),
        }
    }
}

impl<T> Together<T> {
    /// The answer to the last one, however long ago; `None` before the first.
    pub(crate) async fn last(&self) -> Option<Arc<T>> {
        self.last.lock().await.answer.clone()
    }

    /// The answer to `ask`, or to that of another one which was sent after this call has begun.
    ///
    /// # Errors
    /// Those of `ask`. After a failure each waiting caller asks for itself, all at once. Otherwise they would wait for a dead
    /// endpoint one after the other.
    pub(crate) async fn read<E>(
        &self,
        ask: impl Future<Output = Result<T, E>>,
    ) -> Result<Arc<T>, E> {
        let before = self.sent.load(Ordering::SeqCst);
        let is_busy = self.last.try_lock().is_err();
        let mut last = self.last.lock().await;
        if is_busy {
            last.shared_at = Some(Instant::now());
        }
        if last.number > before {
            if let Some(answer) = &last.answer {
                return Ok(Arc::clone(answer));
            }
            drop(last);
            return ask.await.map(Arc::new);
        }
        if last.shared_at.is_some_and(|at| at.elapsed() < COMPANY) {
            tokio::time::sleep((last.took * 2).clamp(SHORTEST_GATHERING, LONGEST_GATHERING)).await;
        }
        let number = self.sent.fetch_add(1, Ordering::SeqCst) + 1;
        // Two long lists are never kept at the same time.
        last.answer = None;
        let sent_at = Instant::now();
        let answer = ask.await.map(Arc::new);
        *last = Last {
            number,
            shared_at: last.shared_at,
            took: sent_at.elapsed(),
            answer: answer.as_ref().ok().map(Arc::clone),
        };
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use futures_util::future::join_all;

    use super::*;

    /// A server whose answers are numbered, and take a while.
    #[derive(Default)]
    struct Server {
        asked: AtomicU64,
    }

    impl Server {
        async fn answer(&self) -> Result<u64, String> {
            let number = self.asked.fetch_add(1, Ordering::SeqCst) + 1;
            tokio::task::yield_now().await;
            Ok(number)
        }

        async fn refusal(&self) -> Result<u64, String> {
            self.answer()
                .await
                .and_then(|number| Err(number.to_string()))
        }
    }

    #[tokio::test]
    async fn those_who_ask_while_a_read_is_on_its_way_share_the_next_one() {
        let (together, server) = (Together::default(), Server::default());
        let reads = (0..10).map(|_| together.read(server.answer()));
        let answers = join_all(reads)
            .await
            .into_iter()
            .map(|one| one.map(|answer| *answer));
        let mut expected = vec![Ok(2); 10];
        expected[0] = Ok(1);
        // All ten have asked before the first read was sent or while it was on its way.
        assert!(server.asked.load(Ordering::SeqCst) <= 2);
        let answers: Vec<_> = answers.collect();
        assert!(
            answers == expected || answers == vec![Ok(1); 10],
            "{answers:?}"
        );
    }

    #[tokio::test]
    async fn nobody_gets_an_answer_from_before_it_asked() {
        let (together, server) = (Together::default(), Server::default());
        for number in 1..4 {
            assert_eq!(
                together.read(server.answer()).await.map(|answer| *answer),
                Ok(number)
            );
        }
    }

    #[tokio::test]
    async fn a_failure_is_told_to_nobody_else() {
        let (together, server) = (Together::default(), Server::default());
        let (first, second, third) = tokio::join!(
            together.read(server.answer()),
            together.read(server.refusal()),
            together.read(server.answer()),
        );
        assert!(first.is_ok() && third.is_ok());
        assert_eq!(second, Err("2".to_owned()));
    }

    #[tokio::test]
    async fn a_read_that_is_given_up_keeps_nobody_waiting() {
        let (together, server) = (Together::<u64>::default(), Server::default());
        let never = core::future::pending::<Result<u64, String>>();
        tokio::select! {
            biased;
            _ = together.read(never) => panic!("it has no answer"),
            () = tokio::task::yield_now() => {}
        }
        assert_eq!(
            together.read(server.answer()).await.map(|answer| *answer),
            Ok(1)
        );
    }
}
