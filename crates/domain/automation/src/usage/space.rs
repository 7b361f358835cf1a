//! Says what each volume of a pool is for, and how to learn its size.

use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::store::Fleet;
use domain_fleet::volume_copy::{ORIGIN, ROLE, Role, StoredVolume};
use domain_protection::unused::is_unused;
use domain_spec::app::key;
use serde::Serialize;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeSpace {
    pub pool: String,
    /// `None` in a shared pool and on a standalone server.
    pub member: Option<String>,
    pub name: String,
    /// Such as `app db` or `stack wiki`.
    pub object: Option<String>,
    /// `data`, `unused`, `other`, or the role of the volume, such as `standby` or `rescue`.
    pub purpose: String,
    pub used_bytes: Option<u64>,
    /// Whether the count of the files has ended before the last one.
    pub is_lower_bound: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measurement<'a> {
    AskIncus,
    CountFiles,
    /// Take the size of the live volume with this name.
    LikeOrigin(&'a str),
}

impl VolumeSpace {
    /// Returns the entry of a volume, without a size.
    pub fn new(fleet: &Fleet, volume: &StoredVolume) -> Self {
        let purpose = match volume.config.get(ROLE) {
            Some(role) => role.as_str(),
            None if is_unused(fleet, volume) => "unused",
            None if volume.config.contains_key(key::VOLUME) => "data",
            None => "other",
        };
        Self {
            pool: volume.pool.clone(),
            member: Some(volume.member.clone()).filter(|member| !member.is_empty()),
            name: volume.name.clone(),
            object: volume.owner().map(|unit| unit.to_string()),
            purpose: purpose.to_owned(),
            used_bytes: None,
            is_lower_bound: false,
        }
    }
}

impl<'a> Measurement<'a> {
    /// Without quotas, Incus has no figure on `btrfs` and `dir`. With them, it leaves out what a btrfs snapshot shares.
    pub fn of(volume: &'a StoredVolume, driver: &str) -> Self {
        let has_role = |roles: [Role; 2]| roles.iter().any(|role| role.is_role_of(volume));
        if !matches!(driver, "btrfs" | "dir") || is_root_disk(&volume.name) {
            return Self::AskIncus;
        }
        // A count keeps the volume mounted. That must not delay the agent, which refreshes or deletes the other roles.
        match volume.config.get(ORIGIN) {
            Some(origin) if has_role([Role::Standby, Role::Copy]) => Self::LikeOrigin(origin),
            _ if has_role([Role::Rescue, Role::Retired]) => Self::CountFiles,
            _ if volume.config.contains_key(ROLE) => Self::AskIncus,
            _ => Self::CountFiles,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_that_the_agent_refreshes_is_never_opened() {
        for (role, driver, expected) in [
            (None, "btrfs", Measurement::CountFiles),
            (None, "zfs", Measurement::AskIncus),
            (Some(Role::Rescue), "dir", Measurement::CountFiles),
            (Some(Role::Standby), "btrfs", Measurement::LikeOrigin("db")),
            (Some(Role::Standby), "zfs", Measurement::AskIncus),
            (Some(Role::Backup), "btrfs", Measurement::AskIncus),
        ] {
            let keys = role
                .iter()
                .flat_map(|role| [(ROLE, role.as_str()), (ORIGIN, "db")]);
            let volume = StoredVolume {
                config: keys
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .collect(),
                ..StoredVolume::default()
            };
            assert_eq!(Measurement::of(&volume, driver), expected, "{role:?}");
        }
    }
}
