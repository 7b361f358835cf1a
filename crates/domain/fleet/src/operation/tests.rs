//! Tests of the admissions that no simulated cluster shows.

use super::*;
use crate::store::fence::FenceRecord;
use crate::store::reboot::PHASE_TIMEOUT;
use crate::testing::{NOW, rebooting};

#[test]
fn a_reboot_blocks_only_its_member_and_only_until_its_time_limit_or_a_fence() {
    let waits = |fleet: &Fleet, member, now| {
        blocker(fleet, Kind::Move, &[Target::Member(member)], now).is_some()
    };
    let mut fleet = rebooting("m1");
    assert!(waits(&fleet, "m1", NOW));
    assert!(!waits(&fleet, "m2", NOW));
    assert!(!waits(&fleet, "m1", NOW.plus(PHASE_TIMEOUT)));
    let fence = FenceRecord {
        by: "anna".to_owned(),
        at: NOW,
        outage: String::new(),
    };
    fleet.fences.insert("m1".to_owned(), fence);
    assert!(!waits(&fleet, "m1", NOW));
}
