//! Decides how a snapshot of all volumes of a unit is taken, and which snapshots stay.

use core::time::Duration;
use std::collections::BTreeSet;

use sha2::{Digest as _, Sha256};

use super::{DataRecord, Freeze, Point, PointKind, Workloads};
use crate::agent::FleetView;
use crate::app::observation::{ListedInstance, Observation, Power, Status};
use crate::app::spec::key;
use crate::moves::{PoolSpace, Site, Unit};
use crate::value::moment::Moment;
use crate::volume_copy::{DATA_ID, Source, StoredVolume, counter, is_copy_on_write};

/// How often the holder of a freeze shows that it is alive.
pub const FREEZE_HEARTBEAT: Duration = Duration::from_secs(5);
/// After this time without a heartbeat, another process thaws the workloads.
pub const FREEZE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a request to freeze may be under way to a member that is cut off.
const MAX_REQUEST_DELAY: Duration = Duration::from_secs(20 * 60);
const MAX_FREEZE: Duration = Duration::from_secs(30);
/// How long scheduled snapshots pause after a longer freeze.
const LONG_FREEZE_PAUSE: Duration = Duration::from_secs(24 * 60 * 60);
/// The space that a snapshot or a copy must leave in a pool, in bytes.
pub(crate) const RESERVE: u64 = 256 << 20;

/// Returns the point that a new snapshot of `volumes` gives. `at` must be unique.
pub fn new_point(
    site: &Site,
    unit: &Unit,
    kind: PointKind,
    volumes: &[StoredVolume],
    mut at: Moment,
) -> Point {
    // A clock that was set back can repeat the time of an earlier point or set.
    let points = site
        .fleet
        .data_of(unit)
        .map_or(&[][..], |data| &data.points);
    let is_taken = |id: String| {
        let has_id = |point: &Point| point.id == id || point.set.as_ref() == Some(&id);
        points.iter().any(has_id)
    };
    while is_taken(at.0.to_string()) {
        at.0 += 1;
    }
    Point {
        member: site.home(unit),
        snapshot: Some(format!("{}{}", prefix(kind), at.0)),
        volumes: volumes.iter().map(Source::from).collect(),
        images: site.fleet.images_of(unit),
        ..Point::new(at.0.to_string(), kind, at)
    }
}

fn prefix(kind: PointKind) -> &'static str {
    match kind {
        PointKind::Upgrade => "homelab-upgrade-",
        PointKind::Copy | PointKind::Rescue => "homelab-standby-",
        PointKind::Backup => "homelab-backup-",
    }
}

/// Whether this module has named a snapshot.
pub fn is_own(name: &str) -> bool {
    [PointKind::Upgrade, PointKind::Copy, PointKind::Backup]
        .into_iter()
        .any(|kind| name.starts_with(prefix(kind)))
}

/// Returns the apps that mount a volume.
fn with_volumes(site: &Site) -> impl Iterator<Item = &(String, Observation)> {
    site.apps.iter().filter(|(app, _)| {
        let mut specs = site
            .fleet
            .apps
            .get(app)
            .into_iter()
            .flat_map(|record| record.spec().into_iter().chain(record.last_good()));
        specs.any(|spec| !spec.volumes.is_empty() || !spec.stack_volumes.is_empty())
    })
}

/// Whether the snapshots show one moment only if nothing writes.
pub fn needs_freeze(site: &Site, volumes: &[StoredVolume]) -> bool {
    let is_atomic = |volume: &StoredVolume| {
        site.facts
            .pools
            .get(&volume.pool)
            .is_some_and(|pool| is_copy_on_write(&pool.driver))
    };
    volumes.len() > 1 || !volumes.iter().all(is_atomic)
}

/// Returns the running workloads and jobs that mount a volume.
pub fn writers(site: &Site) -> Workloads {
    let running = |(app, seen): &(String, Observation)| {
        let running = seen
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running);
        (app.clone(), running.map(|one| one.name.clone()).collect())
    };
    with_volumes(site).chain(&site.jobs).map(running).collect()
}

/// Returns why the snapshots may be torn: a workload has started or was thawed while they were taken.
pub fn check_frozen(writers: &Workloads, instances: &[ListedInstance]) -> Result<(), String> {
    let writes = |one: &&ListedInstance| {
        one.power == Power::Running
            && one
                .config
                .as_ref()
                .and_then(|config| config.get(key::APP))
                .is_some_and(|app| writers.contains_key(app))
    };
    instances.iter().find(writes).map_or(Ok(()), |one| {
        Err(format!("workload {} has run during the snapshot", one.name))
    })
}

/// Returns why a pool on `member` has no room for a snapshot, or for `copies` full copies of the data.
pub fn check_space(space: &PoolSpace, member: &str, copies: u64) -> Result<(), String> {
    let needed = space
        .data
        .saturating_mul(copies + u64::from(!is_copy_on_write(&space.driver)))
        .saturating_add(RESERVE);
    let on = if member.is_empty() {
        String::new()
    } else {
        format!(" on {member}")
    };
    if needed > space.free {
        return Err(format!(
            "the pool {}{on} is too full: {} MiB are free, and {} MiB are needed",
            space.pool,
            space.free >> 20,
            needed >> 20
        ));
    }
    Ok(())
}

/// Derives the id from the volumes' creation, because an apply and the agent may both give them their first id.
fn new_data_id(volumes: &[StoredVolume]) -> String {
    let created = volumes
        .iter()
        .map(|one| format!("{} {}\n", one.name, one.created_at));
    let digest = Sha256::digest(String::from_iter(created));
    digest[..8]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

impl DataRecord {
    /// Returns the id that all `volumes` must have. The data counts as new if a volume has lost its id: it was deleted
    /// and created again.
    pub fn data_id(&self, volumes: &[StoredVolume]) -> String {
        let is_recreated = |volume: &StoredVolume| {
            !volume.config.contains_key(DATA_ID) && self.identified.contains(&volume.name)
        };
        // A restore from a backup has given the id of that data only to the volumes in the backup.
        let identified = volumes
            .iter()
            .filter_map(|volume| Some((counter(&volume.config), volume.config.get(DATA_ID)?)));
        let id = identified
            .max()
            .filter(|_| !volumes.iter().any(is_recreated));
        id.map_or_else(|| new_data_id(volumes), |(_, id)| id.clone())
    }

    /// Takes the freeze for `holder`. Returns false if another process has it, unless that is still at `expired`.
    pub fn lock(
        &mut self,
        holder: &str,
        mut workloads: Workloads,
        expired: Option<&Freeze>,
        now: Moment,
    ) -> bool {
        match &self.freeze {
            Some(other) if other.holder == holder || Some(other) == expired => {
                if other.holder != holder {
                    self.abandoned_freeze = Some((other.clone(), now));
                }
                for (app, names) in &other.workloads {
                    workloads
                        .entry(app.clone())
                        .or_default()
                        .extend(names.iter().cloned());
                }
            }
            Some(_) => return false,
            None => {}
        }
        self.freeze = Some(Freeze {
            holder: holder.to_owned(),
            counter: 0,
            workloads,
        });
        true
    }

    /// Returns the abandoned freeze, if one of its requests has arrived after the thaw.
    pub fn late_freeze(&self, view: &FleetView<'_>) -> Option<&Freeze> {
        let (freeze, at) = self
            .abandoned_freeze
            .as_ref()
            .filter(|_| self.freeze.is_none())?;
        let is_frozen = |(app, names): (&String, &BTreeSet<String>)| {
            let mut workloads = view
                .apps
                .get(app.as_str())
                .into_iter()
                .chain(view.jobs.get(app.as_str()))
                .flat_map(|seen| &seen.workloads);
            workloads.any(|one| one.status == Status::Other && names.contains(&one.name))
        };
        (view.now.since(*at) < MAX_REQUEST_DELAY && freeze.workloads.iter().any(is_frozen))
            .then_some(freeze)
    }

    /// Ends the freeze of `holder`. Returns false if another process has taken it, and so may have thawed too early.
    pub fn unlock(&mut self, holder: &str) -> bool {
        self.freeze
            .take_if(|freeze| freeze.holder == holder)
            .is_some()
    }

    pub fn record_freeze_time(&mut self, took: Duration, now: Moment) {
        self.long_freeze = (took > MAX_FREEZE).then_some((now, took.as_secs()));
    }

    /// Returns why a scheduled snapshot is skipped.
    pub fn check_schedule(&self, now: Moment) -> Result<(), String> {
        match self.long_freeze {
            Some((at, seconds)) if now.since(at) < LONG_FREEZE_PAUSE => Err(format!(
                "the last snapshot has paused the workloads for {seconds} s, so the agent skips scheduled snapshots for a day. A single volume on a ZFS or btrfs pool needs no such pause"
            )),
            _ => Ok(()),
        }
    }

    /// Whether a snapshot of a live volume is ours, and no longer needed.
    pub fn is_obsolete(&self, snapshot: &str) -> bool {
        let points = self
            .points
            .iter()
            .filter(|point| point.kind != PointKind::Copy || self.standby.is_some());
        let mut needed = points
            .flat_map(|point| &point.snapshot)
            .chain(self.pending.values());
        is_own(snapshot) && needed.all(|name| name != snapshot)
    }
}
