//! Tests rollouts against requests that Incus executes minutes late.

use std::collections::BTreeMap;

use super::*;
use crate::rollout::step::without_volume;

/// Returns a fixture whose rollout record has a workload that Incus has never listed, but may still create.
fn with_unfinished_create(beside: &str, state: &str, generation: &str) -> Fixture {
    let mut there = fixture_with(beside, state);
    there.trial("0", generation, "0s", REVISION);
    let made = there.slot("0").workloads.last_mut();
    made.expect("just made").trial = None;
    there
}

/// After an interrupted create, the next create uses the same instance name, so that Incus can't execute both.
#[test]
fn the_next_create_takes_the_name_of_one_that_was_cut_off() {
    for (declared, state, unfinished, expected) in [
        ("v1 x1 alone", "", "g0", "create generation 0"),
        (
            "v2 x1 alone",
            "0 g0 v1 unfinished healthy",
            "g1",
            "create generation 1",
        ),
        ("v1 x1", "", "g0", "create generation 0"),
    ] {
        let there = with_unfinished_create(spec_options(declared), state, unfinished);
        let decision = decide_on(declared, &there);
        let expected = format!("replica 0: {expected}; again");
        assert_eq!(summarize(&decision), expected, "{declared} | {state}");
        let made = &decision.rollout_record.slots[&Place::FIRST].workloads;
        let names: BTreeSet<&String> = made.iter().map(|made| &made.name).collect();
        assert_eq!(names.len(), made.len(), "a workload is recorded twice");
    }
}

#[test]
fn a_workload_that_incus_has_listed_does_not_lend_its_name_to_the_next() {
    let mut there = with_unfinished_create("", "", "g0");
    there.slot("0").workloads[0].uuid = Some("a-uuid".to_owned());
    assert_eq!(
        outcome("v1 x1", &there),
        "replica 0: create generation 1; again"
    );
}

/// A rollback keeps an interrupted create in the rollout record, so that the next create can reuse the instance name.
#[test]
fn an_unfinished_create_stays_on_record_until_it_is_seen() {
    let state = "0 g0 v1 unfinished healthy, failed 0 g1";
    let there = with_unfinished_create("alone", state, "g1");
    let decision = decide_on("v2 x1 alone", &there);
    assert_eq!(
        summarize(&decision),
        "web-0-g0: not healthy; replica 0: start generation 0; again"
    );
    assert!(
        decision
            .rollout_record
            .workload_record(&Place::FIRST, 1)
            .is_some()
    );
}

/// Only one workload has the volumes attached. If Incus starts another workload late, that workload can't reach them.
#[test]
fn volumes_are_detached_from_stopped_workloads_before_a_start() {
    let volume = "volume 0 data @m1";
    let old = "0 g0 v1 unfinished healthy @m1";
    let there = fixture_with("alone data", &format!("{volume}, {old}"));
    assert_eq!(
        outcome("v2 x1 alone data", &there),
        "replica 0: detach the volumes of generation 0; replica 0: create generation 1; again"
    );
    // A rollback while the candidate still exists.
    let there = fixture_with(
        "alone data",
        &format!("{volume}, {old}, 0 g1 v2 stopped @m1"),
    );
    let spec = spec("v2 x1 alone data");
    let back = rollback(&there.inputs(&spec));
    assert_eq!(
        back.as_ref().map(summarize).unwrap_or_default(),
        "replica 0: detach the volumes of generation 1; web-0-g0: not healthy; replica 0: start generation 0; again"
    );
}

/// Detaching a volume leaves a `none` device, into which the saved settings are restored.
#[test]
fn a_detached_volume_leaves_a_device_to_attach_it_again() {
    let device = |settings: &[(&str, &str)]| -> BTreeMap<String, String> {
        let settings = settings.iter();
        let owned = settings.map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        owned.collect()
    };
    let pool = [("type", "disk"), ("pool", "local")];
    let data = device(&[&pool[..], &[("source", "web-data"), ("path", "/data")]].concat());
    let (mut stays, taken) = without_volume(&data);
    assert_eq!(stays, device(&[("type", "none")]));
    stays.extend(taken);
    assert_eq!(stays, data);
    let root = device(&[&pool[..], &[("path", "/")]].concat());
    assert_eq!(without_volume(&root), (root, BTreeMap::new()));
}
