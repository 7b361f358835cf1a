//! Orders the starts of apps whose rollouts run together. A rollout creates its workload at once, and waits only to start
//! it.

use tokio_util::sync::CancellationToken;

/// Connects one rollout to the code that orders the starts. Clones share their state.
#[derive(Debug, Clone)]
pub struct StartGate {
    opened: CancellationToken,
    up: CancellationToken,
}

impl StartGate {
    /// Returns the gate of a rollout that waits for no other one.
    pub(crate) fn opened() -> Self {
        let gate = Self::closed();
        gate.open();
        gate
    }

    pub(crate) fn closed() -> Self {
        Self {
            opened: CancellationToken::new(),
            up: CancellationToken::new(),
        }
    }

    /// Lets the rollout start its workloads.
    pub(crate) fn open(&self) {
        self.opened.cancel();
    }

    pub(crate) fn is_open(&self) -> bool {
        self.opened.is_cancelled()
    }

    pub(crate) async fn until_open(&self) {
        self.opened.cancelled().await;
    }

    /// Reports that the apps which need this one may start.
    pub(crate) fn report_up(&self) {
        self.up.cancel();
    }

    pub(crate) async fn until_up(&self) {
        self.up.cancelled().await;
    }
}
