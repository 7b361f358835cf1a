//! Counts the faults of all stories, and those that were skipped. A rule that skips many faults can hide a loss.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

static DRAWN: AtomicU64 = AtomicU64::new(0);
static SKIPPED: Mutex<BTreeMap<(&str, &str), u64>> = Mutex::new(BTreeMap::new());

pub(super) fn draw() {
    DRAWN.fetch_add(1, Ordering::Relaxed);
}

pub(crate) fn skip(fault: &'static str, reason: &'static str) {
    tracing::info!("the story skips {fault}, because {reason}");
    let mut skipped = SKIPPED.lock().expect("the tally");
    *skipped.entry((fault, reason)).or_default() += 1;
}

pub(crate) fn report() -> String {
    let skipped = SKIPPED.lock().expect("the tally");
    let (drawn, total) = (DRAWN.load(Ordering::Relaxed), skipped.values().sum::<u64>());
    let lines =
        (skipped.iter()).map(|((fault, reason), count)| format!("\n{count:6} {fault}: {reason}"));
    format!(
        "The stories have skipped {total} of {drawn} faults.{}",
        String::from_iter(lines)
    )
}
