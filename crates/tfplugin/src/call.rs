//! The cancellation context of one RPC.

use tokio_util::sync::CancellationToken;

/// The cancellation context of one RPC.
///
/// The call is cancelled when the user interrupts, when OpenTofu has exited, or when the process shuts down. The
/// handler's future is never dropped. The handler checks for cancellation at safe points, and then returns the actual
/// state with an error.
#[derive(Clone, Debug, Default)]
pub struct Call {
    stop: CancellationToken,
}

impl Call {
    /// Creates a call that the token cancels. `Call::default()` is never cancelled.
    pub fn new(stop: CancellationToken) -> Call {
        Call { stop }
    }

    /// Whether the call is cancelled, so that the handler should return at its next safe point.
    pub fn stopped(&self) -> bool {
        self.stop.is_cancelled()
    }

    /// Waits until the call is cancelled.
    pub async fn until_stopped(&self) {
        self.stop.cancelled().await;
    }

    /// Returns the cancellation token, for use in spawned tasks.
    pub fn stop_token(&self) -> CancellationToken {
        self.stop.clone()
    }
}
