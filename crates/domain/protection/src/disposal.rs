//! Decides what a clean-up does with a copy of the data of a unit (an app or a stack). It can keep the copy, turn it
//! into a rescue volume for the user, retire it so that the collector deletes it later, or delete it at once. It
//! deletes only a copy that has never held data that exists nowhere else.
//!
//! A *set* is a group of copies that share an id. A *round* refreshes a set once. A *late refresh* is a copy request
//! that still takes effect after its round has ended.

use domain_fleet::data::DataRecord;
use domain_fleet::data::point::PointKind;
use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::volumes::Rename;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::retired::{RETIREMENT, Retirement};
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_ID, DATA_OF, ORIGIN, ROLE, Role, Source, StoredVolume};
use domain_spec::value::moment::Moment;

use crate::backup::restic;
use crate::collector;
use crate::rescue::VolumeInventory;
use crate::retirement::{self, Retire};

/// The operation that runs the clean-up.
#[derive(Debug, Clone, Copy)]
pub enum Occasion<'a> {
    /// A round of scheduled copies to the standby member.
    Round(&'a Site),
    /// A move, a restore or a failover.
    Move(&'a MoveRecord, &'a Site),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disposal {
    Keep,
    /// No other volume has the copy's data, so the copy becomes a rescue volume.
    Rescue(Box<Rename>),
    Retire(Box<Retire>),
    /// The copy has never been complete, or its source still exists.
    Delete,
}

impl Disposal {
    /// Returns the instances to delete first: the restic containers that an interrupted restore has left on `volume`.
    /// Only their names identify them, because Incus lists no config for the instances of a member that is away.
    pub fn containers_in_the_way<'a>(&self, volume: &'a StoredVolume) -> Vec<&'a String> {
        let is_in_the_way =
            |user: &&String| *self != Self::Keep && user.starts_with(restic::NAME_PREFIX);
        volume.users.iter().filter(is_in_the_way).collect()
    }
}

/// Decides what happens to `volume`. The caller must read `fleet` after the volume. Each set is recorded before it is
/// created, so `fleet` then knows the volume's set.
pub fn decide(
    fleet: &Fleet,
    unit: &Unit,
    volume: &StoredVolume,
    occasion: Occasion<'_>,
) -> Disposal {
    let is_offline =
        matches!(occasion, Occasion::Round(site) if !site.is_reachable(&volume.member));
    if volume.config.get(DATA_OF) != Some(&unit.key()) || is_offline {
        return Disposal::Keep;
    }
    let record = fleet.data_of(unit);
    if let Some(role) = record.and_then(|record| role_before_rescue(record, volume)) {
        // Leave the rename of a standby copy to the next round, so that a restore needn't wait for the standby member.
        if role == Role::Standby && matches!(occasion, Occasion::Move(..)) {
            return Disposal::Keep;
        }
        let rename = rescue(volume, role);
        return match occasion {
            // The rescue volume exists already: a late refresh has recreated the copy after it was renamed.
            Occasion::Round(site) if role == Role::Standby && is_name_taken(&rename, site) => {
                Disposal::Delete
            }
            _ => Disposal::Rescue(Box::new(rename)),
        };
    }
    match (occasion, Role::Standby.set_of(volume)) {
        (Occasion::Round(site), Some(set)) => match record {
            Some(record) if !is_displaced(record, set) => Disposal::Keep,
            Some(record) if record.incomplete_set.as_deref() == Some(set) => Disposal::Delete,
            Some(_) => Disposal::Retire(Box::new(retirement::of_copy(
                site,
                unit,
                (volume, set),
                None,
            ))),
            None => Disposal::Keep,
        },
        (Occasion::Move(moving, site), None) => of_move(moving, site, volume),
        _ => Disposal::Keep,
    }
}

/// Decides about the copies and clones that `moving`, or an earlier move of its unit, has left.
fn of_move(moving: &MoveRecord, site: &Site, volume: &StoredVolume) -> Disposal {
    let copy = Role::Copy.set_of(volume);
    let Some(set) = copy.or(Role::Clone.set_of(volume)) else {
        return Disposal::Keep;
    };
    let is_own = set == moving.copy.id;
    // Delete a set without data of its own at once. A failed attempt may have filled the pool, so the space can't wait
    // for the collector.
    let has_no_data = match moving
        .restore
        .as_ref()
        .filter(|_| !moving.moves_live_data())
    {
        Some(restore) => {
            restore.point.kind == PointKind::Backup || restore.point.exists(&site.volumes)
        }
        None => copy.is_some() && moving.copy.rounds == 0,
    };
    if is_own && has_no_data {
        return Disposal::Delete;
    }
    let snapshot = (is_own && copy.is_some()).then(|| moving.copy.snapshot(moving.copy.rounds));
    let retire = retirement::of_copy(site, &moving.unit, (volume, set), snapshot);
    Disposal::Retire(Box::new(retire))
}

/// Decides about a standby's copy after a destroy has retired the live volumes with the names `deleted`.
pub fn of_destroy(
    fleet: &Fleet,
    unit: &Unit,
    volume: &StoredVolume,
    deleted: &[String],
    now: Moment,
) -> Disposal {
    let origin = volume.config.get(ORIGIN);
    if is_rescue(fleet, unit, volume) {
        Disposal::Rescue(Box::new(rescue(volume, Role::Standby)))
    } else if origin.is_some_and(|origin| deleted.contains(origin)) {
        Disposal::Retire(Box::new(retirement::of_destroyed(unit, volume, now, now)))
    } else {
        Disposal::Keep
    }
}

/// Whether a standby copy or a retired volume may be deleted with its member, which is about to leave the cluster.
pub fn is_spare(inventory: &VolumeInventory<'_>, unit: &Unit, volume: &StoredVolume) -> bool {
    let VolumeInventory {
        fleet,
        members,
        volumes,
    } = *inventory;
    let is_elsewhere = |other: &&StoredVolume| {
        let is_online =
            |one: &Member| one.name == other.member && one.status == MemberStatus::Online;
        other.member != volume.member && members.iter().any(is_online)
    };
    // A failover or a restore may be cloning the copy.
    let is_idle = volume.users.is_empty()
        && fleet.unreadable_of(unit).is_none()
        && fleet.moving_units().all(|other| other != *unit);
    if !is_idle || is_rescue(fleet, unit, volume) {
        return false;
    }
    match (Role::Standby.set_of(volume), Retirement::of(volume)) {
        (Some(set), _) => {
            let live = retirement::live_volume(fleet, volumes, volume).filter(is_elsewhere);
            (fleet.data_of(unit).zip(live))
                .is_some_and(|(record, live)| has_only_data_of(record, set, live))
        }
        (None, Some(retirement)) => retirement.successor.is_none_or(|lineage| {
            collector::successor(fleet, volumes, volume, &lineage)
                .is_some_and(|successor| is_elsewhere(&successor))
        }),
        (None, None) => false,
    }
}

/// Returns the renames that turn the standby's copies into rescue volumes before `moving` replaces their source. A late
/// refresh then can't overwrite them.
pub fn copies_at_risk(record: &DataRecord, moving: &MoveRecord, site: &Site) -> Vec<Rename> {
    let Some(set) = record
        .set_at_risk(moving)
        .filter(|set| record.needs_set(PointKind::Rescue, set))
    else {
        return Vec::new();
    };
    site.volumes
        .iter()
        .filter(|one| Role::Standby.set_of(one) == Some(set) && site.is_reachable(&one.member))
        .map(|one| rescue(one, Role::Standby))
        .collect()
}

/// Returns the rename that turns a volume with `role` into a rescue volume.
pub(crate) fn rescue(volume: &StoredVolume, role: Role) -> Rename {
    let rescue = Role::Rescue.as_str();
    Rename {
        volume: volume.clone(),
        keys: [(ROLE, rescue), (RETIREMENT, "")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        name: volume.name.replacen(role.as_str(), rescue, 1),
    }
}

fn is_name_taken(Rename { volume, name, .. }: &Rename, site: &Site) -> bool {
    site.volume(&volume.pool, name, &volume.member).is_some()
}

/// Whether `volume` is a rescue volume of `unit`, or a copy that is recorded as one but has not been renamed yet.
pub(crate) fn is_rescue(fleet: &Fleet, unit: &Unit, volume: &StoredVolume) -> bool {
    let is_due = |record| role_before_rescue(record, volume).is_some();
    volume.config.get(DATA_OF) == Some(&unit.key())
        && (Role::Rescue.set_of(volume).is_some() || fleet.data_of(unit).is_some_and(is_due))
}

/// If a rescue point needs `volume` and it has not been renamed yet, returns the role that its name still has.
fn role_before_rescue(record: &DataRecord, volume: &StoredVolume) -> Option<Role> {
    // A move that has become a failover has one id for its copy, and for the old volumes on the fenced member.
    let needs = |set: &str| {
        let mut points = record.newest(PointKind::Rescue);
        points.any(|point| {
            point.set.as_deref() == Some(set)
                && (!point.is_from_outage || volume.is_on(&point.member))
        })
    };
    [Role::Standby, Role::Copy, Role::Retired]
        .into_iter()
        .find(|role| role.set_of(volume).is_some_and(needs))
}

/// Whether a standby set is obsolete: newer copies have replaced it, or it has never been complete.
fn is_displaced(record: &DataRecord, set: &str) -> bool {
    let is_used = record.needs_set(PointKind::Copy, set)
        || record
            .standby
            .as_ref()
            .is_some_and(|state| state.copy.id == set);
    // If no good copy is recorded, the record may have been lost. An unknown set may then be the only copy, so keep it.
    let has_copy = record.newest(PointKind::Copy).next().is_some();
    !is_used && (has_copy || record.incomplete_set.as_deref() == Some(set))
}

/// Whether a standby set holds only earlier states of `live`, and no data from before a restore or a loss of the
/// volume.
fn has_only_data_of(record: &DataRecord, set: &str, live: &StoredVolume) -> bool {
    let is_same_data =
        |old: &Source| old.name == live.name && old.keys.get(DATA_ID) == live.config.get(DATA_ID);
    let mut copies = record.newest(PointKind::Copy);
    match copies.find(|copy| copy.set.as_deref() == Some(set)) {
        Some(copy) => record.is_after_switch(copy) && copy.volumes.iter().any(is_same_data),
        None => {
            let current = record.standby.as_ref().map(|state| &state.copy);
            current.is_some_and(|copy| copy.id == set && copy.volumes.iter().any(is_same_data))
                || is_displaced(record, set)
        }
    }
}

#[cfg(test)]
mod tests;
