//! The record of a unit's restore tests.

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::data::point::Point;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::rollout_record::truncate_error;
use crate::unit::Unit;

/// The profile `restore-test.<unit>`: the result of the last test of the unit's newest backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TestRecord {
    pub at: Moment,
    /// The id of the backup.
    pub backup: String,
    pub error: Option<String>,
    /// The time of the last test that has passed.
    pub passed_at: Option<Moment>,
    /// Equal to `backup` if that backup has no non-empty file. Any other id is left over from an earlier test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_backup: Option<String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for TestRecord {
    const PROFILE: &'static str = "restore-test";
    const KEY: &'static str = "user.homelab-ops.restore-test";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = Unit;
}

impl TestRecord {
    pub fn set_result(&mut self, backup: &Point, error: Option<&str>, now: Moment) {
        (self.at, self.backup, self.error) = (now, backup.id.clone(), error.map(truncate_error));
        self.empty_backup = backup.is_empty().then(|| backup.id.clone());
        if error.is_none() {
            self.passed_at = Some(now);
        }
    }
}
