//! A timeout that survives a pause of this process, such as Ctrl-Z or a frozen container.
//!
//! After a pause, an ordinary timer fires before the process has read the answer that is waiting for it.

use std::time::Duration;

/// A limit consists of this many sleeps. A pause of any length uses up only one of them.
const SLICES: u32 = 4;

/// Returns the output of `future`, or `None` after `limit`.
pub(crate) fn timeout<F: Future>(
    limit: Duration,
    future: F,
) -> impl Future<Output = Option<F::Output>> {
    // An `async fn` would hold the future twice, and those of TLS connections are large.
    let mut future = Box::pin(future);
    async move {
        for _ in 0..SLICES {
            if let Ok(output) = tokio::time::timeout(limit / SLICES, &mut future).await {
                return Some(output);
            }
        }
        None
    }
}
