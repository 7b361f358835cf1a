//! The garbage collector for retired volumes, which are old volumes and copies that nothing needs any more. It decides
//! when each one is deleted. The only other things that delete data are snapshot retention and the user's explicit
//! commands.
//!
//! A *set* is the volumes that were retired together. A retired volume's *successor* is the volume with its newer data.

use core::time::Duration;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::moves::volumes::Rename;
use domain_fleet::observation::{MemberStatus, Status};
use domain_fleet::retired::{self, LINEAGE, Lineage, RetiredSet, Retirement};
use domain_fleet::site::Site;
use domain_fleet::store::{Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::Config;
use domain_fleet::volume_copy::{Role, StoredVolume, counter};
use domain_spec::value::moment::Moment;

use crate::retirement::{LIFETIME, has_old_data, live_volume, replaced_volume};
use crate::{disposal, report};

/// The time between two runs of the collector in the agent.
pub const INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The minimum time that a retired volume stays, even if its pool needs space. By then, Incus lists a member that died
/// during the switch to the new volumes as offline.
const MIN_AGE: Duration = Duration::from_secs(10 * 60);

/// Why the collector may delete a volume now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    Expired,
    /// The data is protected elsewhere too, so the volume is deleted early if its pool [`needs_space`].
    IfSpaceIsNeeded,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Wait,
    /// The set may have writes that no other volume has. Record the point, then rename the set's volumes to rescue
    /// volumes, which are kept.
    Rescue(Box<Point>, Vec<Rename>),
    Delete,
}

/// Whether a pool is more than half full. Up to that level, it has room for another copy of any of its volumes.
pub fn needs_space(used: u64, total: u64) -> bool {
    used > total / 2
}

/// Returns the time that a destroy uses as "now" when it runs the collector, or `None` to leave collection to the
/// agent. After the last destroy nothing would ever collect again, so the returned time makes all volumes due.
pub fn after_destroy(fleet: &Fleet, now: Moment) -> Option<Moment> {
    let is_empty = (fleet.apps.values()).all(|app| app.progress() == Progress::Gone)
        && (fleet.stacks.values()).all(|entry| entry.deleted.is_some());
    match fleet.agent() {
        _ if is_empty => Some(Moment(i64::MAX)),
        Some((_, record)) if !record.is_destroyed() => None,
        _ => Some(now),
    }
}

/// Returns why a volume of `set` may be deleted now, or `None` if it must stay. `all` are all retired sets.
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
    // A longer lifetime means that the volume has snapshots from before upgrades. No later backup has those, so the
    // volume is never deleted early.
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

/// Returns the unit whose [`Site`] is needed to decide about `set`. The app may have joined a stack since the set was
/// retired.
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
    // Wait during an outage, because a failover's rescue volumes exist only after the old member has returned.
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

/// Whether `set` may hold the last copy of some data, because the successor of one of its volumes is gone, or the
/// data that a failover or a restore has replaced.
pub fn is_last_holder(fleet: &Fleet, volumes: &[StoredVolume], set: &RetiredSet) -> bool {
    set.volumes.iter().any(|(volume, retirement)| {
        let lineage = retirement.successor.as_ref();
        let mut replaced = retirement.replaced.iter();
        lineage.is_some_and(|lineage| successor(fleet, volumes, volume, lineage).is_none())
            || replaced.any(|replaced| !has_old_data(fleet, volumes, volume, replaced))
    })
}

/// Returns the volume that has all writes of the retired `volume`. That is the live volume, or the rescue volume that
/// the live volume has become since.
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
            let source = point
                .origin_of(volume)
                .filter(|source| counter(&source.keys) == lineage.counter)?;
            let holder = point.holder(source, volumes)?;
            (holder.config.get(LINEAGE) == Some(&lineage.id)).then_some(holder)
        })
    })
}

/// Returns the config changes that unlink retired volumes from their successor `deleted`, which the user is discarding.
/// They then still expire, instead of being kept as the last copy of the data.
pub fn releases(
    fleet: &Fleet,
    volumes: &[StoredVolume],
    deleted: &StoredVolume,
) -> Vec<(StoredVolume, Config)> {
    let retired = retired::sets(volumes).into_iter();
    let release = |(volume, mut retirement): (StoredVolume, Retirement)| {
        let is_successor =
            |lineage: &mut Lineage| successor(fleet, volumes, &volume, lineage) == Some(deleted);
        let is_given_up = retirement.successor.take_if(is_successor).is_some();
        let is_gone = |id: &mut String| {
            is_given_up || replaced_volume(fleet, volumes, &volume, id) == Some(deleted)
        };
        let is_released = retirement.replaced.extract_if(.., is_gone).count() > 0;
        (is_given_up || is_released).then(|| (volume, retirement.keys()))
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
