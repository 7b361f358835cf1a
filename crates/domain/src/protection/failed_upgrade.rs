//! Keeps the snapshot before a failed upgrade, until that app runs another image. The damage may show only weeks later.

use serde::{Deserialize, Serialize};

use super::{DataRecord, Point, PointKind};
use crate::app::observation::Status;
use crate::app::spec::AppSpec;
use crate::moves::{Site, Unit};
use crate::store::unreadable::UnknownFields;
use crate::store::{Fleet, Progress};

/// Of further failures in a row, the first and the latest ones keep their snapshots.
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

impl FailedUpgrades {
    pub const KEY: &str = "user.homelab-ops.failed-upgrades";

    pub fn profile_name(app: &str) -> String {
        format!("failed-upgrades.{app}")
    }

    pub fn app_of(profile: &str) -> Option<&str> {
        profile.strip_prefix("failed-upgrades.")
    }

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

/// Returns the snapshots before the failed or unfinished upgrades of the image that an app still has, oldest first.
fn snapshots<'a>(fleet: &'a Fleet, app: &str) -> Vec<&'a Point> {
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

fn before_upgrade(data: &DataRecord) -> Option<&Point> {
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

/// Returns the snapshot before a failed upgrade from which its app has not recovered. Later backups have the damage.
pub(super) fn unrepaired(site: &Site) -> Option<&Point> {
    let broken = site.apps.iter().filter(|(app, seen)| {
        let is_settled =
            site.fleet.apps.get(app).is_some_and(|record| {
                record.progress() == Progress::Done && record.status.is_none()
            });
        let is_up = seen
            .workloads
            .iter()
            .any(|one| one.status == Status::Running && one.healthy_since.is_some());
        let is_stopped = site
            .fleet
            .apps
            .get(app)
            .is_some_and(|record| record.stopped().is_some());
        !(is_settled && (is_up || is_stopped))
    });
    // A restore has moved the earlier snapshots to its rescue volumes.
    broken
        .filter_map(|(app, _)| snapshots(&site.fleet, app).pop())
        .filter(|point| point.set.is_none())
        .min_by_key(|point| point.at)
}

/// Returns the sentence that tells how to undo what a failed upgrade has done to the data.
pub fn way_back(spec: &AppSpec, fleet: &Fleet) -> Option<String> {
    let unit = Unit::of(spec);
    let is_declared = fleet
        .protection(&unit)
        .is_some_and(|one| one.snapshot_before_upgrade);
    let latest = before_upgrade(fleet.data_of(&unit)?).filter(|_| is_declared);
    // A new setting can fail too.
    let is_changing = fleet.settled_spec(&spec.name).is_some_and(|good| {
        good.unsized_hash() != spec.unsized_hash() && good.image.digest == spec.image.digest
    });
    let point = snapshots(fleet, &spec.name)
        .pop()
        .filter(|_| !is_changing)
        .or(latest)?;
    Some(format!(
        "If the upgrade has damaged the data, run `homelabctl restore {} {}`.",
        unit.argument(),
        point.id
    ))
}
