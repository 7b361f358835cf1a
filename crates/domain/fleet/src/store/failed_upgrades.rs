//! Keeps the snapshot from before a failed upgrade until the app runs another image, because the damage may show only
//! weeks later.

use serde::{Deserialize, Serialize};

use crate::data::DataRecord;
use crate::data::point::{Point, PointKind};
use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::unit::Unit;

/// The most snapshots to keep. After more failures in a row, those of the first failure and of the latest ones are
/// kept.
const MAX_SNAPSHOTS: usize = 3;

/// The profile `failed-upgrades.<app>`. It is written before a failed upgrade is replaced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FailedUpgrades {
    /// The ids of the snapshots, oldest first.
    pub points: Vec<String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for FailedUpgrades {
    const PROFILE: &'static str = "failed-upgrades";
    const KEY: &'static str = "user.homelab-ops.failed-upgrades";
    /// Without this record, the snapshots that it lists would expire.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;
}

impl FailedUpgrades {
    /// Returns the record to store before the app's next revision, if that differs from the stored one.
    pub fn next(fleet: &Fleet, app: &str) -> Option<Self> {
        let stored = fleet.failed_upgrades.get(app).cloned().unwrap_or_default();
        let mut points = Vec::from_iter(snapshots(fleet, app).iter().map(|point| point.id.clone()));
        if points.len() > MAX_SNAPSHOTS {
            points.drain(1..=points.len() - MAX_SNAPSHOTS);
        }
        (points != stored.points).then_some(Self { points, ..stored })
    }
}

/// Returns the snapshots taken before failed or unfinished upgrades from the app's current image, oldest first.
pub fn snapshots<'a>(fleet: &'a Fleet, app: &str) -> Vec<&'a Point> {
    let (Some(data), Some(good)) = (fleet.data_of(&fleet.unit_of(app)), fleet.settled_spec(app))
    else {
        return Vec::new();
    };
    let has_image = |point: &&Point| {
        point
            .images
            .get(app)
            .is_some_and(|image| image.digest == good.image.digest)
    };
    let mut points = Vec::from_iter(data.newest(PointKind::Upgrade).filter(has_image));
    let is_upgrading = fleet
        .apps
        .get(app)
        .and_then(|record| record.spec())
        .is_some_and(|spec| spec.image.digest != good.image.digest);
    let current = before_upgrade(data)
        .filter(has_image)
        .or(points.first().copied())
        .filter(|_| is_upgrading);
    let recorded = fleet.failed_upgrades.get(app);
    points.retain(|point| {
        Some(*point) == current || recorded.is_some_and(|record| record.points.contains(&point.id))
    });
    points.reverse();
    points
}

pub fn before_upgrade(data: &DataRecord) -> Option<&Point> {
    data.points
        .iter()
        .find(|point| Some(&point.id) == data.before_upgrade.as_ref())
}

impl Fleet {
    pub fn before_failed_upgrades(&self, unit: &Unit) -> impl Iterator<Item = &Point> {
        unit.apps(self)
            .into_iter()
            .flat_map(|app| snapshots(self, &app))
    }
}
