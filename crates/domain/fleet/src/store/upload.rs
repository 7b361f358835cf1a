//! The profile `upload.<unit>`, which exists while the agent makes a backup. A reboot waits for it.

use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::unit::Unit;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    /// The `N` of the writer's `lead.r<N>`. A backup ends when its agent loses the acting role.
    pub lead: u64,
}

impl Upload {
    pub const KEY: &str = "user.homelab-ops.upload";

    pub fn profile_name(unit: &Unit) -> String {
        format!("upload.{}", unit.key())
    }

    pub fn unit_of(profile: &str) -> Option<Unit> {
        Unit::parse(profile.strip_prefix("upload.")?)
    }
}

impl Fleet {
    /// Returns the unit's backup, if the acting agent has begun one and not ended it.
    pub(crate) fn upload(&self, unit: &Unit) -> Option<&Upload> {
        self.uploads
            .get(unit)
            .filter(|upload| upload.lead == self.lead_revision && self.backup(unit).is_some())
    }

    /// Returns the profiles of interrupted backups that the agent won't repeat.
    pub fn expired_uploads(&self) -> impl Iterator<Item = String> {
        let units = self
            .uploads
            .keys()
            .filter(|unit| self.backup(unit).is_none());
        units.map(Upload::profile_name)
    }
}
