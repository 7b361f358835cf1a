//! Tests exclusive apps. The old workload stops first, and is kept for a rollback until its successor has passed its
//! trial.

use super::*;

/// The order is: stop the old workload, create the new one, wait for its trial, delete the old one.
#[test]
fn the_old_workload_stops_before_the_new_one_is_created() {
    check(
        "
        v1 x1 alone |                                                      | replica 0: create generation 0; again
        v1 x1 alone | 0 g0 v1 running healthy                              | converged
        v2 x1 alone | 0 g0 v1 running healthy                              | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 moving healthy                               | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 unfinished healthy                           | replica 0: create generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running          | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running well     | web-0-g1: healthy; wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running soaking well | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy well | replica 0: promote generation 1, remove generation 0; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 never            | replica 0: start generation 1; again
        # Places are upgraded one at a time.
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 running healthy     | replica 0: stop generation 0; again
        v2 x2 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running well, 1 g0 v1 running healthy | web-0-g1: healthy; wait 1s
        v2 x2 alone | 0 g1 v2 running healthy, 1 g0 v1 running healthy     | replica 1: stop generation 0; again
        ",
    );
}

/// The failed candidate is deleted before the old workload restarts, so the two never run together.
#[test]
fn a_failed_candidate_is_rolled_back() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped          | web-0-g1: keep the last output; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped kept     | replica 0: remove failed generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running sick, trial 0 g1 10m | web-0-g1: keep the last output; again
        # The candidate's deletion failed. It is retried first, even if the candidate is healthy now.
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running soaking, doomed 0 g1, failed 0 g1 | replica 0: remove generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, failed 0 g1              | web-0-g0: not healthy; replica 0: start generation 0; again
        v2 x1 alone | 0 g0 v1 running, failed 0 g1                         | failed, web-0-g0 serves
        v2 x1 alone | 0 g0 v1 unfinished healthy refused, failed 0 g1      | failed
        # A failed create is recorded like any other failure.
        v2 x1 alone | 0 g0 v1 unfinished healthy, unmade 0 g1              | again
        # A later revision retries the upgrade.
        v2 x1 alone | 0 g0 v1 running healthy, old failed 0 g1, record 0 g1 | replica 0: stop generation 0; again
        ",
    );
}

/// Incus continues an interrupted create. The rollout waits for it, and starts or creates no other workload at that
/// place.
#[test]
fn waits_for_a_running_create() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, pending 0 g1 | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, pending 0 g1, failed 0 g1 | wait 1s
        v1 x1 alone | pending 0 g0 | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running, pending 0 g1 | wait 1s
        # Incus lists the instance, but is still unpacking its image.
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        v2 x1       | 0 g0 v1 running healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        v3 x1       | 0 g0 v1 running healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        # Incus can't delete it yet either.
        v1 x1 alone | 0 g0 v1 running healthy, 1 g0 v1 never, pending 1 g0 | wait 1s
        # An operation on a running workload, such as a user's shell, blocks nothing.
        v2 x1       | 0 g0 v1 running healthy, pending 0 g0 | replica 0: create generation 1; again
        ",
    );
}

/// An interrupted apply restarts the old workload that it had stopped, unless the new workload is running.
#[test]
fn an_interrupted_apply_rolls_back() {
    let back = "web-0-g0: not healthy; replica 0: start generation 0; again";
    for (declared, state, expected) in [
        ("x1 alone", "0 g0 v1 running healthy", ""),
        ("x1 alone", "0 g0 v1 unfinished healthy", back),
        (
            "x2 alone",
            "0 g0 v1 unfinished healthy, 1 g0 v1 running",
            back,
        ),
        (
            "x1 alone",
            "0 g0 v1 unfinished healthy, 0 g1 v2 running",
            "",
        ),
        (
            "x1 alone",
            "0 g0 v1 unfinished healthy, 0 g1 v2 stopped",
            back,
        ),
        ("x1 alone", "0 g0 v1 unfinished healthy, failed 0 g1", back),
        ("x1 alone", "0 g0 v1 unfinished healthy refused", ""),
        // Incus is creating the successor, and will start it.
        ("x1 alone", "0 g0 v1 unfinished healthy, pending 0 g1", ""),
        ("x1", "0 g0 v1 unfinished healthy", ""),
    ] {
        let beside = declared.split_once(' ').map_or("", |(_, beside)| beside);
        let (spec, there) = (spec(&format!("v2 {declared}")), fixture_with(beside, state));
        let decision = rollback(&there.inputs(&spec));
        let told = decision.as_ref().map(summarize).unwrap_or_default();
        assert_eq!(told, expected, "{declared} | {state}");
    }
}

/// During an evacuation, Incus moves a workload to another member and starts it there. The rollout of an exclusive app
/// waits for that start before upgrading or rolling back.
#[test]
fn waits_for_a_moving_workload() {
    check(
        "
        v1 x1 alone | 0 g0 v1 carried healthy                              | converged
        v2 x1 alone | 0 g0 v1 carried healthy                              | wait 1s
        v2 x1 alone | 0 g0 v1 carried healthy, failed 0 g1                 | wait 1s
        v2 x1 alone | 0 g0 v1 carried healthy, 0 g1 v2 running             | wait 1s
        v2 x1       | 0 g0 v1 carried healthy                              | replica 0: create generation 1; again
        ",
    );
}

/// The rollout stops a surplus workload first, because the new workload may need the same port. The rollout deletes the
/// surplus workload last, to allow a rollback.
#[test]
fn surplus_workloads_stop_first_and_are_deleted_last() {
    check(
        "
        v1 x1 alone | @m1 g0 v1 running healthy                            | machine m1: stop generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy                         | replica 0: create generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy, 0 g0 v1 running soaking well | wait 1s
        v1 x1 alone | @m1 g0 v1 unfinished healthy, 0 g0 v1 running healthy | machine m1: remove generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy, record @m1 serving g0, failed 0 g0 | web-@m1-g0: not healthy; machine m1: start generation 0; again
        v1 x1 alone | @m1 g0 v1 running, record @m1 serving g0, failed 0 g0 | failed, web-@m1-g0 serves
        v1 x1 alone | @m1 g0 v1 unfinished refused, record @m1 serving g0, failed 0 g0 | failed
        # Another generation of the surplus place already runs, so the stopped one stays stopped.
        v1 x1 alone | @m1 g0 v1 unfinished healthy, @m1 g1 v1 running, record @m1 serving g0, failed 0 g0 | failed, web-@m1-g1 serves
        # The spec was reverted during the rollout. The new workload stops before the old one starts.
        v1 x1 alone | 0 g0 v1 unfinished healthy, @m1 g0 v1 running        | machine m1: stop generation 0; again
        # If the successor can't be created yet, the old workload keeps running or is restarted.
        v1 x1 alone | @m1 g0 v1 running healthy, foreign web-g0 of other   | web-g0 is other's
        v1 x1 alone | @m1 g0 v1 unfinished healthy, record @m1 serving g0, foreign web-g0 of other | web-@m1-g0: not healthy; machine m1: start generation 0; again
        v1 x1 alone data | @m1 g0 v1 running healthy                       | replica 0: create volume data; again
        # A plain scale-down deletes without a separate stop.
        v1 x1 alone | 0 g0 v1 running healthy, 1 g0 v1 running healthy     | replica 1: remove generation 0; again
        ",
    );
}

/// The new spec may fix a stopped replica, so that replica is upgraded before any serving one stops.
#[test]
fn stopped_replicas_are_upgraded_first() {
    check(
        "
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 unfinished healthy  | replica 1: create generation 1; again
        v2 x3 alone | 0 g0 v1 running healthy, 1 g0 v1 evacuated healthy, 2 g0 v1 unfinished | replica 1: create generation 1; again
        v2 x2       | 0 g0 v1 running healthy, 1 g0 v1 unfinished healthy  | replica 1: create generation 1; again
        ",
    );
}

/// Generations 0, 1 and 2 all exist, because Incus finished the create of an interrupted apply late. The rollout keeps
/// the stopped generation 0 for a rollback, because the rollout record names it as serving.
#[test]
fn a_late_create_does_not_displace_the_rollback_target() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running, 0 g2 v2 running, record 0 serving g0 | replica 0: remove generation 1; again
        ",
    );
}

/// If the spec changes during a rollout, the rollout deletes the candidate. It keeps the stopped old workload, which it
/// needs for a rollback.
#[test]
fn a_spec_change_during_a_rollout_keeps_the_rollback_target() {
    check(
        "
        v1 x1 alone | 0 g0 v1 unfinished healthy                           | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running          | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running          | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running soaking  | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy, record 0 serving g0 | replica 0: remove candidate generation 1; again
        # The older workload was never healthy, so the newer one is the better rollback target.
        v3 x1 alone | 0 g0 v1 unfinished, 0 g1 v2 running soaking          | replica 0: remove generation 0; again
        # The candidate's promotion is already recorded.
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy, record 0 serving g1 | replica 0: remove generation 0; again
        ",
    );
}

/// If someone starts the old workload while the candidate exists, the rollout stops the old workload again.
#[test]
fn an_old_workload_running_next_to_the_candidate_is_stopped() {
    check(
        "
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 running well        | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 running healthy well | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 never               | replica 0: stop generation 0; again
        ",
    );
}

#[test]
fn an_unreachable_workload_is_not_replaced() {
    check(
        "
        v1 x1 alone | 0 g0 v1 lost                                         | web-0-g0 is out of reach
        v2 x1 alone | 0 g0 v1 lost                                         | web-0-g0 is out of reach
        v2 x1 alone | 0 g0 v1 unknown                                      | wait 1s
        # The spec was reverted. The old workload stays stopped while the unreachable candidate may be running.
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 lost             | web-0-g1 is out of reach
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 unknown          | wait 1s
        v1 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 lost                | converged
        # While one replica is lost, no other replica stops for an upgrade.
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 lost                | web-1-g0 is out of reach
        v1 x1       | 0 g0 v1 lost                                         | replica 0: create generation 1; again
        ",
    );
}

/// The rollout creates volumes before stopping the old workload, and puts the new workload on the volumes' member.
#[test]
fn a_workload_goes_where_its_volume_is() {
    check(
        "
        v1 x1 alone data | | replica 0: create volume data; again
        v1 x1 alone data | volume 0 data @m1 | replica 0: create generation 0; again
        v2 x1 alone data | volume 0 data @m1, 0 g0 v1 running healthy @m1 | replica 0: stop generation 0; again
        v2 x1 alone data log | volume 0 data @m1, 0 g0 v1 running healthy @m1 | replica 0: create volume log; again
        v1 x2 alone data | volume 0 data @m1, 0 g0 v1 running healthy @m1 | replica 1: create volume data; again
        ",
    );
    let mut there = fixture_with("alone data", "volume 0 data @m2");
    super::placements::add_members(&mut there, "m1 online, m2 online");
    let decision = decide_on("v1 x1 alone data", &there);
    let [
        Step::Create {
            member, volumes, ..
        },
    ] = decision.steps.as_slice()
    else {
        panic!("{decision:?}");
    };
    assert_eq!(member.as_deref(), Some("m2"));
    let attached = AttachedVolume {
        owner_change: None,
        volume: "data".to_owned(),
        source: "web-data".to_owned(),
        pool: "local".to_owned(),
    };
    assert_eq!(*volumes, [attached]);
    there.observation.members[1].status = MemberStatus::Offline;
    assert_eq!(outcome("v1 x1 alone data", &there), "no member");
}

/// A volume that is smaller than declared grows before the workload is replaced.
#[test]
fn a_volume_grows_with_its_declaration() {
    let there = fixture_with(
        "alone data",
        "volume 0 data @m1, 0 g0 v1 running healthy @m1",
    );
    let mut declared = spec("v2 x1 alone data");
    let data = declared.volumes.get_mut("data").expect("a volume");
    data.size = Some(2 << 30);
    let decision = decide(&there.inputs(&declared));
    assert_eq!(summarize(&decision), "replica 0: resize volume data; again");
}

/// Incus refuses to start an instance whose address another instance has, even a stopped one (seen on a real server).
/// So the stopped workload releases its addresses first, and gets them back if it is restarted.
#[test]
fn fixed_addresses_go_to_the_next_generation_and_come_back() {
    let mut fixed = spec("v2 x1 alone");
    let eth0 = [("type", "nic"), ("hwaddr", "10:66:6a:00:00:09")];
    let eth0 = eth0.map(|(key, value)| (key.to_owned(), value.to_owned()));
    fixed
        .workload
        .devices
        .insert("eth0".to_owned(), eth0.into());
    let release = "replica 0: release the addresses of generation 0";
    let create = "replica 0: create generation 1; again";
    for (state, expected) in [
        // The first generation has no predecessor, so there is no step that releases addresses.
        ("", "replica 0: create generation 0; again".to_owned()),
        (
            "0 g0 v1 running healthy",
            "replica 0: stop generation 0; again".to_owned(),
        ),
        ("0 g0 v1 unfinished healthy", format!("{release}; {create}")),
    ] {
        let there = fixture_with("alone", state);
        let decision = decide(&there.inputs(&fixed));
        assert_eq!(summarize(&decision), expected, "{state}");
    }
    for released in [false, true] {
        let mut there = fixture_with("alone", "0 g0 v1 unfinished healthy, failed 0 g1");
        there.observation.workloads[0].released = released;
        let steps = decide_on("v2 x1 alone", &there).steps;
        let Some(Step::Start { with_released, .. }) = steps.last() else {
            panic!("{steps:?}");
        };
        assert_eq!(*with_released, released);
    }
}

#[test]
fn a_workload_that_runs_without_its_volumes_is_restarted() {
    let mut there = fixture_with(
        "alone data",
        "0 g0 v1 running healthy @m1, volume 0 data @m1",
    );
    there.observation.workloads[0].released = true;
    let decision = decide(&there.inputs(&spec("v1 x1 alone data")));
    assert_eq!(summarize(&decision), "replica 0: stop generation 0; again");
}

#[test]
fn a_workload_that_its_stack_has_left_behind_is_replaced_instead_of_started() {
    let mut there = fixture_with("alone", "0 g0 v1 unfinished healthy @m1, failed 0 g1");
    there.observation.workloads[0].released = true;
    let mut declared = spec("v2 x1 alone");
    let mount = domain_spec::app::StackMount {
        volume: "media".to_owned(),
        path: "/media".to_owned(),
        read_only: false,
        subpath: None,
    };
    declared.stack_volumes.insert("media".to_owned(), mount);
    for (member, starts) in [("m1", true), ("m2", false)] {
        declared.placement = Some(domain_spec::app::Placement::on_member(member));
        let steps = decide(&there.inputs(&declared)).steps;
        let has_start = steps.iter().any(|step| matches!(step, Step::Start { .. }));
        assert_eq!(has_start, starts, "the stack is on {member}: {steps:?}");
    }
}
