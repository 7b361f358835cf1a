//! Builds the Incus config of the volumes that apps and stacks declare.

use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Mode, Owner, Volume, key};
use domain_spec::stack::{self, SharedVolume};

use crate::facts::Facts;
use crate::volume_copy::MOUNT_PATH;

pub const SIZE: &str = "size";
pub const UID: &str = "initial.uid";
pub const GID: &str = "initial.gid";
pub const MODE: &str = "initial.mode";
/// Without this key, the snapshots of a ZFS volume count towards its `size`.
pub const REFQUOTA: &str = "zfs.use_refquota";
/// Without this key on a ZFS pool, Incus reports a clone as nearly empty.
pub const POOL_REFQUOTA: &str = "volume.zfs.use_refquota";

pub type Config = BTreeMap<String, String>;

/// Returns the config of a new volume of an app.
pub fn of_app(
    spec: &AppSpec,
    place: &Place,
    volume: &str,
    declared: &Volume,
    project: &str,
) -> Config {
    // Use the mode that Docker uses if the image lacks the folder. With Incus's default mode, only the owner could list
    // it.
    let mut config = initial_keys(declared.owner, spec.image.is_oci().then_some(Mode(0o755)));
    config.extend(spec.volume_keys(place, volume));
    config.insert(key::PROJECT.to_owned(), project.to_owned());
    config.insert(MOUNT_PATH.to_owned(), declared.path.clone());
    config.extend(declared.size.map(size));
    config
}

/// Returns the config of a new shared volume.
pub fn of_stack(stack: &str, volume: &str, declared: &SharedVolume, project: &str) -> Config {
    let keys = [
        (stack::KEY, stack),
        (key::VOLUME, volume),
        (key::NEW, "true"),
        (key::PROJECT, project),
        // Map file owners at mount time. Otherwise two containers that start at once may both chown the files.
        ("security.shifted", "true"),
    ];
    let mut config = initial_keys(declared.owner, Some(declared.initial_mode()));
    config.extend(keys.map(|(key, value)| (key.to_owned(), value.to_owned())));
    config.extend(declared.size.map(size));
    config
}

/// Returns the key that the driver of `pool` needs on each of our volumes.
pub fn of_pool(pool: &str, facts: &Facts) -> Option<(String, String)> {
    (facts.pools.get(pool)?.driver == "zfs").then(|| (REFQUOTA.to_owned(), "true".to_owned()))
}

pub fn size(bytes: u64) -> (String, String) {
    (SIZE.to_owned(), bytes.to_string())
}

/// Returns the keys that give a new volume this owner and mode.
pub fn initial_keys(owner: Option<Owner>, mode: Option<Mode>) -> Config {
    let ids = owner
        .map(Owner::ids)
        .into_iter()
        .flat_map(|(uid, gid)| [(UID, uid), (GID, gid)]);
    let ids = ids.map(|(key, id)| (key.to_owned(), id.to_string()));
    ids.chain(mode.map(|mode| (MODE.to_owned(), mode.to_string())))
        .collect()
}

/// Returns the `size` for a copy of a volume with the config `live`. A copy has no limit, because it must hold all data
/// and snapshots. The exception is a file system on a block device, which always has a size.
pub fn size_of_copy(live: &Config) -> &str {
    live.get(SIZE)
        .filter(|_| live.contains_key("block.filesystem"))
        .map_or("0", String::as_str)
}
