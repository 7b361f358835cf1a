//! Restore points. A point is an earlier state of a unit's data that can be restored, together with the volumes that
//! hold it.

use core::fmt;
use std::collections::BTreeMap;

use domain_spec::image::Image;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::root_disk::carrier::is_root_disk;
use crate::store::Fleet;
use crate::store::record::UnknownFields;
use crate::unit::Unit;
use crate::volume_copy::{ACTIVATED_BY, DATA_ID, ORIGIN, Role, Source, StoredVolume};

/// The id of the point that stands for an imported folder.
pub const IMPORT_ID: &str = "the copied folder";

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
    /// The time at which the data was captured.
    pub at: Moment,
    /// The member that stores the data. Empty for a backup, in a shared pool and on a standalone server.
    pub member: String,
    /// The id in the names of the copies or rescue volumes that hold the data. `None` means the live volumes.
    pub set: Option<String>,
    /// The name of the snapshot, in Incus or in restic. `None` means the volumes themselves.
    pub snapshot: Option<String>,
    /// The volumes that were live at that time.
    pub volumes: Vec<Source>,
    pub images: Images,
    /// How long the copy or the backup has taken.
    pub took_ms: Option<u64>,
    /// The size of the files in a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Whether this is the data that was left on a fenced member when its unit failed over.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_from_outage: bool,
    /// Whether the volumes were retired. They then lack the later writes of their live volumes.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_retired: bool,
    /// Whether this is a copy that may have been interrupted.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub may_be_torn: bool,
    /// Whether this snapshot lacks a volume that was lost. Only the user's choice restores it.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_incomplete: bool,
    /// The time from which the volume collector may delete the volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Moment>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Point {
    /// Returns a point without volumes.
    pub fn new(id: String, kind: PointKind, at: Moment) -> Self {
        Self {
            id,
            kind,
            at,
            member: String::new(),
            set: None,
            snapshot: None,
            volumes: Vec::new(),
            images: Images::new(),
            took_ms: None,
            bytes: None,
            is_from_outage: false,
            is_retired: false,
            may_be_torn: false,
            is_incomplete: false,
            expires: None,
            unknown: UnknownFields::new(),
        }
    }

    /// Whether the point is a set of volumes that no app uses any more.
    pub fn is_left_behind(&self) -> bool {
        self.set.is_none() && self.snapshot.is_none()
    }

    /// Returns the kind as it is shown to users. A rescue point that expires is shown as `retired`.
    pub fn kind_name(&self) -> &'static str {
        self.expires.map_or(self.kind.as_str(), |_| "retired")
    }

    /// Whether this is a backup without a file, or with only empty ones.
    pub fn is_empty(&self) -> bool {
        self.bytes == Some(0)
    }

    pub fn data_id(&self) -> Option<&String> {
        self.volumes
            .iter()
            .find_map(|source| source.keys.get(DATA_ID))
    }

    /// Returns the volume that holds this point's data of `source`.
    pub fn holder<'a>(
        &self,
        source: &Source,
        volumes: &'a [StoredVolume],
    ) -> Option<&'a StoredVolume> {
        // A live migration moves a root disk together with its snapshots. Any other move to another member activates a
        // clone instead.
        let has_migrated = |one: &StoredVolume| {
            is_root_disk(&one.name) && self.set.is_none() && !one.config.contains_key(ACTIVATED_BY)
        };
        let mut here = volumes.iter().filter(|one| {
            one.pool == source.pool && (one.is_on(&self.member) || has_migrated(one))
        });
        let is_in_set = |one: &&StoredVolume| {
            one.config.get(ORIGIN) == Some(&source.name)
                && [Role::Standby, Role::Copy, Role::Rescue, Role::Retired]
                    .iter()
                    .any(|role| {
                        role.set_of(one)
                            .is_some_and(|id| Some(id) == self.set.as_deref())
                    })
        };
        // A restore of only some volumes leaves the others live, with their snapshots.
        here.clone().find(is_in_set).or_else(|| {
            here.find(|one| {
                (self.kind == PointKind::Upgrade || self.is_left_behind())
                    && one.name == source.name
            })
        })
    }

    /// Returns the point's entry for the live volume that `copy` was made from.
    pub fn origin_of(&self, copy: &StoredVolume) -> Option<&Source> {
        let origin = copy.config.get(ORIGIN)?;
        self.volumes.iter().find(|source| source.name == *origin)
    }

    /// Whether a volume with this point's data still exists.
    pub fn exists(&self, volumes: &[StoredVolume]) -> bool {
        self.volumes.is_empty()
            || self
                .volumes
                .iter()
                .any(|source| self.holder(source, volumes).is_some())
    }
}

/// Prints a phrase such as "backup 4f1c09ab".
impl fmt::Display for Point {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_left_behind() {
            let names = Vec::from_iter(self.volumes.iter().map(|source| source.name.as_str()));
            return match &names[..] {
                _ if self.id == IMPORT_ID => formatter.write_str(&self.id),
                [name] => write!(formatter, "volume {name}"),
                _ => write!(formatter, "the volumes of {}", self.id),
            };
        }
        match self.expires {
            Some(_) => write!(formatter, "retired set {}", self.id),
            None => write!(formatter, "{} {}", self.kind.as_str(), self.id),
        }
    }
}

impl Fleet {
    /// Returns the images of the snapshots, copies and rescue volumes of all declared units, and of running restores.
    pub fn restorable_images(&self) -> impl Iterator<Item = &Image> {
        let is_declared = |unit: &Unit| {
            unit.apps(self)
                .iter()
                .any(|app| !self.apps[app].is_destroyed())
        };
        let points = self
            .data
            .iter()
            .filter(move |(unit, _)| is_declared(unit))
            .flat_map(|(_, (_, record))| &record.points);
        let restores = self
            .moves
            .values()
            .filter_map(|(_, moving)| moving.restore.as_ref());
        points
            .map(|point| &point.images)
            .chain(restores.map(|restore| &restore.images))
            .flat_map(Images::values)
    }

    /// Returns the images with which the unit's apps last ran successfully.
    pub fn images_of(&self, unit: &Unit) -> Images {
        let image = |app: String| {
            let record = self.apps.get(&app)?;
            Some((app, record.last_good().or(record.spec())?.image.clone()))
        };
        unit.apps(self).into_iter().filter_map(image).collect()
    }
}
