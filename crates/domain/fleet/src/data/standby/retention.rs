//! Decides which good standby copies to keep. Incus doesn't sync a copy to disk, so a power cut can damage the recent
//! ones.

use core::time::Duration;

use crate::data::DataRecord;
use crate::data::point::{Point, PointKind};

/// The number of newest copies that are always kept.
const NEWEST: usize = 2;

/// After this time, the standby's kernel has written a copy to disk.
const SYNC_TIME: Duration = Duration::from_secs(60);

impl DataRecord {
    /// Adds a good copy. Besides the newest copies, keeps the newest one that is already on disk, and the one that will
    /// reach the disk next.
    pub(super) fn add_copy(&mut self, new: Point) {
        let arrival = |point: &Point| {
            point
                .at
                .plus(Duration::from_millis(point.took_ms.unwrap_or_default()))
        };
        let (synced, recent): (Vec<&Point>, Vec<&Point>) = self
            .newest(PointKind::Copy)
            .filter(|one| one.member == new.member && one.at <= new.at)
            .filter(|one| self.is_after_switch(one))
            .partition(|one| arrival(&new).since(arrival(one)) >= SYNC_TIME);
        let kept = synced.first().into_iter().chain(recent.last());
        let kept = Vec::from_iter(kept.map(|one| one.id.clone()));
        self.add_point(new, NEWEST, &Vec::from_iter(&kept));
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::value::moment::Moment;

    use super::*;

    /// Returns the ages of the copies after each round, in seconds and newest first.
    fn ages(every: u64) -> Vec<Vec<u64>> {
        let mut record = DataRecord::default();
        let round = |number: u64| {
            let now = Moment(0).plus(Duration::from_secs(number * every));
            record.add_copy(Point::new(number.to_string(), PointKind::Copy, now));
            let all = record.newest(PointKind::Copy);
            all.map(|one| now.since(one.at).as_secs()).collect()
        };
        (0..40).map(round).collect()
    }

    #[test]
    fn frequent_rounds_keep_one_copy_that_is_a_minute_old() {
        for ages in &ages(10)[6..] {
            let old = Vec::from_iter(ages.iter().filter(|age| **age >= 60));
            assert!(ages.starts_with(&[0, 10]) && ages.len() <= 4, "{ages:?}");
            assert!(old.len() == 1 && *old[0] < 120, "{ages:?}");
        }
    }

    #[test]
    fn rare_rounds_keep_two_copies() {
        assert!(ages(60)[1..].iter().all(|ages| *ages == [0, 60]));
    }
}
