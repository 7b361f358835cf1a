//! Lends the standby's set of copies to a move, which then sends only the changes since the last copy round.
//!
//! The loan is recorded as a round that never ends. That keeps later rounds from reusing the set, even if one of the
//! move's refreshes hangs. The good copies in the set stay restorable.

use core::time::Duration;

use domain_spec::value::moment::Moment;

use super::SnapshotLists;
use crate::data::DataRecord;
use crate::data::point::{Point, PointKind};
use crate::moves::{MoveRecord, Phase};
use crate::site::Site;
use crate::store::Fleet;
use crate::unit::Unit;
use crate::volume_copy::{Source, VolumeCopy};

/// How long a move or a reboot waits for a running round. The wait needs a timeout, because a killed round looks the
/// same in the record.
pub const ROUND_WAIT: Duration = Duration::from_secs(60);

/// The part of a snapshot's name that distinguishes a loan from a regular round.
const MARK: &str = "-move-";

/// A set of copies that only one move may refresh. The loan ends with the move's process, because a process that takes
/// over rolls the move back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandbyLoan {
    pub set: VolumeCopy,
    prefix: String,
}

impl StandbyLoan {
    /// Returns the name of the snapshots of a round. On btrfs, Incus sends only the changes if the name sorts right
    /// after that of the last copied snapshot.
    pub fn snapshot(&self, round: u32) -> String {
        format!("{}-{round}", self.prefix)
    }
}

impl Fleet {
    /// Returns the set of copies that the agent is refreshing.
    pub fn running_round(&self, unit: &Unit) -> Option<&VolumeCopy> {
        self.agent().and(self.standby(unit))?;
        let record = self.data_of(unit)?;
        let snapshot = record.pending.get(&PointKind::Copy)?;
        let state = record.standby.as_ref()?;
        (!snapshot.contains(MARK)).then_some(&state.copy)
    }
}

impl MoveRecord {
    /// Whether the move lets a running round of the standby finish before it copies anything itself.
    pub fn lets_round_finish(&self, now: Moment) -> bool {
        self.restore.is_none()
            && (self.phase, self.copy.rounds) == (Phase::Copying, 0)
            && now.since(self.since) < ROUND_WAIT
    }

    /// Returns the standby's set of copies, if it is on the new member and has the volumes that move.
    pub fn standby_set<'a>(&self, site: &'a Site) -> Option<&'a VolumeCopy> {
        let VolumeCopy {
            from, to, volumes, ..
        } = &self.copy;
        site.fleet.standby(&self.unit)?;
        let record = site.fleet.data_of(&self.unit)?;
        let set = record.current_copy(from, to, &site.data_volumes(&self.unit))?;
        (set.volumes.len() == volumes.len()).then_some(set)
    }
}

impl DataRecord {
    /// Records the loan of `set` to a move, if a round could continue that set. `lists` has an element for each volume.
    pub fn lend(
        &mut self,
        moving: &MoveRecord,
        set: &VolumeCopy,
        lists: &[SnapshotLists],
    ) -> Option<StandbyLoan> {
        let base = self.newest(PointKind::Copy).next()?.snapshot.as_ref()?;
        let prefix = format!("{base}{MARK}{}", moving.copy.id);
        let live = |old: &Source| {
            let mut all = moving.copy.volumes.iter();
            all.find(|one| (&one.pool, &one.name) == (&old.pool, &old.name))
                .cloned()
        };
        let round = Point {
            member: moving.copy.from.clone(),
            snapshot: Some(prefix.clone()),
            volumes: set.volumes.iter().map(live).collect::<Option<_>>()?,
            ..Point::new(String::new(), PointKind::Copy, moving.since)
        };
        let mut lent = self.clone();
        let continued = lent.begin_round(&moving.unit, &round, &moving.copy.to, lists);
        (continued.id == set.id).then(|| {
            *self = lent;
            StandbyLoan {
                set: continued,
                prefix,
            }
        })
    }
}
