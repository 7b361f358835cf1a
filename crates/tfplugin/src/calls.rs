//! Runs each RPC handler in its own task with its own cancellation token. If OpenTofu disconnects, the task is
//! cancelled but not dropped, so it can reach a safe point. The process exits only after the last task has finished.

use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::{Call, Diagnostic, panics};

/// Tracks and cancels the running RPC handlers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    /// Cancelled when the process shuts down.
    process: CancellationToken,
    /// The parent token of new calls. `stop` cancels this token, and `reset_stop` replaces it.
    stop: Mutex<CancellationToken>,
    tasks: TaskTracker,
    /// When OpenTofu last dropped an RPC whose handler was still running.
    abandoned: Mutex<Option<Instant>>,
}

impl Calls {
    /// Runs a handler to completion. Cancels its token if OpenTofu drops the RPC.
    pub(crate) async fn run<T, F>(
        &self,
        handler: impl FnOnce(Call) -> F + Send + 'static,
    ) -> Result<T, Diagnostic>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Diagnostic>> + Send + 'static,
    {
        self.run_with_parent(&self.current(), handler).await
    }

    /// Like `run`, but the call isn't cancelled by an earlier `stop`. For cleanup, such as closing ephemeral resources.
    pub(crate) async fn run_also_when_stopped<T, F>(
        &self,
        handler: impl FnOnce(Call) -> F + Send + 'static,
    ) -> Result<T, Diagnostic>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Diagnostic>> + Send + 'static,
    {
        let current = self.current();
        let stopped = current.is_cancelled();
        let parent = if stopped {
            &self.shared.process
        } else {
            &current
        };
        self.run_with_parent(parent, handler).await
    }

    async fn run_with_parent<T, F>(
        &self,
        parent: &CancellationToken,
        handler: impl FnOnce(Call) -> F + Send + 'static,
    ) -> Result<T, Diagnostic>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Diagnostic>> + Send + 'static,
    {
        let token = parent.child_token();
        let call = Call::new(token.clone());
        // Call the handler inside the future, so that a panic before its first await is caught too.
        let task = self
            .shared
            .tasks
            .spawn(panics::catch(async move { handler(call).await }));
        let waiting = CancelOnDrop {
            token,
            shared: &self.shared,
            over: false,
        };
        let ended = task.await;
        waiting.end();
        match ended {
            Ok(outcome) => outcome.and_then(|result| result),
            Err(_) => Err(Diagnostic::error("The provider is shutting down")
                .detail("The provider stopped before it finished this request.")),
        }
    }

    /// Cancels all running calls, and all new calls until the provider is configured again. Otherwise a call that
    /// OpenTofu sent just before the user's Ctrl-C could arrive late and run to completion.
    pub(crate) fn stop(&self) {
        self.current().cancel();
    }

    /// Clears an earlier stop request. Called on ConfigureProvider, which OpenTofu sends once per command.
    pub(crate) fn reset_stop(&self) {
        let mut stop = self.stop_token();
        if stop.is_cancelled() {
            *stop = self.shared.process.child_token();
        }
    }

    /// Cancels all running and future calls, for shutdown.
    pub(crate) fn close(&self) {
        self.current().cancel();
        self.shared.process.cancel();
        self.shared.tasks.close();
    }

    /// Waits until no call is running, after [`Calls::close`].
    pub(crate) async fn finished(&self) {
        self.shared.tasks.wait().await;
    }

    /// Returns when OpenTofu last dropped a running RPC, or `None` if it has reconnected since.
    pub(crate) fn abandoned(&self) -> Option<Instant> {
        *self.shared.abandoned()
    }

    /// Records that OpenTofu has reconnected.
    pub(crate) fn clear_abandoned(&self) {
        *self.shared.abandoned() = None;
    }

    fn current(&self) -> CancellationToken {
        self.stop_token().clone()
    }

    fn stop_token(&self) -> MutexGuard<'_, CancellationToken> {
        let stop = self.shared.stop.lock();
        stop.unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shared {
    fn abandoned(&self) -> MutexGuard<'_, Option<Instant>> {
        self.abandoned
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that cancels the call if the RPC's future is dropped before the handler finishes.
struct CancelOnDrop<'a> {
    token: CancellationToken,
    shared: &'a Shared,
    over: bool,
}

impl CancelOnDrop<'_> {
    fn end(mut self) {
        self.over = true;
    }
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        if !self.over {
            *self.shared.abandoned() = Some(Instant::now());
            self.token.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    async fn until_stopped(call: Call) -> Result<&'static str, Diagnostic> {
        call.until_stopped().await;
        Ok("stopped")
    }

    #[tokio::test]
    async fn a_stop_holds_until_the_provider_is_configured_again() {
        let calls = Calls::default();
        let running = tokio::spawn({
            let calls = calls.clone();
            async move { calls.run(until_stopped).await }
        });
        tokio::task::yield_now().await;
        calls.stop();
        assert_eq!(running.await.expect("no panic"), Ok("stopped"));
        let later = calls.run(|call| async move { Ok(call.stopped()) }).await;
        assert_eq!(later, Ok(true));
        let closing = calls.run_also_when_stopped(|call| async move { Ok(call.stopped()) });
        assert_eq!(closing.await, Ok(false));
        calls.reset_stop();
        let next = calls.run(|call| async move { Ok(call.stopped()) }).await;
        assert_eq!(next, Ok(false));
        calls.close();
        calls.reset_stop();
        let last = calls.run(|call| async move { Ok(call.stopped()) }).await;
        assert_eq!(last, Ok(true));
        let closing = calls.run_also_when_stopped(|call| async move { Ok(call.stopped()) });
        assert_eq!(closing.await, Ok(true));
    }

    #[tokio::test]
    async fn an_abandoned_call_is_cancelled_but_not_dropped() {
        let calls = Calls::default();
        let (said, mut heard) = tokio::sync::mpsc::channel(1);
        let waiting = calls.run(move |call| async move {
            call.until_stopped().await;
            tokio::time::sleep(Duration::from_millis(20)).await;
            let _ = said.send("a safe point").await;
            Ok(())
        });
        let cut_off = tokio::time::timeout(Duration::from_millis(20), waiting).await;
        assert!(cut_off.is_err() && calls.abandoned().is_some());
        assert_eq!(heard.recv().await, Some("a safe point"));
        calls.close();
        calls.finished().await;
    }
}
