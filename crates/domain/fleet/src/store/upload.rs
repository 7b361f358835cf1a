//! The profile `upload.<unit>`, which exists while the agent makes a backup. A reboot waits for it.

use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Record};
use crate::unit::Unit;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    /// The `N` of the writer's `lead.r<N>`. A backup ends when its agent loses the acting role.
    pub lead: u64,
}

impl Record for Upload {
    const PROFILE: &'static str = "upload";
    const KEY: &'static str = "user.homelab-ops.upload";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = Unit;
}

impl Fleet {
    /// Returns the unit's backup, if the acting agent has begun one and not ended it.
    pub(crate) fn upload(&self, unit: &Unit) -> Option<&Upload> {
        self.uploads
            .get(unit)
            .filter(|upload| upload.lead == self.lead_revision && self.backup(unit).is_some())
    }

    /// Returns the profiles of interrupted backups that the agent won't retry.
    pub fn expired_uploads(&self) -> impl Iterator<Item = String> {
        let units = self
            .uploads
            .keys()
            .filter(|unit| self.backup(unit).is_none());
        units.map(Upload::profile_name)
    }
}
