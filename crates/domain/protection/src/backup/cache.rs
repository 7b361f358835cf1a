//! Describes the volume in which restic caches the index and the trees of its repository between backups. The cached
//! data is encrypted.

use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, ROLE, Role, StoredVolume, cache_name, is_cache};
use domain_spec::app::key;

/// Returns the cache volume of a unit (an app or a stack) in a pool of `member`.
pub fn volume(unit: &Unit, project: &str, pool: &str, member: &str) -> StoredVolume {
    let keys = [
        (ROLE, Role::Cache.as_str()),
        (DATA_OF, &unit.key()),
        (key::PROJECT, project),
    ];
    StoredVolume {
        pool: pool.to_owned(),
        name: cache_name(unit, project),
        member: member.to_owned(),
        config: keys
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        ..StoredVolume::default()
    }
}

pub fn of_unit<'a>(unit: &Unit, volumes: &'a [StoredVolume]) -> Vec<&'a StoredVolume> {
    let is_own =
        |one: &&StoredVolume| is_cache(&one.name) && one.config.get(DATA_OF) == Some(&unit.key());
    volumes.iter().filter(is_own).collect()
}
