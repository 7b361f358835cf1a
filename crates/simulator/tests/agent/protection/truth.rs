//! The invariants of the stories, checked against the true content of all volumes.

use std::collections::{BTreeMap, BTreeSet};

use domain::protection::PointKind;

use super::db;
use crate::site::Site;

#[derive(Default)]
pub(super) struct Truth {
    /// Every record that the app has accepted.
    pub(super) confirmed: BTreeSet<u64>,
    /// The content of each good copy when it was first seen, by the name of its snapshot.
    copies: BTreeMap<String, BTreeSet<u64>>,
}

impl Truth {
    /// Returns the content of the newest good copy.
    pub(super) async fn check(&mut self, site: &Site) -> Option<BTreeSet<u64>> {
        let (volumes, fleet) = (site.control.stored_volumes(), site.fleet().await);
        assert!(
            site.instances_of("db")
                .iter()
                .filter(|one| one.runs)
                .count()
                <= 1,
            "two writers"
        );
        // Restores and failovers keep what they replace, so no record is ever gone.
        let kept = volumes.iter().filter(|one| {
            one.is_complete
                && (one.name.starts_with("db-") || one.name.starts_with("homelab.rescue."))
        });
        let stored: BTreeSet<u64> = kept.flat_map(|one| one.records.iter().copied()).collect();
        assert!(
            stored.is_superset(&self.confirmed),
            "confirmed records are gone"
        );
        assert!(
            volumes
                .iter()
                .all(|one| one.is_complete || !one.name.starts_with("db-")),
            "a live volume is incomplete"
        );
        let points = fleet
            .data_of(&db())
            .map(|record| record.points.clone())
            .unwrap_or_default();
        let mut newest = None;
        for point in points.iter().filter(|point| {
            point
                .snapshot
                .as_ref()
                .is_some_and(|name| name.contains("standby"))
        }) {
            let set = format!(".{}.", point.set.as_ref().expect("a set"));
            let holders = volumes
                .iter()
                .filter(|one| one.member == point.member && one.name.contains(&set));
            let snapshots: Vec<_> = holders
                .filter_map(|one| {
                    one.snapshots
                        .iter()
                        .find(|snapshot| Some(&snapshot.name) == point.snapshot.as_ref())
                })
                .collect();
            // The user has deleted these snapshots of the live volumes, and the copy may have followed.
            if point.kind == PointKind::Rescue && snapshots.is_empty() {
                continue;
            }
            assert_eq!(
                snapshots.len(),
                point.volumes.len(),
                "copy {} is missing",
                point.id
            );
            let first = self
                .copies
                .entry(snapshots[0].name.clone())
                .or_insert_with(|| snapshots[0].records.clone());
            assert!(
                snapshots
                    .iter()
                    .all(|one| one.is_complete && one.records == *first),
                "copy {} is torn, or has changed",
                point.id
            );
            newest = Some(first.clone());
        }
        assert!(
            newest.is_some() || self.copies.is_empty(),
            "the last good copy is gone"
        );
        newest
    }
}
