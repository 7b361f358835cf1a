//! The retention of backups: decides which backups expire, and when deletion is paused.

use core::cmp::Reverse;
use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::moves::Phase;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Source, StoredVolume};
use domain_spec::protection::Backup;

use super::repository::Ownership;
use crate::disposal;

/// Deletion resumes at this many backups even during a pause, because their list must fit into the agent's memory.
const MAX_BACKUPS_IN_PAUSE: usize = 5000;
/// By default, all backups younger than this are kept. A rule such as `daily` keeps only the last backup of a day, so
/// each new backup would otherwise delete the one before it.
const DEFAULT_WITHIN: Duration = Duration::from_secs(48 * 60 * 60);
const DAY_MILLISECONDS: i64 = 24 * 60 * 60 * 1000;

/// Returns the backups among `stored` that expire now that `new` exists. The `keep` rules have the same meaning as in
/// restic.
///
/// Only this fleet's backups of the same data expire. A backup with a volume that `new` lacks never does.
pub fn expired<'a>(
    declared: &Backup,
    ownership: &Ownership,
    stored: &'a [StoredBackup],
    new: &'a StoredBackup,
) -> Vec<&'a StoredBackup> {
    let is_continued = |old: &Source| {
        new.point
            .volumes
            .iter()
            .any(|source| source.name == old.name)
    };
    let earlier = stored.iter().rev().filter(|one| {
        ownership.owns(one)
            && (&one.host, &one.data_id) == (&new.host, &new.data_id)
            && one.point.volumes.iter().all(is_continued)
            // A backup dated in the future has a wrong time, and must not count towards the `keep` rules.
            && one.point.at <= new.point.at
    });
    let mut series = Vec::from_iter([new].into_iter().chain(earlier));
    series.sort_by_key(|one| Reverse(one.point.at));
    let mut kept = BTreeSet::from([&new.point.id]);
    for (rule, count) in &declared.keep {
        let mut last_of_each = series.clone();
        last_of_each.dedup_by_key(|one| period(rule, one));
        // A rule that has not used up its count also keeps the oldest backup.
        let chosen = last_of_each.iter().chain(series.last());
        kept.extend(
            chosen
                .take(usize::try_from(*count).unwrap_or(usize::MAX))
                .map(|one| &one.point.id),
        );
    }
    series.retain(|one| {
        !kept.contains(&one.point.id) && new.point.at.since(one.point.at) >= within(declared)
    });
    series
}

/// Returns the age up to which all backups are kept.
fn within(declared: &Backup) -> Duration {
    match declared.keep_within_seconds {
        Some(seconds) => Duration::from_secs(seconds),
        None if declared.keep.keys().all(|rule| rule == "last") => Duration::ZERO,
        None => DEFAULT_WITHIN,
    }
}

/// Returns a key for the hour, day, week, month or year of a backup, depending on `rule`.
fn period(rule: &str, backup: &StoredBackup) -> String {
    let like = |pattern: &str| backup.time.chars().take(pattern.len()).collect();
    match rule {
        "hourly" => like("2026-01-31T12"),
        "daily" => like("2026-01-31"),
        // Add 3 so that weeks start on Monday: 1 January 1970 was a Thursday.
        "weekly" => (backup.point.at.0.div_euclid(DAY_MILLISECONDS) + 3)
            .div_euclid(7)
            .to_string(),
        "monthly" => like("2026-01"),
        "yearly" => like("2026"),
        _ => backup.point.id.clone(),
    }
}

/// Whether the deletion of the unit's backups is paused. `stored` is their number. A rescue volume shows that a restore
/// or a failover has brought older data back, so the user may still need another backup.
pub fn is_paused(site: &Site, unit: &Unit, stored: usize) -> bool {
    let is_rescue = |volume: &StoredVolume| disposal::is_rescue(&site.fleet, unit, volume);
    let is_restoring = site
        .fleet
        .moves
        .get(unit)
        .is_some_and(|(_, moving)| moving.restore.is_some());
    stored < MAX_BACKUPS_IN_PAUSE && (is_restoring || site.volumes.iter().any(is_rescue))
}

/// Whether a restore, a restore test or `homelabctl files` may be reading a repository. These readers take no restic
/// lock, and a prune would move the data that they read.
pub fn has_readers(site: &Site) -> bool {
    let mut moves = site.fleet.moves.values();
    site.fleet
        .scratch
        .values()
        .any(|one| !one.is_expired(site.now))
        || moves.any(|(_, moving)| moving.restore.is_some() && moving.phase == Phase::Copying)
}
