//! Tests of the admissions that no simulated cluster shows.

use super::*;
use crate::member::removal::Removal;
use crate::reboot::{PHASE_TIMEOUT, RebootRecord};
use crate::recovery::FenceRecord;

const NOW: Moment = Moment(1_000);

fn rebooting(member: &str) -> Fleet {
    let record = serde_json::json!({ "members": [member], "phase": "rebooting", "since": NOW, "is_scheduled": false, "by": "anna", "project": "default" });
    let record: RebootRecord = serde_json::from_value(record).expect("a record");
    Fleet {
        reboot: Some((1, record)),
        ..Fleet::default()
    }
}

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

#[test]
fn only_the_removal_of_a_member_that_answers_waits_for_a_reboot() {
    use crate::member::observation::Status;
    let step = Removal::Do(crate::member::step::Step::Remove {
        name: "m2".to_owned(),
        force: true,
    });
    for (status, waits) in [(Status::Online, true), (Status::Offline, false)] {
        let admitted = step.clone().admitted(Some(status), &rebooting("m1"), NOW);
        assert_eq!(admitted != step, waits, "{admitted:?}");
    }
}
