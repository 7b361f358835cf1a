//! Shows progress on standard error: the bar that all commands share, and the bytes of a long write.

use std::io::{self, Write};
use std::time::{Duration, Instant};

pub(crate) use domain_automation::usage::size;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// The minimum time between two updates.
const INTERVAL: Duration = Duration::from_millis(500);

/// Returns a bar that is hidden unless stderr is a terminal. Dropping it erases it.
pub(crate) fn bar(length: u64, template: &str) -> ProgressBar {
    ProgressBar::new(length)
        .with_style(style(template))
        .with_finish(ProgressFinish::AndClear)
}

pub(crate) fn style(template: &str) -> ProgressStyle {
    let style = ProgressStyle::with_template(template).expect("a valid template");
    style.progress_chars("=> ")
}

/// The progress of one pass over an image.
pub(crate) struct Progress {
    /// The label of the pass: "writing" or "reading back".
    act: &'static str,
    total: u64,
    begun: Instant,
    told: Option<Instant>,
    bar: ProgressBar,
    /// Whether each update is a new line. Used for `--progress` without a terminal.
    prints_lines: bool,
}

impl Progress {
    /// Starts a pass over `total` bytes. Progress is shown if stderr is a terminal or `is_asked_for` is set.
    pub(crate) fn begin(act: &'static str, total: u64, is_asked_for: bool) -> Self {
        let bar = bar(total, "[{bar:16.cyan}] {wide_msg}");
        Self {
            act,
            total,
            begun: Instant::now(),
            told: None,
            prints_lines: is_asked_for && bar.is_hidden(),
            bar,
        }
    }

    /// Reports that `done` bytes are finished in total.
    pub(crate) fn update(&mut self, done: u64) {
        if self.told.is_none_or(|told| told.elapsed() >= INTERVAL) {
            self.told = Some(Instant::now());
            self.show(done);
        }
    }

    /// Reports the final count and returns the elapsed time.
    pub(crate) fn end(self, done: u64) -> Duration {
        self.show(done);
        self.begun.elapsed()
    }

    fn show(&self, done: u64) {
        let line = line(self.act, done, self.total, self.begun.elapsed());
        if self.prints_lines {
            // A failure to show progress must not fail the write.
            let _ = writeln!(io::stderr(), "{line}");
        }
        self.bar.set_position(done);
        self.bar.set_message(line);
    }
}

fn line(act: &str, done: u64, total: u64, elapsed: Duration) -> String {
    let seconds = elapsed.as_secs_f64().max(0.001);
    let rate = done as f64 / seconds;
    let left = total.saturating_sub(done) as f64 / rate.max(1.0);
    let left = Duration::from_secs(left.min(1e9) as u64);
    format!(
        "{act}: {} of {}, {}/s, {} left",
        size(done),
        size(total),
        size(rate as u64),
        time(left)
    )
}

/// Formats a duration, such as "1 min 5 s".
pub(crate) fn time(time: Duration) -> String {
    let seconds = time.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_shows_bytes_rate_and_remaining_time() {
        let (done, total) = (1 << 30, 3 << 30);
        let shown = line("writing", done, total, Duration::from_secs(10));
        assert_eq!(shown, "writing: 1.0 GiB of 3.0 GiB, 102.4 MiB/s, 20 s left");
    }

    #[test]
    fn formats_zero_bytes_and_more_than_the_total() {
        let shown = line("writing", 0, 3 << 30, Duration::ZERO);
        assert!(
            shown.starts_with("writing: 0 bytes of 3.0 GiB, 0 bytes/s, "),
            "{shown}"
        );
        let shown = line("writing", 4 << 30, 3 << 30, Duration::from_secs(1));
        assert!(shown.ends_with(", 0 s left"), "{shown}");
    }

    #[test]
    fn times_are_in_units_that_fit() {
        for (seconds, shown) in [(0, "0 s"), (61, "1 min 1 s"), (3720, "1 h 2 min")] {
            assert_eq!(time(Duration::from_secs(seconds)), shown);
        }
    }
}
