//! Finds the lines of an app's last crash in its kept log.

use domain_spec::value::moment::Moment;

use super::parse::Entry;

/// Returns the log entries of the run that began at `started`, up to its exit. Incus records `started` just before the
/// log gets its start marker.
pub fn run(entries: &[Entry], started: Moment, noticed: Moment) -> &[Entry] {
    let mut runs = entries.split_inclusive(Entry::is_exit);
    let run = runs.find(|run| {
        run.last()
            .is_some_and(|last| last.is_exit() && last.at >= started)
    });
    // The log's size limit may have dropped that run. Ignore a run that began well after the crash was noticed.
    run.filter(|run| run[0].at <= noticed.plus(domain_fleet::view::RESYNC_INTERVAL))
        .unwrap_or_default()
}
