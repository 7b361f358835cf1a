//! Decides which backups stay, and when none is deleted.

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

/// With this many backups a pause ends, because their list must fit into the agent's memory.
const MAX_BACKUPS_IN_PAUSE: usize = 5000;
/// A rule such as `daily` keeps only the last backup of a day, so each one would displace the one before.
const DEFAULT_WITHIN: Duration = Duration::from_secs(48 * 60 * 60);
const DAY_MILLISECONDS: i64 = 24 * 60 * 60 * 1000;

/// Returns the backups among `stored` that expire now that `new` exists. The rules mean what they mean to restic.
///
/// Only this fleet's backups of the same data expire, and none that has a volume which `new` lacks.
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
            // A backup from the future has a wrong time, and must not use up the counts.
            && one.point.at <= new.point.at
    });
    let mut series = Vec::from_iter([new].into_iter().chain(earlier));
    series.sort_by_key(|one| Reverse(one.point.at));
    let mut kept = BTreeSet::from([&new.point.id]);
    for (rule, count) in &declared.keep {
        let mut last_of_each = series.clone();
        last_of_each.dedup_by_key(|one| period(rule, one));
        // A rule with a count to spare also keeps the oldest backup.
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

/// Returns the time for which all backups stay.
fn within(declared: &Backup) -> Duration {
    match declared.keep_within_seconds {
        Some(seconds) => Duration::from_secs(seconds),
        None if declared.keep.keys().all(|rule| rule == "last") => Duration::ZERO,
        None => DEFAULT_WITHIN,
    }
}

/// Names the hour, day, week, month or year of a backup.
fn period(rule: &str, backup: &StoredBackup) -> String {
    let like = |pattern: &str| backup.time.chars().take(pattern.len()).collect();
    match rule {
        "hourly" => like("2026-01-31T12"),
        "daily" => like("2026-01-31"),
        // The first of January 1970 was three days after a Monday.
        "weekly" => (backup.point.at.0.div_euclid(DAY_MILLISECONDS) + 3)
            .div_euclid(7)
            .to_string(),
        "monthly" => like("2026-01"),
        "yearly" => like("2026"),
        _ => backup.point.id.clone(),
    }
}

/// Whether the unit keeps all its `stored` backups for now. A rescue volume shows that a restore or a failover has
/// brought older data back, and that the user may still need another backup.
pub fn is_paused(site: &Site, unit: &Unit, stored: usize) -> bool {
    let is_rescue = |volume: &StoredVolume| disposal::is_rescue(&site.fleet, unit, volume);
    let is_restoring = site
        .fleet
        .moves
        .get(unit)
        .is_some_and(|(_, moving)| moving.restore.is_some());
    stored < MAX_BACKUPS_IN_PAUSE && (is_restoring || site.volumes.iter().any(is_rescue))
}

/// Whether a restore, a test or `files` may be reading a repository. They take no lock, and a prune would move their data.
pub fn has_readers(site: &Site) -> bool {
    let mut moves = site.fleet.moves.values();
    site.fleet
        .scratch
        .values()
        .any(|one| !one.is_expired(site.now))
        || moves.any(|(_, moving)| moving.restore.is_some() && moving.phase == Phase::Copying)
}
