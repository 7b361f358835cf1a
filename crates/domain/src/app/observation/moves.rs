//! Moves: what an evacuation or a restore has in hand at this moment.
//!
//! Before: the lists of instances and members, and which members have such an operation. After: `sort.rs` tells a workload
//! that is stopped from one that is only being moved. Incus notes on each instance where it has moved it from, and takes the
//! note off when it has moved it back. That may be never: its member may have left, the evacuation may have failed, the
//! restore may have skipped it. So the note alone says nothing about why an instance is down.

use std::collections::BTreeSet;

use super::{ListedInstance, Member, MemberStatus, Power};
use crate::app::spec::key;

/// Where an evacuation has moved an instance from.
pub const ORIGIN: &str = "volatile.evacuate.origin";

/// Whether a workload is stopped that Incus could be moving. One that Incus is still creating does not count.
pub fn may_be_under_way(seen: &[ListedInstance]) -> bool {
    let ours = |one: &ListedInstance| {
        let config = one.config.as_ref();
        config.is_some_and(|config| {
            config.contains_key(key::APP) && (one.ever_started || config.contains_key(ORIGIN))
        })
    };
    seen.iter()
        .any(|one| one.power == Power::Stopped && ours(one))
}

/// Marks what is being moved: `busy` are the members that are being evacuated or restored. Incus 6.0 calls one Online as
/// soon as its restore begins; starting something there would fail the restore.
pub fn mark(seen: &mut [ListedInstance], members: &mut [Member], busy: &BTreeSet<String>) {
    if busy.is_empty() {
        return;
    }
    for member in members {
        if busy.contains(&member.name) {
            member.status = MemberStatus::Evacuated;
        }
    }
    let was_moved = |one: &ListedInstance| {
        let config = one.config.as_ref();
        let origin = config.and_then(|config| config.get(ORIGIN));
        origin.is_some_and(|origin| !origin.is_empty())
    };
    for one in seen {
        if one.power == Power::Stopped && was_moved(one) {
            one.power = Power::Moving;
        }
    }
}
