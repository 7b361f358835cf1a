//! The records that this release can't parse, because they are damaged or from a later release.

use crate::report::Finding;
use crate::store::Fleet;
use crate::store::entry::RevisionName;
use crate::unit::Unit;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// The fleet project.
    pub project: String,
    pub profile: String,
    pub blocks: Blocked,
    pub reason: String,
}

/// What an unreadable record blocks. Whatever blocks a unit also blocks reboots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Blocked {
    Nothing,
    Reboots,
    Unit(Unit),
    Fleet,
}

impl Unreadable {
    pub fn blocks_unit(&self, unit: &Unit) -> bool {
        match &self.blocks {
            Blocked::Nothing | Blocked::Reboots => false,
            Blocked::Unit(own) => own == unit,
            Blocked::Fleet => true,
        }
    }

    /// Returns the error of a command that needs this record.
    pub fn refusal(&self) -> String {
        format!(
            "this release can't read the record {}. Run `homelabctl status` for the remedy",
            self.profile
        )
    }

    pub fn finding(&self) -> Finding {
        let Self {
            project, profile, ..
        } = self;
        let effect = match &self.blocks {
            Blocked::Nothing => String::new(),
            Blocked::Reboots => ", so no member reboots".to_owned(),
            Blocked::Unit(unit) => format!(", so nothing changes, repairs or backs up {unit}"),
            Blocked::Fleet => ", so nothing changes, repairs or backs up any app".to_owned(),
        };
        let result = match RevisionName::parse(profile) {
            Some(_) => "returns to the one before",
            None => "removes it",
        };
        Finding {
            reason: Some(self.reason.clone()),
            ..Finding::new(
                format!("This release can't read the record {profile}{effect}"),
                format!(
                    "Upgrade the provider, the agents and homelabctl to the release that has written it. If you use no newer release, \
                     the record is damaged: `incus profile delete {profile} --project {project}` {result}."
                ),
            )
        }
    }
}

impl Fleet {
    /// Returns a record that blocks `unit`.
    pub fn unreadable_of(&self, unit: &Unit) -> Option<&Unreadable> {
        self.unreadable.iter().find(|one| one.blocks_unit(unit))
    }
}
