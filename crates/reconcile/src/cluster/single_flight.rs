//! Apps that are applied at the same time share their lists.
//!
//! A caller gets the answer to a request that was sent after its call, so it sees all its own writes. If several apps have
//! asked lately, a read waits until as many have asked again. Otherwise Incus would build lists without a break, and create
//! workloads more slowly.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

/// A read waits for the next caller so many times as long as the last read took, within the limits below. Cheap reads leave
/// first, so late apps catch up at the expensive ones.
const PATIENCE: u32 = 4;
const SHORTEST_WAIT: Duration = Duration::from_millis(20);
const LONGEST_WAIT: Duration = Duration::from_millis(300);

/// How long a read waits for all callers together.
const LONGEST_GATHERING: Duration = Duration::from_secs(1);

/// How long a read remembers the highest number of simultaneous callers.
const MEMORY: Duration = Duration::from_secs(15);

/// One kind of read. At most one request is under way.
pub(crate) struct SingleFlight<T> {
    /// How many requests have been sent.
    sent: AtomicU64,
    /// Each caller holds a receiver until it has its answer. The value is the highest number of receivers, and its time.
    callers: watch::Sender<(usize, Instant)>,
    last: Mutex<Last<T>>,
}

/// The read that has ended last.
struct Last<T> {
    /// Its number among the sent requests.
    number: u64,
    /// How long the server took.
    took: Duration,
    /// None if it failed.
    answer: Option<Arc<T>>,
}

impl<T> Default for SingleFlight<T> {
    fn default() -> Self {
        Self {
            sent: AtomicU64::new(0),
            callers: watch::Sender::new((0, Instant::now())),
            last: Mutex::new(Last {
                number: 0,
                took: Duration::ZERO,
                answer: None,
            }),
        }
    }
}

impl<T> SingleFlight<T> {
    /// The last answer, however old it is; `None` before the first.
    pub(crate) async fn last(&self) -> Option<Arc<T>> {
        self.last.lock().await.answer.clone()
    }

    /// The answer to `ask`, or to another caller's request that was sent after this call began.
    ///
    /// # Errors
    /// Those of `ask`. After a failure each waiting caller asks for itself, all at once. Otherwise they would wait for a dead
    /// endpoint one after the other.
    pub(crate) async fn read<E>(
        &self,
        ask: impl Future<Output = Result<T, E>>,
    ) -> Result<Arc<T>, E> {
        let before = self.sent.load(Ordering::SeqCst);
        let mut caller = self.arrive();
        let mut last = self.last.lock().await;
        if last.number > before {
            if let Some(answer) = &last.answer {
                return Ok(Arc::clone(answer));
            }
            drop(last);
            return ask.await.map(Arc::new);
        }
        let _ = timeout(LONGEST_GATHERING, self.gather(&mut caller, last.took)).await;
        let number = self.sent.fetch_add(1, Ordering::SeqCst) + 1;
        // Two long lists are never kept at the same time.
        last.answer = None;
        let sent_at = Instant::now();
        let answer = ask.await.map(Arc::new);
        *last = Last {
            number,
            took: sent_at.elapsed(),
            answer: answer.as_ref().ok().map(Arc::clone),
        };
        answer
    }

    /// Counts a caller, and wakes the one that gathers.
    fn arrive(&self) -> watch::Receiver<(usize, Instant)> {
        let caller = self.callers.subscribe();
        self.callers.send_modify(|(most, at)| {
            let present = self.callers.receiver_count();
            if present >= *most || at.elapsed() >= MEMORY {
                (*most, *at) = (present, Instant::now());
            }
        });
        caller
    }

    /// Waits until all expected callers are there, or no further one comes.
    async fn gather(&self, caller: &mut watch::Receiver<(usize, Instant)>, took: Duration) {
        let wait = (took * PATIENCE).clamp(SHORTEST_WAIT, LONGEST_WAIT);
        loop {
            let (most, _) = *caller.borrow_and_update();
            if self.callers.receiver_count() >= most
                || timeout(wait, caller.changed()).await.is_err()
            {
                return;
            }
        }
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
        let (together, server) = (SingleFlight::default(), Server::default());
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

    #[tokio::test(start_paused = true)]
    async fn a_read_waits_for_as_many_callers_as_before_and_no_longer() {
        let together = SingleFlight::default();
        let sleep = |milliseconds| tokio::time::sleep(Duration::from_millis(milliseconds));
        // When the request of each caller leaves, if they come after so many milliseconds.
        let sent = async |delays: &[u64]| {
            let since = Instant::now();
            let ask = async || {
                let sent = since.elapsed().as_millis();
                sleep(100).await;
                Ok::<_, ()>(sent)
            };
            let caller = async |delay: &u64| {
                sleep(*delay).await;
                *together.read(ask()).await.expect("an answer")
            };
            join_all(delays.iter().map(&caller)).await
        };
        assert_eq!(sent(&[0]).await, [0]);
        sent(&[0; 3]).await;
        assert_eq!(sent(&[0, 5, 10]).await, [10; 3]);
        assert_eq!(sent(&[0, 250, 500]).await, [500; 3]);
        assert_eq!(sent(&[0, 10]).await, [310; 2]);
        sent(&[0; 9]).await;
        assert_eq!(sent(&[0, 290, 580, 870]).await, [1000; 4]);
        assert_eq!(sent(&[20_000]).await, [20_000]);
    }

    #[tokio::test]
    async fn no_caller_gets_an_answer_from_before_it_asked() {
        let (together, server) = (SingleFlight::default(), Server::default());
        for number in 1..4 {
            assert_eq!(
                together.read(server.answer()).await.map(|answer| *answer),
                Ok(number)
            );
        }
    }

    #[tokio::test]
    async fn a_failure_reaches_only_its_own_caller() {
        let (together, server) = (SingleFlight::default(), Server::default());
        let (first, second, third) = tokio::join!(
            together.read(server.answer()),
            together.read(server.refusal()),
            together.read(server.answer()),
        );
        assert!(first.is_ok() && third.is_ok());
        assert_eq!(second, Err("2".to_owned()));
    }

    #[tokio::test]
    async fn a_cancelled_read_blocks_no_caller() {
        let (together, server) = (SingleFlight::<u64>::default(), Server::default());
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
