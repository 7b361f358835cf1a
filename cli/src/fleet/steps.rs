//! Shows the progress of a long change: a line on stdout for each activity, and a bar if stderr is a terminal.

use std::time::Duration;

use domain_fleet::moves::Phase;
use indicatif::ProgressBar;
use reconcile::protection::moves::Activity;

use super::text;
use crate::{output, progress};

/// The number of phases of a move of data that succeeds.
const STEPS: u64 = 5;

const WITHOUT_STEPS: &str = "{spinner:.cyan} {elapsed:>3} {wide_msg}";
const WITH_STEPS: &str = "{spinner:.cyan} {elapsed:>3} [{bar:20.cyan}] {prefix} {wide_msg}";

/// The progress of one change. Dropping it erases the bar.
pub(super) struct Steps(ProgressBar);

impl Steps {
    /// `title` names the whole change, such as "Moving app db to m2".
    pub(super) fn begin(title: &str) -> Self {
        let bar = progress::bar(STEPS, WITHOUT_STEPS).with_message(output::plain(title));
        if !bar.is_hidden() {
            bar.enable_steady_tick(Duration::from_millis(120));
        }
        Self(bar)
    }

    /// Hides the bar while `print` writes.
    pub(super) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.0.suspend(print)
    }

    pub(super) fn show(&self, activity: Activity<'_>) {
        let bar = &self.0;
        if let Some(phase) = activity.phase {
            match step(phase) {
                Some(step) => {
                    bar.set_prefix(format!("step {step} of {STEPS}:"));
                    bar.set_position(step - 1);
                    bar.set_style(progress::style(WITH_STEPS));
                }
                None => bar.set_style(progress::style(WITHOUT_STEPS)),
            }
        }
        // A closed stdout must not stop the change.
        bar.suspend(|| drop(text::print([format!("{}.", activity.text)])));
    }
}

/// Returns the number of a phase, counted from 1. A rollback has none, because it is no progress.
fn step(phase: Phase) -> Option<u64> {
    match phase {
        Phase::Copying => Some(1),
        Phase::Switching => Some(2),
        Phase::Committed => Some(3),
        Phase::Starting => Some(4),
        Phase::CleaningUp => Some(STEPS),
        Phase::RollingBack => None,
    }
}
