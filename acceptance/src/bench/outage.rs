//! Measures how long a change keeps an app from answering a client on the LAN.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

use crate::process::{self, wait_until};
use crate::scenarios::service::client::Client;

/// The pause between two probes.
const PAUSE: Duration = Duration::from_millis(20);

/// Returns the longest gap between two successful probes that has a failed one in it. The probes run in the client's
/// network, from before `change` until the app is ready again.
pub(super) fn outage(
    client: &Client,
    is_ready: fn(&Client) -> bool,
    change: impl FnOnce() -> Result<()>,
) -> Result<Duration> {
    let wait_until_ready = || {
        wait_until("the app is ready", Duration::from_secs(60), || {
            process::in_network(&client.network, || Ok(is_ready(client)))
        })
    };
    wait_until_ready()?;
    let is_over = AtomicBool::new(false);
    let measure = || {
        let (mut answered, mut longest) = (Instant::now(), Duration::ZERO);
        let mut is_down = false;
        while !is_over.load(Ordering::Relaxed) {
            let was_down = std::mem::replace(&mut is_down, !is_ready(client));
            if was_down || is_down {
                longest = longest.max(answered.elapsed());
            }
            if !is_down {
                answered = Instant::now();
            }
            thread::sleep(PAUSE);
        }
        Ok(longest)
    };
    thread::scope(|scope| {
        let measuring = scope.spawn(|| process::in_network(&client.network, measure));
        let changed = change().and_then(|()| wait_until_ready());
        is_over.store(true, Ordering::Relaxed);
        let longest = measuring.join();
        changed.and(longest.map_err(|_| anyhow!("the client panicked"))?)
    })
}
