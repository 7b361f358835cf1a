//! Decides when a retired volume is deleted. Besides the collector, only the retention of snapshots and the user's
//! explicit commands delete data.

use core::time::Duration;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::moves::volumes::Rename;
use domain_fleet::observation::{MemberStatus, Status};
use domain_fleet::retired::{self, LINEAGE, Lineage, RetiredSet, Retirement};
use domain_fleet::site::Site;
use domain_fleet::store::{Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::Config;
use domain_fleet::volume_copy::{ORIGIN, Role, StoredVolume, counter};
use domain_spec::value::moment::Moment;

use crate::retirement::{LIFETIME, live_volume};
use crate::{disposal, report};

/// The time between two runs in the agent.
pub const INTERVAL: Duration = Duration::from_secs(5 * 60);

/// A pool that needs the space gets it no earlier. By then, Incus lists a member that died during the switch as offline.
const MIN_AGE: Duration = Duration::from_secs(10 * 60);

/// Why the collector may take a volume now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    Expired,
    /// Its data has another protection, so it goes if its pool [`needs_space`].
    IfSpaceIsNeeded,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Wait,
    /// The set may have writes that no other volume has. Record the point, and then make them rescue volumes.
    Rescue(Box<Point>, Vec<Rename>),
    Delete,
}

/// Whether a pool needs space. Up to half full, it has room for another copy of any of its volumes.
pub fn needs_space(used: u64, total: u64) -> bool {
    used > total / 2
}

/// Returns the time for which a destroy collects; `None` leaves that to the agent. After the last destroy nothing would
/// ever collect, so all volumes are due.
pub fn after_destroy(fleet: &Fleet, now: Moment) -> Option<Moment> {
    let is_empty = (fleet.apps.values()).all(|app| app.progress() == Progress::Gone)
        && (fleet.stacks.values()).all(|entry| entry.deleted.is_some());
    match fleet.agent() {
        _ if is_empty => Some(Moment(i64::MAX)),
        Some((_, record)) if !record.is_destroyed() => None,
        _ => Some(now),
    }
}

/// Returns why a volume of `set` is due. `all` are all retired sets.
pub fn due(
    fleet: &Fleet,
    (set, all): (&RetiredSet, &[RetiredSet]),
    retirement: &Retirement,
    now: Moment,
) -> Option<Due> {
    let Retirement { point, since, .. } = retirement;
    let expires = point.expires?;
    if now >= expires {
        return Some(Due::Expired);
    }
    // No later backup has the snapshots from before upgrades, for which a volume stays longer.
    let is_plain = expires.since(*since) <= LIFETIME;
    (is_plain && now.since(*since) >= MIN_AGE && is_protected(fleet, (set, all), retirement))
        .then_some(Due::IfSpaceIsNeeded)
}

/// Whether the data is also in a later backup, in a later copy, or, for the copy of a move, in that move's old volume.
fn is_protected(
    fleet: &Fleet,
    (set, all): (&RetiredSet, &[RetiredSet]),
    retirement: &Retirement,
) -> bool {
    let (Retirement { point, .. }, unit) = (retirement, &unit_of(fleet, set));
    let has_data = |other: &Point| {
        let mut volumes = other.volumes.iter();
        volumes.any(|one| point.volumes.iter().any(|own| own.name == one.name))
    };
    let record = fleet.data_of(unit).into_iter();
    let copies = record.flat_map(|record| record.newest(PointKind::Copy));
    let mut later = copies.chain(report::last_backup(fleet, unit));
    let mut others = all.iter().flat_map(|other| &other.volumes);
    let is_original = |(_, other): &(StoredVolume, Retirement)| {
        point.snapshot.is_some()
            && other.point.snapshot.is_none()
            && !other.point.may_be_torn
            && other.point.member != point.member
            && other.successor == retirement.successor
            && other.since >= retirement.since
            && has_data(&other.point)
    };
    retirement.successor.is_some()
        && (later.any(|other| other.at > retirement.since && has_data(other))
            || others.any(is_original))
}

/// Returns the unit whose [`Site`] the decision needs. The app may have joined a stack since.
pub fn unit_of(fleet: &Fleet, set: &RetiredSet) -> Unit {
    match &set.unit {
        Unit::App(app) => fleet.unit_of(app),
        Unit::Stack(_) => set.unit.clone(),
    }
}

/// Decides about a set that has a volume that is [`due`].
pub fn decide(site: &Site, set: &RetiredSet) -> Verdict {
    let (fleet, unit) = (&site.fleet, &unit_of(&site.fleet, set));
    let mut restores = fleet.moves.values().flat_map(|(_, moving)| &moving.restore);
    let is_busy = fleet.moving_units().any(|other| other == *unit)
        || restores.any(|restore| restore.point.set == set.point.set)
        || fleet.unreadable_of(unit).is_some()
        || (set.volumes.iter()).any(|(volume, _)| !volume.users.is_empty());
    // A failover gets its rescue volumes only when the old member returns.
    let is_in_outage = (site.members.iter()).any(|member| member.status == MemberStatus::Offline)
        || (fleet.data_of(unit)).is_some_and(|record| !record.stale.is_empty());
    if is_busy || is_in_outage {
        return Verdict::Wait;
    }
    let is_recorded =
        |(volume, _): &(StoredVolume, _)| disposal::is_rescue(fleet, &set.unit, volume);
    if is_last_holder(fleet, &site.volumes, set) || set.volumes.iter().any(is_recorded) {
        let point = Point {
            expires: None,
            ..set.point.clone()
        };
        let volumes = set.volumes.iter();
        let renames = volumes.map(|(volume, _)| disposal::rescue(volume, Role::Retired));
        return Verdict::Rescue(Box::new(point), renames.collect());
    }
    let is_given_up = (set.volumes.iter()).all(|(_, retirement)| retirement.successor.is_none());
    if is_given_up || is_healthy(site) {
        Verdict::Delete
    } else {
        Verdict::Wait
    }
}

/// Whether each app has finished its rollout, and is healthy, stopped by the user, or destroyed.
fn is_healthy(site: &Site) -> bool {
    site.apps.iter().all(|(app, observation)| {
        let (record, workloads) = (site.fleet.app(app), &observation.workloads);
        let is_up = !workloads.is_empty()
            && (workloads.iter())
                .all(|one| one.status == Status::Running && one.healthy_since.is_some());
        match record.progress() {
            Progress::Gone => true,
            Progress::Done => is_up || record.must_stay_off(),
            _ => false,
        }
    })
}

/// Whether a volume of `set` has lost its successor.
pub fn is_last_holder(fleet: &Fleet, volumes: &[StoredVolume], set: &RetiredSet) -> bool {
    set.volumes.iter().any(|(volume, retirement)| {
        let lineage = retirement.successor.as_ref();
        lineage.is_some_and(|lineage| successor(fleet, volumes, volume, lineage).is_none())
    })
}

/// Returns the volume that has all writes of the retired `volume`: the live one, or the rescue volume that it has become.
pub(crate) fn successor<'a>(
    fleet: &Fleet,
    volumes: &'a [StoredVolume],
    volume: &StoredVolume,
    lineage: &Lineage,
) -> Option<&'a StoredVolume> {
    let live = live_volume(fleet, volumes, volume).filter(|live| Lineage::of(live) == *lineage);
    let records = fleet.data.values();
    let rescues = records.flat_map(|(_, record)| record.newest(PointKind::Rescue));
    let mut former = rescues.filter(|point| point.snapshot.is_none() && !point.is_retired);
    live.or_else(|| {
        former.find_map(|point| {
            let source = point.volumes.iter().find(|source| {
                volume.config.get(ORIGIN) == Some(&source.name)
                    && counter(&source.keys) == lineage.counter
            })?;
            let holder = point.holder(source, volumes)?;
            (holder.config.get(LINEAGE) == Some(&lineage.id)).then_some(holder)
        })
    })
}

/// Returns the changes of keys that let the earlier states of `deleted` expire, although the user gives that volume up.
pub fn releases(
    fleet: &Fleet,
    volumes: &[StoredVolume],
    deleted: &StoredVolume,
) -> Vec<(StoredVolume, Config)> {
    let retired = retired::sets(volumes).into_iter();
    let release = |(volume, mut retirement): (StoredVolume, Retirement)| {
        let lineage = retirement.successor.take()?;
        (successor(fleet, volumes, &volume, &lineage) == Some(deleted))
            .then(|| (volume, retirement.keys()))
    };
    retired
        .flat_map(|set| set.volumes)
        .filter_map(release)
        .collect()
}

/// Returns the sentence that tells the user how to free the space of these retired volumes on `member`.
pub fn advice(volumes: &[StoredVolume], member: &str) -> Option<String> {
    let here =
        (volumes.iter()).filter(|one| one.is_on(member) && Role::Retired.set_of(one).is_some());
    let names = Vec::from_iter(here.map(|volume| volume.name.as_str())).join(" ");
    let flag = if member.is_empty() { "" } else { " --member " };
    (!names.is_empty()).then(|| {
        format!(
            "Retired volumes use some of that space. To delete them now, run `homelabctl delete-rescue {names}{flag}{member}`"
        )
    })
}

#[cfg(test)]
mod tests;
