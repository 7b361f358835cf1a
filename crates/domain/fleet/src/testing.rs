//! Builds observations and records for tests, also for those of other crates.

use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use crate::observation::{ListedInstance, Member, MemberStatus, Power, Status, Workload};
use crate::store::Fleet;
use crate::store::reboot::RebootRecord;

impl ListedInstance {
    /// Returns a running instance without a health stamp, for tests.
    pub fn running(
        name: &str,
        member: Option<&str>,
        config: Option<BTreeMap<String, String>>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            member: member.map(str::to_owned),
            power: Power::Running,
            config,
            healthy_since: None,
            started_at: String::new(),
            ever_started: true,
            ephemeral: false,
            description: String::new(),
        }
    }
}

impl Workload {
    /// Returns a running workload of generation 0 without a health stamp, for tests.
    pub fn running(name: &str, place: Place, member: Option<&str>) -> Self {
        Self {
            name: name.to_owned(),
            place,
            generation: 0,
            member: member.map(str::to_owned),
            image: String::new(),
            spec: String::new(),
            status: Status::Running,
            healthy_since: None,
            started_at: String::new(),
            restarted: false,
            ever_started: true,
            released: false,
            unsized_spec: String::new(),
            description: String::new(),
        }
    }
}

impl Member {
    /// Returns a schedulable x86_64 member of the group `default`, for tests.
    pub fn with_status(name: &str, status: MemberStatus) -> Self {
        Self {
            name: name.to_owned(),
            status,
            architecture: "x86_64".to_owned(),
            schedulable: true,
            groups: vec!["default".to_owned()],
        }
    }
}

pub const NOW: Moment = Moment(1_000);

/// Returns a fleet whose rolling reboot has reached `member` at [`NOW`].
pub fn rebooting(member: &str) -> Fleet {
    let record = serde_json::json!({ "members": [member], "phase": "rebooting", "since": NOW, "is_scheduled": false, "by": "anna", "project": "default" });
    let record: RebootRecord = serde_json::from_value(record).expect("a record");
    Fleet {
        reboot: Some((1, record)),
        ..Fleet::default()
    }
}
