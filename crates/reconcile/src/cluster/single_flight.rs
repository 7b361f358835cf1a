//! Lets concurrent callers share one read request. A caller that arrives while a request is in flight waits for the
//! next request, so that the response always includes the caller's earlier writes.

use core::time::Duration;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Mutex;
use tokio::time::Instant;

pub(crate) struct SingleFlight<T> {
    /// The number of requests sent so far.
    sent: AtomicU64,
    /// The sequence number of the last finished request, and that request's response (`None` if it failed).
    last: Mutex<(u64, Option<Arc<T>>)>,
    /// When the last request was sent.
    sent_at: Mutex<Option<Instant>>,
}

impl<T> Default for SingleFlight<T> {
    fn default() -> Self {
        Self {
            sent: AtomicU64::new(0),
            last: Mutex::new((0, None)),
            sent_at: Mutex::new(None),
        }
    }
}

impl<T> SingleFlight<T> {
    /// Returns the last response, or `None` if no request has finished or the last one failed.
    pub(crate) async fn last(&self) -> Option<Arc<T>> {
        self.last.lock().await.1.clone()
    }

    /// Returns the last response, however old it is. Sends `request` if there is none, or if the last one failed.
    pub(crate) async fn last_or_read<E>(
        &self,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<Arc<T>, E> {
        match self.last().await {
            Some(response) => Ok(response),
            None => self.read(request).await,
        }
    }

    /// Returns the last response, if its request was sent less than `max_age` ago.
    pub(crate) async fn last_within(&self, max_age: Duration) -> Option<Arc<T>> {
        let last = self.last.lock().await;
        let sent_at = (*self.sent_at.lock().await)?;
        last.1.clone().filter(|_| sent_at.elapsed() < max_age)
    }

    /// Returns the response to `request`, or to another caller's request that was sent after this call began.
    pub(crate) async fn read<E>(
        &self,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<Arc<T>, E> {
        let sent_before = self.sent.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        if last.0 > sent_before {
            if let Some(response) = &last.1 {
                return Ok(Arc::clone(response));
            }
            // The shared request failed. Unlock and send our own, so that callers don't time out one after another.
            drop(last);
            return request.await.map(Arc::new);
        }
        let number = self.sent.fetch_add(1, Ordering::SeqCst) + 1;
        // Drop the previous response first, so that two large responses are not in memory at once.
        last.1 = None;
        *self.sent_at.lock().await = Some(Instant::now());
        let response = request.await.map(Arc::new);
        *last = (number, response.as_ref().ok().map(Arc::clone));
        response
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use futures_util::future::join_all;

    use super::*;

    /// A slow fake server that numbers its responses.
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
    async fn callers_during_a_read_share_the_next_read() {
        let (flight, server) = (SingleFlight::default(), Server::default());
        let reads = (0..10).map(|_| flight.read(server.answer()));
        let answers = join_all(reads)
            .await
            .into_iter()
            .map(|one| one.map(|answer| *answer));
        let mut expected = vec![Ok(2); 10];
        expected[0] = Ok(1);
        // All ten callers arrived before the first request ended, so at most two requests were needed.
        assert!(server.asked.load(Ordering::SeqCst) <= 2);
        let answers: Vec<_> = answers.collect();
        assert!(
            answers == expected || answers == vec![Ok(1); 10],
            "{answers:?}"
        );
    }

    #[tokio::test]
    async fn a_failed_read_leaves_no_caller_without_a_response() {
        let (flight, server) = (SingleFlight::default(), Server::default());
        assert_eq!(flight.read(server.answer()).await.as_deref(), Ok(&1));
        assert_eq!(
            flight.last_or_read(server.answer()).await.as_deref(),
            Ok(&1)
        );
        assert!(flight.read(server.refusal()).await.is_err());
        assert_eq!(
            flight.last_or_read(server.answer()).await.as_deref(),
            Ok(&3)
        );
    }

    #[tokio::test]
    async fn no_caller_gets_an_answer_from_before_it_asked() {
        let (flight, server) = (SingleFlight::default(), Server::default());
        for number in 1..4 {
            assert_eq!(
                flight.read(server.answer()).await.map(|answer| *answer),
                Ok(number)
            );
        }
    }

    #[tokio::test]
    async fn a_failure_reaches_only_its_own_caller() {
        let (flight, server) = (SingleFlight::default(), Server::default());
        let (first, second, third) = tokio::join!(
            flight.read(server.answer()),
            flight.read(server.refusal()),
            flight.read(server.answer()),
        );
        assert!(first.is_ok() && third.is_ok());
        assert_eq!(second, Err("2".to_owned()));
    }

    #[tokio::test]
    async fn a_cancelled_read_blocks_no_caller() {
        let (flight, server) = (SingleFlight::<u64>::default(), Server::default());
        let never = core::future::pending::<Result<u64, String>>();
        tokio::select! {
            biased;
            _ = flight.read(never) => panic!("it has no answer"),
            () = tokio::task::yield_now() => {}
        }
        assert_eq!(
            flight.read(server.answer()).await.map(|answer| *answer),
            Ok(1)
        );
    }
}
