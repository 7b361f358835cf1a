//! Lists the volumes and the backups that destroyed or renamed apps and stacks have left behind.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, StoredVolume};
use domain_spec::value::moment::Moment;

use crate::unused::is_unused;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Leftovers {
    pub volumes: BTreeSet<String>,
    pub backups: usize,
    pub newest_backup: Option<Moment>,
}

/// Returns one unit for each repository of the fleet. A destroy deletes the password, so only these open a repository.
pub fn repository_users(fleet: &Fleet) -> Vec<Unit> {
    let mut repositories = BTreeSet::new();
    let mut units = Vec::from_iter(fleet.protected_units());
    units.retain(|unit| {
        (fleet.backup(unit)).is_some_and(|one| repositories.insert(&one.repository))
    });
    units
}

pub fn leftovers(
    fleet: &Fleet,
    volumes: &[StoredVolume],
    backups: &[StoredBackup],
) -> BTreeMap<Unit, Leftovers> {
    let mut all = BTreeMap::<Unit, Leftovers>::new();
    for volume in volumes {
        let is_old = [Role::Rescue, Role::Retired].map(|role| role.is_role_of(volume));
        if let Some(owner) = volume.owner()
            && (is_old.contains(&true) || is_unused(fleet, volume))
        {
            let names = &mut all.entry(owner).or_default().volumes;
            names.insert(volume.name.clone());
        }
    }
    for backup in backups {
        if let Some(owner) = Unit::parse(&backup.host) {
            let leftovers = all.entry(owner).or_default();
            leftovers.backups += 1;
            leftovers.newest_backup = leftovers.newest_backup.max(Some(backup.point.at));
        }
    }
    all.retain(|unit, _| !exists(fleet, unit));
    all
}

pub fn exists(fleet: &Fleet, unit: &Unit) -> bool {
    match unit {
        Unit::App(name) => (fleet.apps.get(name))
            .is_some_and(|record| record.entry.is_some() && !record.is_destroyed()),
        Unit::Stack(name) => fleet.stack(name).is_some(),
    }
}
