//! Thaws this member's workloads when the acting agent falls silent during a snapshot. The next acting agent would do
//! that only after about 40 seconds, because no pass completes until Incus lists a dead member as offline.

use std::time::Duration;

use domain_protection::snapshot::FREEZE_TIMEOUT;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::protection::freeze;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{NetworkLeases, Observed};

/// Incus answers only once it has elected a leader, if that was on the silent member.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn run(leases: &NetworkLeases) -> Option<()> {
    let mut updates = leases.present.subscribe();
    loop {
        let before = updates.borrow_and_update().clone();
        updates.changed().await.ok()?;
        let has_gone = |boot| before.contains(&boot) && !updates.borrow().contains(&boot);
        let observed = leases.observed.borrow().clone();
        if let Some(observed) = observed.filter(|one| one.acting_boot.is_some_and(has_gone)) {
            let _ = timeout(FREEZE_TIMEOUT, thaw(&observed)).await;
        }
    }
}

async fn thaw(observed: &Observed) {
    let deadline = Deadline::new(CancellationToken::new(), FREEZE_TIMEOUT);
    let context = Context::new(&observed.cluster, &deadline);
    while let Err(error) = freeze::end_early(&context, &observed.workloads).await {
        tracing::debug!("could not thaw, retrying: {}", error.describe());
        sleep(RETRY_PAUSE).await;
    }
}
