//! Records the duration of each part of a run in `target/timings`, one per line. Read that file when a run is too slow.

use std::fs::File;
use std::io::Write as _;
use std::sync::OnceLock;
use std::time::Instant;

use crate::tofu;

/// The output file and the start time of the run.
static RUN: OnceLock<(Option<File>, Instant)> = OnceLock::new();

fn run() -> &'static (Option<File>, Instant) {
    // Timings are optional, so an unwritable file must not fail a test.
    RUN.get_or_init(|| {
        (
            File::create(tofu::target().join("timings")).ok(),
            Instant::now(),
        )
    })
}

/// Runs `work`, and records its start time and duration in seconds.
pub fn timed<T>(what: &str, work: impl FnOnce() -> T) -> T {
    let (file, beginning) = run();
    let began = Instant::now();
    let done = work();
    if let Some(mut file) = file.as_ref() {
        let (at, took) = (
            (began - *beginning).as_secs(),
            began.elapsed().as_secs_f64(),
        );
        let _ = file.write_all(format!("{at:5} {took:7.1} {what}\n").as_bytes());
    }
    done
}
