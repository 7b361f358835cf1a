//! A process of the user or an agent, which a story can pause, interrupt and kill, and whose clock can be wrong.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use reconcile::clock;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

pub(crate) struct Process {
    pub(crate) name: String,
    /// The member of an agent. `None` is the operator's computer.
    pub(crate) member: Option<String>,
    pub(crate) ctrl_c: CancellationToken,
    /// Cancelling this kills the process. It is also cancelled when the process has ended.
    pub(crate) end: CancellationToken,
    paused_until: watch::Sender<Instant>,
}

impl Process {
    pub(crate) fn new(name: String, member: Option<String>) -> Arc<Self> {
        Arc::new(Self {
            name,
            member,
            ctrl_c: CancellationToken::new(),
            end: CancellationToken::new(),
            paused_until: watch::Sender::new(Instant::now()),
        })
    }

    /// Pauses the process for `time` from now. Zero resumes it.
    pub(crate) fn pause(&self, time: Duration) {
        self.paused_until.send_replace(Instant::now() + time);
    }

    pub(crate) fn remaining_pause(&self) -> Duration {
        *self.paused_until.borrow() - Instant::now()
    }

    /// Runs `work` with a clock that is wrong by `offset` milliseconds. Returns `None` if the process is killed.
    pub(crate) async fn run<T>(
        &self,
        offset: impl Fn() -> i64,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let (mut work, mut pauses) = (Box::pin(work), self.paused_until.subscribe());
        let mut with_own_clock = poll_fn(|context| {
            let outer = clock::set_offset(offset());
            let polled = work.as_mut().poll(context);
            clock::set_offset(outer);
            polled
        });
        let _ends = self.end.drop_guard_ref();
        loop {
            let until = *pauses.borrow_and_update();
            let is_paused = until > Instant::now();
            let change = async {
                if is_paused {
                    let _ = timeout_at(until, pauses.changed()).await;
                } else {
                    let _ = pauses.changed().await;
                }
            };
            tokio::select! {
                biased;
                () = self.end.cancelled() => return None,
                () = change => {}
                result = &mut with_own_clock, if !is_paused => return Some(result),
            }
        }
    }
}
