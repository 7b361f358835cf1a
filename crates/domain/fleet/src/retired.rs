//! The stored form of a retired volume: one that no app needs any more, and that the collector deletes later.
//!
//! Its name is `homelab.retired.<set>.<n>`, and the key [`RETIREMENT`] describes it. No record lists it.

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::data::point::Point;
use crate::unit::Unit;
use crate::volume_config::Config;
use crate::volume_copy::{DATA_OF, Role, StoredVolume, counter};

/// The config key with a volume's [`Retirement`], as JSON.
pub const RETIREMENT: &str = "user.homelab-ops.retirement";

/// The config key with [`Lineage::id`]. It lacks our usual prefix, so that each clone inherits it.
pub const LINEAGE: &str = "user.homelab.lineage";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirement {
    /// The restore point of this one volume, with its expiry.
    pub point: Point,
    pub since: Moment,
    /// The live volume that had the newer data when this one was retired. `None` if the user has discarded the data.
    pub successor: Option<Lineage>,
    /// For a standby's copy: the ids of the rescue points with data that a failover or a restore has replaced. The copy
    /// may have writes that the live volume lacks, and that otherwise only such a point has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<String>,
}

/// Identifies a live volume across moves. A restore, a failover and a new, empty volume each begin another lineage.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    pub id: String,
    pub counter: u64,
}

/// The volumes that were retired together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetiredSet {
    pub unit: Unit,
    /// The restore point of all the volumes. It expires when the first of them does.
    pub point: Point,
    pub volumes: Vec<(StoredVolume, Retirement)>,
}

impl Lineage {
    /// Returns the lineage of a live volume. The volume must get the key [`LINEAGE`] before its next move.
    pub fn of(live: &StoredVolume) -> Self {
        Self {
            id: live.config.get(LINEAGE).unwrap_or(&live.created_at).clone(),
            counter: counter(&live.config),
        }
    }
}

impl Retirement {
    /// Parses the retirement key of a volume, regardless of the volume's name.
    pub fn of(volume: &StoredVolume) -> Option<Self> {
        serde_json::from_str(volume.config.get(RETIREMENT)?).ok()
    }

    pub fn keys(&self) -> Config {
        let json = serde_json::json!(self).to_string();
        [(RETIREMENT.to_owned(), json)].into()
    }
}

/// Groups the retired volumes among `volumes`.
pub fn sets(volumes: &[StoredVolume]) -> Vec<RetiredSet> {
    // Callers compare the sets of two reads, which may list the volumes in another order.
    let mut volumes = Vec::from_iter(volumes);
    volumes.sort_by_key(|volume| (&volume.name, &volume.pool));
    let mut sets = BTreeMap::new();
    for volume in volumes {
        let unit = volume.config.get(DATA_OF).and_then(|key| Unit::parse(key));
        let (Some(id), Some(unit), Some(retirement)) =
            (Role::Retired.set_of(volume), unit, Retirement::of(volume))
        else {
            continue;
        };
        let point = &retirement.point;
        let set = sets
            .entry((id, &volume.member, unit.clone()))
            .or_insert_with(|| RetiredSet {
                unit,
                point: Point {
                    volumes: Vec::new(),
                    ..point.clone()
                },
                volumes: Vec::new(),
            });
        set.point.volumes.extend(point.volumes.iter().cloned());
        set.point.expires = set.point.expires.min(point.expires);
        set.volumes.push((volume.clone(), retirement));
    }
    sets.into_values().collect()
}
