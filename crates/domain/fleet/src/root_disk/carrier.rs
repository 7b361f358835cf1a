//! Presents a kept root disk as a volume, so that moves, copies, backups and restores need no second set of rules.
//!
//! Incus has no root disk without an instance. A disk that no workload uses therefore has a *carrier*: an instance that
//! can't boot. The keys of the volume are on the instance's own storage volume, which Incus also lists while its member
//! is offline.
//!
//! | Volume | Instance |
//! |---|---|
//! | `home-root_disk`, in use | the workload, such as `home-g0` |
//! | `home-root_disk`, not in use | `homelab-disk-<id>` |
//! | `homelab.<role>.<id>.<n>-root_disk` | `homelab-<role>-<id>-<n>` |
//! | The same name on a second member | `homelab-<role>-<id>-<n>-2` |

use domain_spec::app::key;
use domain_spec::stack;
use domain_spec::value::moment::Moment;

use crate::retired::{LINEAGE, RETIREMENT};
use crate::unit::Unit;
use crate::volume_config::Config;
use crate::volume_copy::{DATA_OF, ORIGIN, ROLE, Role};

/// The suffix of each volume name that stands for a root disk.
pub const SUFFIX: &str = "-root_disk";

/// The name of the single file in which a backup stores a root disk.
pub const ARCHIVE: &str = "instance.tar.gz";

/// The key with the name of the live volume. It marks the storage volume of an instance as ours.
pub const LIVE_NAME: &str = "user.homelab.disk";

/// The key that names the instance for which the other keys were written. It identifies a copy, which inherits all keys
/// but has another name.
pub const INSTANCE: &str = "user.homelab.instance";

const ROLES: [Role; 7] = [
    Role::Copy,
    Role::Clone,
    Role::Rescue,
    Role::Retired,
    Role::Standby,
    Role::Backup,
    Role::Scratch,
];

/// Whether the volume with this name is a root disk.
pub fn is_root_disk(volume: &str) -> bool {
    volume.ends_with(SUFFIX)
}

pub fn is_carrier(instance: &str) -> bool {
    instance
        .strip_prefix("homelab-disk-")
        .is_some_and(is_number)
        || parse_copy(instance).is_some()
}

/// Returns a name for the carrier of a live volume. `id` must be unique.
pub fn of_live_volume(id: Moment) -> String {
    format!("homelab-disk-{}", id.0)
}

/// Returns the name of the carrier of a volume with a [`Role`]; `None` for a live volume.
pub fn of_copy(volume: &str) -> Option<String> {
    let name = volume.strip_prefix("homelab.")?.strip_suffix(SUFFIX)?;
    Some(format!("homelab-{}", name.replace('.', "-")))
}

/// Like [`of_copy`], but avoids the `taken` names. Volumes on two members can have the same name, but instances can't.
pub fn of_renamed_copy(volume: &str, taken: &[&str]) -> Option<String> {
    let first = of_copy(volume)?;
    let numbered = (2..).map(|number: usize| format!("{first}-{number}"));
    std::iter::once(first.clone())
        .chain(numbered)
        .find(|name| !taken.contains(&name.as_str()))
}

fn parse_copy(instance: &str) -> Option<(Role, String)> {
    let (role, rest) = instance.strip_prefix("homelab-")?.split_once('-')?;
    let numbers = Vec::from_iter(rest.split('-'));
    let ([id, index] | [id, index, _]) = numbers[..] else {
        return None;
    };
    if !numbers.into_iter().all(is_number) {
        return None;
    }
    let name = format!("homelab.{role}.{id}.{index}{SUFFIX}");
    Some((ROLES.into_iter().find(|one| one.as_str() == role)?, name))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit())
}

/// Whether a key of an instance's storage volume is ours. Incus manages the others.
pub fn is_own_key(key: &str) -> bool {
    key.starts_with("user.homelab")
}

/// Returns the name and the config of the volume that represents the root disk of `instance`. `stored` is the config of
/// its storage volume. Returns `None` if the instance isn't ours, such as a user's copy of a workload.
pub fn as_volume(instance: &str, stored: &Config) -> Option<(String, Config)> {
    let live_name = stored.get(LIVE_NAME)?;
    let has_own_keys = stored.get(INSTANCE).is_some_and(|name| name == instance);
    let (name, mut config) = match parse_copy(instance) {
        Some((_, name)) if has_own_keys => (name, stored.clone()),
        Some((role, name)) => (name, keys_of_new_copy(role, live_name, stored)?),
        None if has_own_keys || is_carrier(instance) => (live_name.clone(), stored.clone()),
        None => return None,
    };
    config.retain(|key, _| is_own_key(key));
    config.insert(INSTANCE.to_owned(), instance.to_owned());
    Some((name, config))
}

/// Derives the keys of a copy from those it has inherited. Incus gives a copy the keys of its source, and our process
/// may be killed before it corrects them.
fn keys_of_new_copy(role: Role, live_name: &str, inherited: &Config) -> Option<Config> {
    let value = |key: &str| inherited.get(key).cloned();
    let unit = value(stack::KEY)
        .map(Unit::Stack)
        .or(value(key::APP).map(Unit::App));
    let keys = [
        (ROLE, role.as_str().to_owned()),
        (DATA_OF, value(DATA_OF).or(unit.map(|unit| unit.key()))?),
        (
            ORIGIN,
            value(ORIGIN).unwrap_or_else(|| live_name.to_owned()),
        ),
        (LIVE_NAME, live_name.to_owned()),
        (key::PROJECT, value(key::PROJECT)?),
    ];
    let kept = [RETIREMENT, LINEAGE].map(|key| Some((key, value(key)?)));
    let keys = keys.into_iter().chain(kept.into_iter().flatten());
    Some(keys.map(|(key, value)| (key.to_owned(), value)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys_of_workload() -> Config {
        let keys = [
            (LIVE_NAME, "home-root_disk"),
            (INSTANCE, "home-g0"),
            (key::APP, "home"),
            (key::PROJECT, "default"),
        ];
        keys.map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into()
    }

    #[test]
    fn the_name_of_the_instance_decides_which_volume_a_disk_is() {
        for (instance, volume) in [
            ("home-g0", Some("home-root_disk")),
            ("homelab-disk-17", Some("home-root_disk")),
            (
                "homelab-standby-17-0",
                Some("homelab.standby.17.0-root_disk"),
            ),
            (
                "homelab-rescue-17-0-2",
                Some("homelab.rescue.17.0-root_disk"),
            ),
            ("homelab-rescue-17-0-mine", None),
            ("my-copy", None),
            ("home-g0/snap0", None),
            ("homelab-disk-g0", None),
            ("homelab-standby-17-0/snap0", None),
        ] {
            let name = as_volume(instance, &keys_of_workload()).map(|(name, _)| name);
            assert_eq!(name.as_deref(), volume, "{instance}");
        }
    }

    #[test]
    fn rescue_disks_of_one_name_get_different_carriers() {
        let name = |taken| of_renamed_copy("homelab.rescue.17.0-root_disk", taken).expect("a disk");
        assert_eq!(name(&["homelab-copy-17-0"]), "homelab-rescue-17-0");
        assert_eq!(name(&["homelab-rescue-17-0"]), "homelab-rescue-17-0-2");
    }

    #[test]
    fn a_copy_with_inherited_keys_does_not_look_live() {
        let (name, config) = as_volume("homelab-copy-17-1", &keys_of_workload()).expect("a disk");
        assert_eq!(config.get(key::APP), None);
        assert_eq!(
            [ROLE, DATA_OF, ORIGIN].map(|key| &config[key]),
            ["copy", "app-home", "home-root_disk"]
        );
        assert_eq!(of_copy(&name).expect("a disk"), "homelab-copy-17-1");
    }
}
