//! Chooses the destination of a move's next round, which is one copy of all its volumes: the move's own copies, or the
//! scheduled copies on the standby member.

use super::MoveRecord;
use crate::data::standby::loan::StandbyLoan;
use crate::volume_copy::{Role, Source, VolumeCopy};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Round<'a> {
    /// The copies that the round refreshes.
    pub set: &'a VolumeCopy,
    pub role: Role,
    /// The name of the snapshot that the round takes of each volume.
    pub snapshot: String,
}

impl MoveRecord {
    pub fn next_round<'a>(&'a self, loan: Option<&'a StandbyLoan>) -> Round<'a> {
        let number = self.copy.rounds + 1;
        let (set, role, snapshot) = match loan {
            Some(loan) => (&loan.set, Role::Standby, loan.snapshot(number)),
            None => (&self.copy, Role::Copy, self.copy.snapshot(number)),
        };
        Round {
            set,
            role,
            snapshot,
        }
    }
}

impl Round<'_> {
    /// Returns the snapshot of `source` on the new member, as `VOLUME/SNAPSHOT`.
    pub fn copied_snapshot(&self, source: &Source) -> Result<String, String> {
        let index = self.set.volumes.iter().position(|one| one == source);
        let index = index.ok_or_else(|| format!("volume {} has no copy", source.name))?;
        let copy = self.set.name(self.role, index);
        Ok(format!("{copy}/{}", self.snapshot))
    }
}
