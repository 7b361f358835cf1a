//! Tests which removals of members wait for other operations.

use domain_fleet::testing::{NOW, rebooting};

use crate::member::observation::Status;
use crate::member::removal::Removal;
use crate::member::step::Step;

#[test]
fn only_the_removal_of_a_member_that_answers_waits_for_a_reboot() {
    let step = Removal::Do(Step::Remove {
        name: "m2".to_owned(),
        force: true,
    });
    for (status, waits) in [(Status::Online, true), (Status::Offline, false)] {
        let admitted = step.clone().admitted(Some(status), &rebooting("m1"), NOW);
        assert_eq!(admitted != step, waits, "{admitted:?}");
    }
}
