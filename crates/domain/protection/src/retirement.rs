//! Retires the volumes that nothing needs any more. Retiring renames a volume and gives it an expiry time. Only the
//! [collector](crate::collector) deletes retired volumes. A retired volume's *successor* is the live volume that has
//! its newer data.

use core::time::Duration;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::data::snapshot;
use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::volumes::Rename;
use domain_fleet::retired::{LINEAGE, Lineage, Retirement};
use domain_fleet::root_disk::carrier::{SUFFIX, is_root_disk};
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::Config;
use domain_fleet::volume_copy::{
    DATA_OF, ORIGIN, ROLE, Role, Source, StoredVolume, VolumeCopy, is_own_snapshot,
};
use domain_spec::service::stable_hash;
use domain_spec::value::moment::Moment;

/// How long a retired volume stays.
pub const LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// How long a retired volume stays if it has a snapshot from before an upgrade.
const LIFETIME_WITH_UPGRADE: Duration = LIFETIME.saturating_mul(14);

/// The changes that retire one volume, in their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retire {
    /// The live volume and the lineage key to set on it, if it doesn't have that key yet.
    pub successor: Option<(StoredVolume, Config)>,
    pub rename: Rename,
}

/// What a move does with an old volume once its apps are healthy on the new one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OldVolume {
    Retire(Box<Retire>),
    /// The volume stays as a rescue volume. The text names the content for which it is kept.
    Keep(&'static str),
}

/// Whether `volume` is an old volume that `moving` no longer needs, and its successor exists on a reachable member.
pub fn is_replaced(moving: &MoveRecord, site: &Site, volume: &StoredVolume) -> bool {
    let set = Role::Rescue.set_of(volume);
    volume.config.get(DATA_OF) == Some(&moving.copy.owner)
        && set.is_some_and(|set| moving.deletable.contains(set))
        && live_volume(&site.fleet, &site.volumes, volume)
            .is_some_and(|live| site.is_reachable(&live.member))
}

/// Decides about a volume that [`is_replaced`], and that has these `snapshots`.
pub fn of_old_volume(
    moving: &MoveRecord,
    site: &Site,
    volume: &StoredVolume,
    snapshots: &[String],
) -> OldVolume {
    let (fleet, unit) = (&site.fleet, &moving.unit);
    let has = |point: &Point| point.snapshot.iter().any(|name| snapshots.contains(name));
    let is_ours = |name: &String| is_own_snapshot(name) || snapshot::is_own_snapshot(name);
    if fleet.before_failed_upgrades(unit).any(has) {
        return OldVolume::Keep("the snapshot before a failed upgrade");
    }
    if !snapshots.iter().all(is_ours) {
        return OldVolume::Keep("your snapshots");
    }
    let record = fleet.data_of(unit).into_iter();
    let mut upgrades = record.flat_map(|record| record.newest(PointKind::Upgrade));
    let lifetime = if upgrades.any(has) {
        LIFETIME_WITH_UPGRADE
    } else {
        LIFETIME
    };
    let id = Role::Rescue.set_of(volume).unwrap_or_default();
    let point = Point {
        images: fleet.images_of(unit),
        ..new_point(id, moving.since, site.now.plus(lifetime))
    };
    OldVolume::Retire(Box::new(with_successor(site, unit, volume, point)))
}

/// Retires a copy or a clone from the set `set`. `snapshot` is its last good snapshot, if that is known.
pub(crate) fn of_copy(
    site: &Site,
    unit: &Unit,
    (volume, set): (&StoredVolume, &str),
    snapshot: Option<String>,
) -> Retire {
    // The id of a set is the time at which it began.
    let at = set.parse().map_or(site.now, Moment);
    let point = Point {
        may_be_torn: snapshot.is_none(),
        snapshot,
        ..new_point(&new_id(volume, site.now), at, site.now.plus(LIFETIME))
    };
    with_successor(site, unit, volume, point)
}

/// Retires a live volume of a unit whose destroy began at `destroyed_at`, or the standby's copy of such a volume.
pub fn of_destroyed(
    unit: &Unit,
    volume: &StoredVolume,
    destroyed_at: Moment,
    now: Moment,
) -> Retire {
    let is_copy = Role::Standby.set_of(volume).is_some();
    let id = if is_copy {
        new_id(volume, now)
    } else {
        destroyed_at.0.to_string()
    };
    // Reuse an earlier retirement record, because an interrupted destroy has already removed the live volume's keys.
    let earlier = Retirement::of(volume).map(|retirement| retirement.point.volumes);
    let point = Point {
        volumes: earlier.unwrap_or_else(|| vec![source(volume, volume)]),
        may_be_torn: is_copy,
        ..new_point(&id, destroyed_at, now.plus(LIFETIME))
    };
    Retire {
        successor: None,
        rename: rename(
            unit,
            volume,
            Retirement {
                point,
                since: now,
                successor: None,
                replaced: Vec::new(),
            },
        ),
    }
}

/// Whether the destroy that began at `destroyed_at` has changed the keys of this live volume, but not yet its name.
pub fn is_half_retired(volume: &StoredVolume, destroyed_at: Moment) -> bool {
    volume.config.get(ORIGIN) == Some(&volume.name)
        && Retirement::of(volume).is_some_and(|retirement| retirement.point.at == destroyed_at)
}

/// Returns the live volume that `volume` was made from.
pub(crate) fn live_volume<'a>(
    fleet: &Fleet,
    volumes: &'a [StoredVolume],
    volume: &StoredVolume,
) -> Option<&'a StoredVolume> {
    volumes.iter().find(|live| {
        volume.config.get(ORIGIN) == Some(&live.name)
            && live.pool == volume.pool
            && !fleet.is_outdated(live)
    })
}

fn with_successor(site: &Site, unit: &Unit, volume: &StoredVolume, mut point: Point) -> Retire {
    let live = live_volume(&site.fleet, &site.volumes, volume);
    point.volumes = vec![source(volume, live.unwrap_or(volume))];
    // Without a live volume, record the default lineage. No volume matches it, so the collector keeps the retired
    // volume.
    let lineage = live.map(Lineage::of).unwrap_or_default();
    let unmarked = live.filter(|live| !live.config.contains_key(LINEAGE));
    let keys = [(LINEAGE.to_owned(), lineage.id.clone())];
    let retirement = Retirement {
        replaced: replaced_points(site, unit, volume),
        point,
        since: site.now,
        successor: Some(lineage),
    };
    Retire {
        successor: unmarked.map(|live| (live.clone(), keys.into())),
        rename: rename(unit, volume, retirement),
    }
}

/// For a standby's copy: returns the rescue points of all failovers and restores that still have their data. Their
/// times can't tell which came after the copy, because they are from the clock of the user's computer.
fn replaced_points(site: &Site, unit: &Unit, volume: &StoredVolume) -> Vec<String> {
    let record = site
        .fleet
        .data_of(unit)
        .filter(|_| Role::Standby.set_of(volume).is_some());
    let points = record
        .into_iter()
        .flat_map(|record| record.newest(PointKind::Rescue));
    let replaced = points.filter(|point| {
        point.snapshot.is_none()
            && !point.is_retired
            && has_old_data(&site.fleet, &site.volumes, volume, &point.id)
    });
    replaced.map(|point| point.id.clone()).collect()
}

/// Returns the rescue volume that the point `replaced` has for the origin of `volume`.
pub(crate) fn replaced_volume<'a>(
    fleet: &Fleet,
    volumes: &'a [StoredVolume],
    volume: &StoredVolume,
    replaced: &str,
) -> Option<&'a StoredVolume> {
    let mut points = fleet.data.values().flat_map(|(_, record)| &record.points);
    let point = points.find(|point| point.id == replaced)?;
    point.holder(point.origin_of(volume)?, volumes)
}

/// Whether the data of the point `replaced` is in a rescue volume, or on a member that may still return.
pub(crate) fn has_old_data(
    fleet: &Fleet,
    volumes: &[StoredVolume],
    volume: &StoredVolume,
    replaced: &str,
) -> bool {
    let mut stale = fleet.data.values().flat_map(|(_, record)| &record.stale);
    stale.any(|stale| stale.id == replaced)
        || replaced_volume(fleet, volumes, volume, replaced).is_some()
}

/// Describes the data in `volume`, with the keys of the volume `live`.
fn source(volume: &StoredVolume, live: &StoredVolume) -> Source {
    let mut source = Source::from(live);
    let origin = volume.config.get(ORIGIN).unwrap_or(&volume.name);
    source.name.clone_from(origin);
    for key in [ROLE, DATA_OF, ORIGIN] {
        source.keys.remove(key);
    }
    source
}

fn new_point(id: &str, at: Moment, expires: Moment) -> Point {
    Point {
        set: Some(id.to_owned()),
        is_retired: true,
        expires: Some(expires),
        ..Point::new(id.to_owned(), PointKind::Rescue, at)
    }
}

/// Returns the id for the volumes of one set that are retired at `now`. A delayed copy request can recreate a retired
/// set, and its second retirement gets another id.
fn new_id(volume: &StoredVolume, now: Moment) -> String {
    let (prefix, _) = volume.name.rsplit_once('.').unwrap_or_default();
    format!("{}{:03}", now.0, stable_hash(prefix) % 1000)
}

fn rename(unit: &Unit, volume: &StoredVolume, mut retirement: Retirement) -> Rename {
    let point = &mut retirement.point;
    let origin = volume.config.get(ORIGIN).unwrap_or(&volume.name);
    let suffix = if is_root_disk(origin) { SUFFIX } else { "" };
    let prefix = VolumeCopy::prefix(Role::Retired, &point.id);
    point.member.clone_from(&volume.member);
    let live_keys = Source::from(volume).keys.into_keys();
    let mut keys = Config::from_iter(live_keys.map(|key| (key, String::new())));
    keys.extend([
        (ROLE.to_owned(), Role::Retired.as_str().to_owned()),
        (DATA_OF.to_owned(), unit.key()),
        (ORIGIN.to_owned(), origin.clone()),
    ]);
    keys.extend(retirement.keys());
    Rename {
        volume: volume.clone(),
        keys,
        name: format!("{prefix}{}{suffix}", stable_hash(origin)),
    }
}
