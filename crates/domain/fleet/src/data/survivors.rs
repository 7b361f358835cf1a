//! Keeps an app from starting empty, or on outdated volumes, while its data survives elsewhere.

use super::point::{Point, PointKind};
use crate::moves::MoveRecord;
use crate::report::in_seconds;
use crate::site::Site;
use crate::store::Fleet;
use crate::unit::Unit;
use crate::volume_copy::{DATA_ID, DATA_OF, ORIGIN, ROLE, Role, Source, StoredVolume, counter};

/// What is about to create an empty volume.
#[derive(Debug, Clone, Copy)]
pub enum Creator<'a> {
    /// The rollout of an app, or the apply of a stack.
    Rollout,
    /// The restore of a point that lacks the volume.
    Restore(&'a Unit, &'a Point),
}

/// Whether any volume in `stored` may hold data of the live volume `name`. If none does, [`check_may_create`] passes
/// whatever the fleet's records say.
pub fn may_exist(name: &str, stored: &[StoredVolume]) -> bool {
    stored
        .iter()
        .any(|one| one.config.get(ORIGIN).unwrap_or(&one.name) == name)
}

/// Checks that the live volume `name` may be created empty. Every code path that creates one calls this.
pub fn check_may_create(
    fleet: &Fleet,
    name: &str,
    stored: &[StoredVolume],
    creator: Creator<'_>,
) -> Result<(), String> {
    let Creator::Restore(unit, point) = creator else {
        check_no_copy(name, stored)?;
        fleet.check_not_moving(name, stored)?;
        let outdated = stored
            .iter()
            .find(|one| one.name == name && fleet.is_outdated(one));
        return outdated.map_or(Ok(()), |volume| Err(outdated_reason(volume)));
    };
    // A restore is how users resolve the refusals above. So refuse it only if a copy has the volume, and could be
    // restored instead.
    let has_volume = |copy: &&Point| {
        let mut volumes = copy.volumes.iter();
        copy.id != point.id
            && volumes.any(|old| old.name == name && copy.holder(old, stored).is_some())
    };
    let newest = fleet
        .data_of(unit)
        .and_then(|record| record.newest(PointKind::Copy).next());
    newest.filter(has_volume).map_or(Ok(()), |copy| {
        Err(format!(
            "volume {name} would start empty, although {} has a copy of it. Run `homelabctl restore {} {}` first",
            copy.member,
            unit.argument(),
            copy.id
        ))
    })
}

fn check_no_copy(name: &str, volumes: &[StoredVolume]) -> Result<(), String> {
    let is_copy = |one: &&StoredVolume| {
        Role::Standby.set_of(one).is_some()
            && one.config.get(ORIGIN).is_some_and(|origin| origin == name)
    };
    let copies = Vec::from_iter(volumes.iter().filter(is_copy));
    // The name of a copy contains the start time of its set, so the highest name is the newest.
    let Some(newest) = copies.iter().max_by_key(|copy| &copy.name) else {
        return Ok(());
    };
    let unit = newest.config.get(DATA_OF).and_then(|key| Unit::parse(key));
    Err(format!(
        "volume {name} is gone, but {} has a copy of it. `homelabctl restore {}` brings the data back. To start empty instead, run {}",
        newest.member,
        unit.map_or("NAME".to_owned(), |unit| unit.argument()),
        Vec::from_iter(copies.iter().map(|copy| copy.delete_command())).join(" and ")
    ))
}

fn outdated_reason(volume: &StoredVolume) -> String {
    format!(
        "volume {} is gone, and {} has only its data from before a failover. `homelabctl status` says how to get data back",
        volume.name, volume.member
    )
}

impl Fleet {
    /// Whether a failover has replaced this volume. If its replacement is lost, its name and keys make it look live
    /// again.
    pub fn is_outdated(&self, volume: &StoredVolume) -> bool {
        self.data.keys().any(|unit| self.has_replaced(unit, volume))
    }

    fn has_replaced(&self, unit: &Unit, volume: &StoredVolume) -> bool {
        let is_it = |old: &Source| {
            (&old.pool, &old.name) == (&volume.pool, &volume.name)
                && counter(&volume.config) <= counter(&old.keys)
                // The agent changes a volume's keys before it renames it, so a role counts as a match. A recreated
                // volume has another data id.
                && (volume.config.contains_key(ROLE) || volume.config.get(DATA_ID) == old.keys.get(DATA_ID))
        };
        let mut all = self
            .data_of(unit)
            .into_iter()
            .flat_map(|record| &record.stale);
        all.any(|stale| stale.member == volume.member && stale.volumes.iter().any(is_it))
    }

    /// Fails if one of the unit's volumes is outdated, in which case nothing may run on them or copy them. `stored`
    /// must not include superseded volumes.
    pub fn check_not_outdated(&self, unit: &Unit, stored: &[StoredVolume]) -> Result<(), String> {
        let outdated = stored.iter().find(|one| self.has_replaced(unit, one));
        outdated.map_or(Ok(()), |volume| Err(outdated_reason(volume)))
    }
}

impl MoveRecord {
    /// Describes the data that a planned restore leaves out, and that the live volumes don't have either.
    pub fn describe_survivors(&self, site: &Site) -> Vec<String> {
        let (unit, Some(restore)) = (&self.unit, &self.restore) else {
            return Vec::new();
        };
        let mut record = site.fleet.data_of(unit).cloned().unwrap_or_default();
        let replaced_move = site.fleet.moves.get(unit);
        if let Some(point) = replaced_move.and_then(|(_, moving)| moving.surviving_data(site)) {
            record.add_rescue(&point);
        }
        let last = record.last_holders(site, &self.copy.volumes);
        let is_lost = self.abandons() || site.check_complete(unit).is_err();
        let rescues = record
            .newest(PointKind::Rescue)
            .filter(|one| is_lost && !one.may_be_torn && one.exists(&site.volumes));
        let newest = rescues.chain(last.iter().copied()).max_by_key(|one| one.at);
        let newer = newest.filter(|one| one.at > restore.point.at).map(|one| {
            format!(
                "The cluster has newer data: {one}, which is {} old. To start from that instead, run `homelabctl restore {} {}`.",
                in_seconds(site.now, one.at),
                unit.argument(),
                one.id
            )
        });
        let kept = last.iter().map(|copy| {
            format!("The {copy} on {} stays as a rescue volume, because no other volume has all its data.", copy.member)
        });
        newer.into_iter().chain(kept).collect()
    }
}
