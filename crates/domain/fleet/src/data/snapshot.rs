//! Names homelab's volume snapshots, decides which of them to keep, and implements the lock that a process holds while
//! it freezes a unit's workloads for a snapshot.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::value::hex::hex;
use domain_spec::value::moment::Moment;
use sha2::{Digest as _, Sha256};

use crate::data::point::PointKind;
use crate::data::{DataRecord, Freeze, Workloads};
use crate::observation::Status;
use crate::store::Fleet;
use crate::view::FleetView;
use crate::volume_copy::{DATA_ID, StoredVolume, counter};

/// How long a freeze request may be in flight to a member that is unreachable.
const MAX_REQUEST_DELAY: Duration = Duration::from_secs(20 * 60);
const MAX_FREEZE: Duration = Duration::from_secs(30);
/// How long scheduled snapshots are suspended after a freeze that took too long.
const LONG_FREEZE_PAUSE: Duration = Duration::from_secs(24 * 60 * 60);
/// The space that a snapshot or a copy must leave in a pool, in bytes.
pub const RESERVE: u64 = 256 << 20;

pub fn prefix(kind: PointKind) -> &'static str {
    match kind {
        PointKind::Upgrade => "homelab-upgrade-",
        PointKind::Copy | PointKind::Rescue => "homelab-standby-",
        PointKind::Backup => "homelab-backup-",
    }
}

/// Whether `name` is the name of a snapshot that homelab has taken.
pub fn is_own_snapshot(name: &str) -> bool {
    [PointKind::Upgrade, PointKind::Copy, PointKind::Backup]
        .into_iter()
        .any(|kind| name.starts_with(prefix(kind)))
}

/// Derives the id from the volumes' names and creation times. It must be deterministic, because an apply and the agent
/// may both assign the first id.
fn new_data_id(volumes: &[StoredVolume]) -> String {
    let created = volumes
        .iter()
        .map(|one| format!("{} {}\n", one.name, one.created_at));
    hex(&Sha256::digest(String::from_iter(created))[..8])
}

impl Fleet {
    /// Returns those of `workloads` that a freeze lists.
    pub fn frozen_among(&self, workloads: &BTreeSet<String>) -> Workloads {
        let freezes = self.data.values().flat_map(|(_, record)| &record.freeze);
        let apps = freezes.flat_map(|freeze| &freeze.workloads);
        apps.map(|(app, names)| (app.clone(), names & workloads))
            .collect()
    }
}

impl DataRecord {
    /// Returns the data id that all `volumes` must have. If a volume has lost its id, it was deleted and recreated, so
    /// the data gets a new id.
    pub fn data_id(&self, volumes: &[StoredVolume]) -> String {
        let is_recreated = |volume: &StoredVolume| {
            !volume.config.contains_key(DATA_ID) && self.identified.contains(&volume.name)
        };
        // Prefer the volume with the highest counter: a restore from a backup sets the backup's data id only on the
        // volumes in that backup.
        let identified = volumes
            .iter()
            .filter_map(|volume| Some((counter(&volume.config), volume.config.get(DATA_ID)?)));
        let id = identified
            .max()
            .filter(|_| !volumes.iter().any(is_recreated));
        id.map_or_else(|| new_data_id(volumes), |(_, id)| id.clone())
    }

    /// Acquires the freeze lock for `holder`. Returns false if another process holds it, unless that lock still equals
    /// `expired`.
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

    /// Returns the abandoned freeze if one of its requests arrived after the thaw, and has frozen a workload again.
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
                .flat_map(|observation| &observation.workloads);
            workloads.any(|one| one.status == Status::Other && names.contains(&one.name))
        };
        (view.now.since(*at) < MAX_REQUEST_DELAY && freeze.workloads.iter().any(is_frozen))
            .then_some(freeze)
    }

    /// Releases the freeze lock of `holder`. Returns false if another process has taken the lock over, and so may have
    /// thawed the workloads too early.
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
        is_own_snapshot(snapshot) && needed.all(|name| name != snapshot)
    }
}
