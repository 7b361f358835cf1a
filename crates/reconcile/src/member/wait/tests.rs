//! Tests the waits of a member operation, and its errors on timeout and cancellation.

use crate::error::StepError;
use std::sync::Mutex;

use domain_machines::member::decision::Waiting;
use incus::Client;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::cluster::{Cluster, Settings};
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::member::Changes;

const HOUR: Duration = Duration::from_secs(3600);

/// Runs `test` with the time limit `limit`. Returns one line for each time that `on_wait` was called.
async fn waiting(
    limit: Duration,
    stop: CancellationToken,
    test: impl AsyncFnOnce(&mut Wait<'_>),
) -> Vec<String> {
    let reported = Mutex::new(Vec::new());
    let cluster = Cluster::new(Client::new(Vec::new()), Settings::default());
    let call = Call {
        context: Context::new(&cluster, &Deadline::new(stop, limit)),
        changes: &Changes::new(),
        on_wait: &|awaited| {
            let line = format!("{} {}: {}", awaited.member, awaited.state, awaited.why);
            reported.lock().expect("a list").push(line);
        },
    };
    test(&mut Wait::new(&call, "b")).await;
    reported.into_inner().expect("a list")
}

fn busy() -> Error {
    Error::Incus(incus::Error::Refused {
        doing: "listing the members".to_owned(),
        endpoint: incus::Endpoint::parse("https://10.0.0.1").expect("an endpoint"),
        code: 500,
        message: "no leader".to_owned(),
    })
}

fn stopped() -> Error {
    Error::Member(StepError::MemberStopped {
        member: "b".to_owned(),
        before: "join b at 10.0.0.2:8443".to_owned(),
    })
}

#[tokio::test]
async fn a_cancel_and_a_timeout_are_told_apart_and_say_what_was_awaited() {
    let cancelled = CancellationToken::new();
    cancelled.cancel();
    for (limit, stop, is_late) in [
        (Duration::ZERO, CancellationToken::new(), true),
        (HOUR, cancelled, false),
    ] {
        waiting(limit, stop, async |wait| {
            let error = wait.backoff(stopped()).await.expect_err("it is over");
            assert!(error.to_string().contains("join b"), "{error}");
            let waited = wait
                .for_condition(&Waiting::Cluster, "waiting", PAUSE)
                .await;
            let error = waited.expect_err("it is over");
            assert_eq!(error.to_string(), Waiting::Cluster.to_string());
            assert_eq!(matches!(error, MemberError::TimedOut { .. }), is_late);
            assert_eq!(matches!(error, MemberError::Stopped { .. }), !is_late);
        })
        .await;
    }
}

/// Two different wait reasons are both reported, even if they share a keyword such as `initializing`.
#[tokio::test]
async fn reports_each_reason_once() {
    let reported = waiting(HOUR, CancellationToken::new(), async |wait| {
        let moment = Duration::from_millis(1);
        for waiting in [Waiting::Trust, Waiting::Trust, Waiting::Initializing] {
            let waited = wait
                .for_condition(&waiting, waiting.keyword(), moment)
                .await;
            waited.expect("there is time");
        }
    });
    let expected =
        [Waiting::Trust, Waiting::Initializing].map(|one| format!("b initializing: {one}"));
    assert_eq!(reported.await, expected);
}

/// Each completed step resets the retry budget, so that an error after a slow step is still retried.
#[tokio::test]
async fn progress_resets_the_retry_budget() {
    for (steps, is_tried_again) in [(2, false), (3, true)] {
        // The deadline has already passed, so `backoff` returns `TimedOut` exactly if it would have retried.
        waiting(Duration::ZERO, CancellationToken::new(), async |wait| {
            wait.note_progress(2);
            wait.retries = RetryBudget::used_for(Duration::from_secs(600));
            wait.note_progress(steps);
            let error = wait.backoff(busy()).await.expect_err("either way");
            let is_late = matches!(error, MemberError::TimedOut { .. });
            assert_eq!(is_late, is_tried_again, "{steps}: {error:?}");
        })
        .await;
    }
}
