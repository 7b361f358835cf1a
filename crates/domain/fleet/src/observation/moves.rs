//! Distinguishes instances that an evacuation or a restore is moving from ordinary stopped ones.
//!
//! Incus sets [`ORIGIN`] on an instance that it moves away, and removes the key when it moves the instance back. The
//! key can stay for ever: the member may have left, the evacuation may have failed, or the restore may have skipped the
//! instance. So the key only counts while an evacuation or a restore is running.

use std::collections::BTreeSet;

use domain_spec::app::key;

use super::{ListedInstance, Member, MemberStatus, Power};

/// The config key that names the member from which an instance was evacuated.
pub const ORIGIN: &str = "volatile.evacuate.origin";

/// Whether Incus could be moving a workload between members: some workload is stopped, and is not newly created.
pub fn may_be_moving(seen: &[ListedInstance]) -> bool {
    let ours = |one: &ListedInstance| {
        let config = one.config.as_ref();
        config.is_some_and(|config| {
            config.contains_key(key::APP) && (one.ever_started || config.contains_key(ORIGIN))
        })
    };
    seen.iter()
        .any(|one| one.power == Power::Stopped && ours(one))
}

/// Marks the `busy` members (those being evacuated or restored) as `Evacuated`, and the instances being moved as
/// `Moving`. Incus's own status is not enough: 6.0 reports a member as Online as soon as its restore begins, although
/// starting an instance on that member would make the restore fail.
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
