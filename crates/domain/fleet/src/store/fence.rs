//! Defines the fence record, which confirms that a member is off. A member with such a record is called *fenced*.

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Record};
use crate::view::FleetView;

/// The author of a [`FenceRecord`] that was written because the member's sanlock lease is dead.
pub const SANLOCK: &str = "sanlock";

/// Returns the `outages` for which a user has confirmed that the member is off. A dead sanlock lease doesn't count: it
/// only shows that the member has lost access to a disk.
pub fn confirmations(
    fleet: &Fleet,
    outages: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let mut confirmed = outages.clone();
    confirmed.retain(|member, outage| {
        fleet
            .fences
            .get(member)
            .is_some_and(|fence| fence.outage == *outage && fence.by != SANLOCK)
    });
    confirmed
}

pub fn is_confirmed(view: &FleetView<'_>, member: &str) -> bool {
    confirmations(view.fleet, view.outages).contains_key(member)
}

/// The profile `fence.<member>`: the confirmation that a member is off, by a person or by sanlock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRecord {
    pub by: String,
    pub at: Moment,
    /// The member's last heartbeat. The confirmation doesn't count for a later outage, which has a later heartbeat.
    pub outage: String,
}

impl Record for FenceRecord {
    const PROFILE: &'static str = "fence";
    const KEY: &'static str = "user.homelab-ops.fence";
    /// Without this record, the member is not fenced, and nothing fails over.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = str;
}

impl FenceRecord {
    pub fn evidence(&self) -> String {
        format!("{} has confirmed that its member is off", self.by)
    }
}
