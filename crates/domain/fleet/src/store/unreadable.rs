//! Describes the records that this release can't parse, because they are damaged or from a later release, and which
//! operations they block.

use crate::report::Finding;
use crate::store::Fleet;
use crate::store::entry::{Kind, RevisionName};
use crate::store::hold::Hold;
use crate::store::record::Record as _;
use crate::unit::Unit;

pub(super) const UPGRADE_ADVICE: &str = "Upgrade the provider, the agents and homelabctl to the release that has written it. \
                                         If you use no newer release,";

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
    /// A job that belongs to no unit.
    Job(String),
    Reboots,
    Unit(Unit),
    Fleet,
}

impl Unreadable {
    pub fn blocks_unit(&self, unit: &Unit) -> bool {
        match &self.blocks {
            Blocked::Nothing | Blocked::Job(_) | Blocked::Reboots => false,
            Blocked::Unit(own) => own == unit,
            Blocked::Fleet => true,
        }
    }

    pub fn is_hold(&self) -> bool {
        Hold::subject_of(&self.profile).is_some()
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
            Blocked::Job(job) => format!(", so job {job} doesn't run"),
            Blocked::Reboots => ", so no member reboots".to_owned(),
            Blocked::Unit(unit) => format!(", so nothing changes, repairs or backs up {unit}"),
            Blocked::Fleet => ", so nothing changes, repairs or backs up any app".to_owned(),
        };
        let result = match RevisionName::parse(profile) {
            Some(_) => "returns to the one before",
            None if self.is_hold() => "ends that hold",
            None => "removes it",
        };
        Finding {
            reason: Some(self.reason.clone()),
            ..Finding::new(
                format!("This release can't read the record {profile}{effect}"),
                format!(
                    "{UPGRADE_ADVICE} the record is damaged: `incus profile delete {profile} --project {project}` {result}."
                ),
            )
        }
    }
}

impl Fleet {
    /// Returns the finding about the highest revision of an app or a job, if it is unreadable.
    pub fn revision_finding(&self, kind: Kind, name: &str) -> Option<Finding> {
        let key = (kind, name.to_owned());
        self.unreadable_revisions.get(&key).cloned()
    }

    /// Returns a finding for each record that blocks something.
    pub fn blocking_findings(&self) -> impl Iterator<Item = Finding> {
        let blocking = self
            .unreadable
            .iter()
            .filter(|one| one.blocks != Blocked::Nothing);
        blocking.map(Unreadable::finding)
    }

    /// Returns a finding for each record that blocks exactly `blocked`.
    pub fn findings_that_block(&self, blocked: &Blocked) -> Vec<Finding> {
        let blocking = self.unreadable.iter().filter(|one| one.blocks == *blocked);
        blocking.map(Unreadable::finding).collect()
    }

    /// Returns a record that blocks `unit`.
    pub fn unreadable_of(&self, unit: &Unit) -> Option<&Unreadable> {
        self.unreadable.iter().find(|one| one.blocks_unit(unit))
    }
}
