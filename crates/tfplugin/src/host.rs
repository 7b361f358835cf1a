//! Detects that OpenTofu has died without calling `Shutdown`. A closed connection is no proof: the gRPC client drops an
//! idle connection after 30 minutes and may reconnect hours later. So the provider keeps running while its parent
//! process lives.

use std::os::unix::process::parent_id;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::calls::Calls;

/// The interval for checking whether OpenTofu is gone.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time that OpenTofu has to reconnect after its connection broke during a call.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A connection that closes within this time after a dropped RPC counts as broken during that RPC. A connection that
/// closes later counts as an idle connection that the client closed on purpose.
const BROKEN_CALL_WINDOW: Duration = Duration::from_secs(5);

/// Tracks the liveness of the OpenTofu process that started this provider.
#[derive(Clone)]
pub(crate) struct Host {
    connections: Arc<Mutex<Connections>>,
    calls: Calls,
    parent: u32,
}

struct Connections {
    open: usize,
    /// The time when a connection last closed, or else when the process started.
    since: Instant,
}

/// A guard that counts as one open connection until it is dropped.
pub(crate) struct ConnectionGuard(Host);

impl Host {
    pub(crate) fn new(calls: Calls) -> Host {
        let connections = Connections {
            open: 0,
            since: Instant::now(),
        };
        Host {
            connections: Arc::new(Mutex::new(connections)),
            calls,
            parent: parent_id(),
        }
    }

    pub(crate) fn calls(&self) -> &Calls {
        &self.calls
    }

    /// Registers a connection until the returned guard is dropped.
    pub(crate) fn register_connection(&self) -> ConnectionGuard {
        self.lock().open += 1;
        self.calls.clear_abandoned();
        ConnectionGuard(self.clone())
    }

    /// Waits until no connection is open and OpenTofu is gone: either the parent process has exited, or a connection
    /// broke during a call and wasn't reopened. The parent may be a wrapper that outlives OpenTofu, hence both tests.
    pub(crate) async fn wait_until_gone(&self) {
        while !self.is_gone(parent_id() != self.parent) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn is_gone(&self, orphaned: bool) -> bool {
        let connections = self.lock();
        let broke_in_a_call = self.calls.abandoned().is_some_and(|abandoned| {
            connections.since.saturating_duration_since(abandoned) < BROKEN_CALL_WINDOW
        });
        let cut_off = broke_in_a_call && connections.since.elapsed() >= RECONNECT_TIMEOUT;
        connections.open == 0 && (orphaned || cut_off)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Connections> {
        self.connections
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let mut connections = self.0.lock();
        connections.open -= 1;
        connections.since = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn pass(hours: u64) {
        tokio::time::advance(Duration::from_secs(hours * 3600)).await;
    }

    /// Starts a call and drops its future, as a disconnect does.
    async fn cancel_a_call(calls: &Calls) {
        let waiting = calls.run(|call| async move {
            call.until_stopped().await;
            Ok(())
        });
        let cut_off = tokio::time::timeout(Duration::from_millis(1), waiting).await;
        assert!(cut_off.is_err());
    }

    /// OpenTofu may leave a provider idle for hours and call it at the end of an apply, so the provider must not exit.
    #[tokio::test(start_paused = true)]
    async fn a_live_host_may_stay_disconnected_for_hours() {
        let host = Host::new(Calls::default());
        drop(host.register_connection());
        pass(24).await;
        assert!(!host.is_gone(false));
        assert!(host.is_gone(true));
        let connection = host.register_connection();
        assert!(!host.is_gone(true), "a connection is open");
        drop(connection);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_disconnect_long_after_a_cancelled_call_is_ignored() {
        let host = Host::new(Calls::default());
        let connection = host.register_connection();
        cancel_a_call(host.calls()).await;
        pass(1).await;
        drop(connection);
        pass(1).await;
        assert!(!host.is_gone(false));
    }

    #[tokio::test(start_paused = true)]
    async fn a_disconnect_during_a_call_means_the_host_is_gone() {
        let host = Host::new(Calls::default());
        let connection = host.register_connection();
        cancel_a_call(host.calls()).await;
        drop(connection);
        assert!(!host.is_gone(false), "the host may still reconnect");
        pass(1).await;
        assert!(host.is_gone(false));
    }
}
