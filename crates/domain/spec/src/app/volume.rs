//! The volumes of an app, which keep their data across generations.
//! A rollout creates the custom storage volumes of each place before its first workload, and keeps the workload on the
//! member that has its local volumes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Owner;
use crate::app::place::Place;

/// A volume that each replica of an app gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Volume {
    /// Whether the data is local to one member or replicated.
    pub class: VolumeClass,
    /// The storage pool. If absent, the provider's default pool for the class applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The absolute mount path in the workload.
    pub path: String,
    /// The size in bytes. If absent, the pool's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// The owner of the volume's root folder. If absent, a new volume of an OCI container belongs to the user that the
    /// container runs as.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
}

/// The storage class of a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum VolumeClass {
    /// Stored on one member. The workload must run on that member.
    Local,
    /// Stored in a pool that all members share.
    Replicated,
}

impl VolumeClass {
    /// Returns the value of the `class` attribute.
    pub fn as_str(self) -> &'static str {
        match self {
            VolumeClass::Local => "local",
            VolumeClass::Replicated => "replicated",
        }
    }
}

/// Returns the name of a storage volume in Incus. `place` is `None` for an app with one replica.
pub fn volume_name(app: &str, place: Option<&str>, volume: &str) -> String {
    match place {
        None => format!("{app}-{volume}"),
        Some(place) => format!("{app}-{place}-{volume}"),
    }
}

/// Whether `name` is the Incus name of `volume` at `place`. Only the name tells a volume from its copy, which has the
/// same config keys. Replica 0 also matches the name without an ordinal, which an app with one replica uses.
pub fn is_volume_name(app: &str, place: &Place, volume: &str, name: &str) -> bool {
    let alone = *place == Place::FIRST && name == volume_name(app, None, volume);
    alone || name == volume_name(app, Some(&place.key()), volume)
}

#[cfg(test)]
mod tests {

    use super::*;

    /// A copy of a volume has the app's config keys but a different name, so it is not treated as the app's volume.
    #[test]
    fn a_copy_of_a_volume_is_not_the_volume() {
        for (place, name, expected) in [
            (Place::FIRST, "web-data", true),
            (Place::FIRST, "web-0-data", true),
            (Place::Ordinal(1), "web-1-data", true),
            (Place::Machine("attic".to_owned()), "web-attic-data", true),
            (Place::Ordinal(1), "web-data", false),
            (Place::Ordinal(1), "web-0-data", false),
            (Place::FIRST, "backup-web-data", false),
            (Place::FIRST, "web-data-2", false),
        ] {
            let is_it = is_volume_name("web", &place, "data", name);
            assert_eq!(is_it, expected, "{name} of {place}");
        }
    }
}
