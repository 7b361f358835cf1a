//! Records that a later release has written. This release keeps their unknown fields, and blocks the unit of a record
//! that it can't parse at all.

use crate::report::Finding;
use crate::store::Fleet;
use crate::unit::Unit;

/// The fields of a record that this release doesn't know. A rewrite stores them again.
pub type UnknownFields = serde_json::Map<String, serde_json::Value>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// The fleet project.
    pub project: String,
    pub profile: String,
    /// `None` for the record of a rolling reboot, and if the unit is unknown.
    pub unit: Option<Unit>,
    pub reason: String,
}

impl Unreadable {
    pub fn finding(&self) -> Finding {
        let Self {
            project, profile, ..
        } = self;
        let effect = match &self.unit {
            Some(unit) => format!("nothing changes, repairs or backs up {unit}"),
            None => "no member reboots".to_owned(),
        };
        Finding {
            reason: Some(self.reason.clone()),
            ..Finding::new(
                format!("This release can't read the record {profile}, so {effect}"),
                format!(
                    "Upgrade the provider, the agents and homelabctl to the release that has written it. If you use no newer release, \
                     the record is damaged: `incus profile delete {profile} --project {project}` returns to the one before."
                ),
            )
        }
    }
}

impl Fleet {
    pub fn unreadable_of(&self, unit: &Unit) -> Option<&Unreadable> {
        self.unreadable
            .iter()
            .find(|one| one.unit.as_ref() == Some(unit))
    }
}
