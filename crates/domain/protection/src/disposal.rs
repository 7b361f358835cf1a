//! Decides whether a copy of a unit's data may be deleted. Each clean-up of copies and old volumes asks [`decide`].

use domain_fleet::data::DataRecord;
use domain_fleet::data::point::PointKind;
use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::volumes::Rename;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_ID, DATA_OF, ORIGIN, ROLE, Role, Source, StoredVolume};

/// The work that cleans up.
#[derive(Debug, Clone, Copy)]
pub enum Occasion<'a> {
    /// A round of the standby.
    Round(&'a Site),
    /// A move, a restore or a failover.
    Move(&'a MoveRecord, &'a Site),
    /// A destroy that has deleted the live volumes with these names.
    Destroy(&'a [String]),
    /// The volume's member is about to leave the cluster, which has these members and volumes.
    Removal(&'a [Member], &'a [StoredVolume]),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disposal {
    Keep,
    /// The copy is the last holder of its data, and becomes a rescue volume.
    Rescue(Box<Rename>),
    Delete,
}

/// Says what happens to `volume`. Read the `fleet` after the volume, because each set is on record before it exists.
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
        // The next round renames a copy of the standby, so that a restore needn't wait for that member.
        if role == Role::Standby && matches!(occasion, Occasion::Move(..)) {
            return Disposal::Keep;
        }
        let rename = rescue(volume, role);
        return match occasion {
            // A late refresh has created the copy again after its rename.
            Occasion::Round(site) if role == Role::Standby && is_name_taken(&rename, site) => {
                Disposal::Delete
            }
            _ => Disposal::Rescue(Box::new(rename)),
        };
    }
    let may_delete = match (occasion, Role::Standby.set_of(volume)) {
        (Occasion::Round(_), Some(set)) => record.is_some_and(|record| is_displaced(record, set)),
        (Occasion::Destroy(deleted), Some(_)) => volume
            .config
            .get(ORIGIN)
            .is_some_and(|origin| deleted.contains(origin)),
        (Occasion::Removal(members, volumes), Some(set)) => {
            let is_elsewhere = |live: &&StoredVolume| {
                let is_online = |one: &Member| one.status == MemberStatus::Online;
                volume.config.get(ORIGIN) == Some(&live.name)
                    && live.member != volume.member
                    && !fleet.is_outdated(live)
                    && members
                        .iter()
                        .any(|one| one.name == live.member && is_online(one))
            };
            // A failover or a restore may be cloning the copy.
            volume.users.is_empty()
                && fleet.unreadable_of(unit).is_none()
                && fleet.moving_units().all(|other| other != *unit)
                && (record.zip(volumes.iter().find(is_elsewhere)))
                    .is_some_and(|(record, live)| has_only_data_of(record, set, live))
        }
        (Occasion::Move(moving, site), None) => is_leftover(moving, site, volume),
        _ => false,
    };
    if may_delete {
        Disposal::Delete
    } else {
        Disposal::Keep
    }
}

/// Returns the renames that hide the standby's copies from a late refresh, before `moving` replaces their source.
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
fn rescue(volume: &StoredVolume, role: Role) -> Rename {
    let rescue = Role::Rescue.as_str();
    Rename {
        volume: volume.clone(),
        keys: [(ROLE.to_owned(), rescue.to_owned())].into(),
        name: volume.name.replacen(role.as_str(), rescue, 1),
    }
}

fn is_name_taken(Rename { volume, name, .. }: &Rename, site: &Site) -> bool {
    site.volume(&volume.pool, name, &volume.member).is_some()
}

/// Whether `volume` is a rescue volume of `unit`, or a copy that only lacks the name of one.
pub(crate) fn is_rescue(fleet: &Fleet, unit: &Unit, volume: &StoredVolume) -> bool {
    let is_due = |record| role_before_rescue(record, volume).is_some();
    volume.config.get(DATA_OF) == Some(&unit.key())
        && (Role::Rescue.set_of(volume).is_some() || fleet.data_of(unit).is_some_and(is_due))
}

/// Returns the role in the name of a copy that a rescue point needs.
fn role_before_rescue(record: &DataRecord, volume: &StoredVolume) -> Option<Role> {
    [Role::Standby, Role::Copy].into_iter().find(|role| {
        role.set_of(volume)
            .is_some_and(|set| record.needs_set(PointKind::Rescue, set))
    })
}

/// Whether newer copies have displaced a set of the standby, or the set has never been complete.
fn is_displaced(record: &DataRecord, set: &str) -> bool {
    let is_used = record.needs_set(PointKind::Copy, set)
        || record
            .standby
            .as_ref()
            .is_some_and(|state| state.copy.id == set);
    // Without a good copy on record, the record may have been lost, and an unknown copy may be the only one.
    let has_copy = record.newest(PointKind::Copy).next().is_some();
    !is_used && (has_copy || record.incomplete_set.as_deref() == Some(set))
}

/// Whether a set of the standby holds only earlier states of `live`, and none that a restore or a loss has replaced.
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

/// Whether `volume` is a temporary volume of a move, or an old volume whose successor exists and answers.
fn is_leftover(moving: &MoveRecord, site: &Site, volume: &StoredVolume) -> bool {
    let set = |role: Role| role.set_of(volume).filter(|_| role.is_role_of(volume));
    let is_successor = |live: &StoredVolume| {
        volume.config.get(ORIGIN) == Some(&live.name)
            && site.is_reachable(&live.member)
            && !site.fleet.is_outdated(live)
    };
    match set(Role::Rescue) {
        Some(id) => moving.deletable.contains(id) && site.volumes.iter().any(is_successor),
        None => set(Role::Copy).or(set(Role::Clone)).is_some(),
    }
}

#[cfg(test)]
mod tests;
