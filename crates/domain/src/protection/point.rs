//! A state of a unit's data that can be restored, and the volumes that hold it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::app::spec::place::Place;
use crate::image::Image;
use crate::moves::{Site, Unit};
use crate::store::Fleet;
use crate::store::unreadable::UnknownFields;
use crate::value::moment::Moment;
use crate::volume_copy::{ORIGIN, Role, Source, StoredVolume};

/// The image of each app, by app name.
pub type Images = BTreeMap<String, Image>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PointKind {
    /// A snapshot before an upgrade.
    Upgrade,
    /// A snapshot that has arrived on the standby.
    Copy,
    /// The data that a restore or a failover has replaced.
    Rescue,
    Backup,
}

impl PointKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Upgrade => "upgrade",
            Self::Copy => "copy",
            Self::Rescue => "rescue",
            Self::Backup => "backup",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The name that users type.
    pub id: String,
    pub kind: PointKind,
    /// The time that the data shows.
    pub at: Moment,
    /// The member that stores the data. Empty for a backup, in a shared pool and on a standalone server.
    pub member: String,
    /// The id in the names of the copies or rescue volumes that hold the data. `None` means the live volumes.
    pub set: Option<String>,
    /// The name of the snapshot, in Incus or in restic. `None` means the volumes themselves.
    pub snapshot: Option<String>,
    /// The live volumes of that time.
    pub volumes: Vec<Source>,
    pub images: Images,
    /// How long the copy or the backup has taken.
    pub took_ms: Option<u64>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Point {
    /// Returns the volume that holds this point's data of `source`.
    pub fn holder<'a>(&self, source: &Source, site: &'a Site) -> Option<&'a StoredVolume> {
        let mut here = site
            .volumes
            .iter()
            .filter(|one| one.pool == source.pool && one.is_on(&self.member));
        let is_in_set = |one: &&StoredVolume| {
            one.config.get(ORIGIN) == Some(&source.name)
                && [Role::Standby, Role::Rescue].iter().any(|role| {
                    role.set_of(one)
                        .is_some_and(|id| Some(id) == self.set.as_deref())
                })
        };
        // A restore of only some volumes leaves the others live, with their snapshots.
        here.clone()
            .find(is_in_set)
            .or_else(|| here.find(|one| self.kind == PointKind::Upgrade && one.name == source.name))
    }

    /// Whether a volume with this point's data still exists.
    pub fn exists(&self, site: &Site) -> bool {
        self.volumes.is_empty()
            || self
                .volumes
                .iter()
                .any(|source| self.holder(source, site).is_some())
    }
}

impl Fleet {
    /// Returns the images with which the unit's apps last ran successfully.
    pub fn images_of(&self, unit: &Unit) -> Images {
        let image = |app: String| {
            let record = self.apps.get(&app)?;
            Some((app, record.last_good().or(record.spec())?.image.clone()))
        };
        unit.apps(self).into_iter().filter_map(image).collect()
    }
}

impl Site {
    /// Returns the live volumes that a snapshot of `unit` covers, sorted by name.
    pub fn data_volumes(&self, unit: &Unit) -> Vec<StoredVolume> {
        let is_declared = |volume: &StoredVolume| {
            self.specs().any(|(spec, seen)| {
                let mut own = seen
                    .volumes
                    .iter()
                    .filter(|one| one.name == volume.name && one.pool == volume.pool);
                own.any(|one| {
                    let declared = spec.volumes.get(&one.volume);
                    one.place == Place::FIRST
                        && declared.is_some_and(|declared| {
                            declared.pool.iter().all(|pool| *pool == one.pool)
                        })
                })
            })
        };
        let home = self.stack(unit).and_then(|stack| stack.member.as_deref());
        let is_kept = |volume: &StoredVolume| {
            let mut of_apps = self.apps.iter().flat_map(|(_, seen)| &seen.volumes);
            home.is_none_or(|home| volume.is_on(home))
                && (self.stack_volumes.contains(&volume.name)
                    || of_apps.any(|one| one.name == volume.name && one.pool == volume.pool))
        };
        let belongs = |volume: &&StoredVolume| match unit {
            Unit::App(_) => is_declared(volume),
            Unit::Stack(_) => is_kept(volume),
        };
        let mut volumes: Vec<StoredVolume> = self.volumes.iter().filter(belongs).cloned().collect();
        volumes.sort_by(|one, other| one.name.cmp(&other.name));
        volumes
    }

    /// Returns why a snapshot would be incomplete: a declared volume doesn't exist.
    pub fn check_complete(&self, unit: &Unit) -> Result<(), String> {
        let live = self.data_volumes(unit);
        let of_apps = self.specs().flat_map(|(spec, _)| {
            spec.volumes
                .keys()
                .map(|volume| spec.volume_name(&Place::FIRST, volume))
        });
        let shared = self
            .stack(unit)
            .into_iter()
            .flat_map(|stack| stack.volumes.keys())
            .map(|volume| crate::stack::volume_name(unit.name(), volume));
        // An app that once had several replicas keeps the name with an ordinal.
        let of_first = |name: &String| {
            self.apps
                .iter()
                .flat_map(|(app, seen)| seen.volumes.iter().map(move |one| (app, one)))
                .any(|(app, one)| {
                    one.place == Place::FIRST
                        && *name == crate::app::spec::volume_name(app, None, &one.volume)
                })
        };
        match of_apps
            .chain(shared)
            .find(|name| live.iter().all(|volume| volume.name != *name) && !of_first(name))
        {
            Some(name) => Err(format!("volume {name} doesn't exist")),
            None => Ok(()),
        }
    }

    /// Returns the member that has the unit's live data. Empty in a shared pool and on a standalone server.
    pub fn home(&self, unit: &Unit) -> String {
        let of_volumes = self
            .data_volumes(unit)
            .into_iter()
            .map(|volume| volume.member)
            .find(|member| !member.is_empty());
        of_volumes
            .or_else(|| self.stack(unit)?.member.clone())
            .unwrap_or_default()
    }

    /// Returns the names of the volumes that backups leave out.
    pub fn excluded_volumes(&self, unit: &Unit) -> BTreeSet<String> {
        let of_apps = self.specs().flat_map(|(spec, _)| {
            spec.protection
                .excluded
                .iter()
                .map(|volume| spec.volume_name(&Place::FIRST, volume))
        });
        let shared = self
            .stack(unit)
            .into_iter()
            .flat_map(|stack| &stack.protection.excluded);
        of_apps
            .chain(shared.map(|volume| crate::stack::volume_name(unit.name(), volume)))
            .collect()
    }
}
