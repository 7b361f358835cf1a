//! Where only one may run at a place: it is stopped first, and is the way back until the next one has proven itself.

use super::*;

/// Design 7: everything that can be is there before the old one stops; then the new one is made, and the old one
/// goes when the new one has proven itself.
#[test]
fn the_old_one_stops_before_the_new_one_is_made() {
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
        # One place after the other.
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 running healthy     | replica 0: stop generation 0; again
        v2 x2 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running well, 1 g0 v1 running healthy | web-0-g1: healthy; wait 1s
        v2 x2 alone | 0 g1 v2 running healthy, 1 g0 v1 running healthy     | replica 1: stop generation 0; again
        ",
    );
}

/// Design 7: the previous image is the way back. Nothing ever runs beside it.
#[test]
fn what_fails_gives_way_to_what_served_before() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped          | web-0-g1: keep the last output; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped kept     | replica 0: remove failed generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running sick, trial 0 g1 10m | web-0-g1: keep the last output; again
        # Its deletion was disturbed: it goes first, however healthy it is at the moment.
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running soaking, doomed 0 g1, failed 0 g1 | replica 0: remove generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, failed 0 g1              | web-0-g0: not healthy; replica 0: start generation 0; again
        v2 x1 alone | 0 g0 v1 running, failed 0 g1                         | failed, web-0-g0 serves
        v2 x1 alone | 0 g0 v1 unfinished healthy refused, failed 0 g1      | failed
        # It could not even be made: the same.
        v2 x1 alone | 0 g0 v1 unfinished healthy, unmade 0 g1              | again
        # A later apply goes forward.
        v2 x1 alone | 0 g0 v1 running healthy, old failed 0 g1, record 0 g1 | replica 0: stop generation 0; again
        ",
    );
}

/// A create that was cut off goes on inside Incus: what it makes is waited for, and nothing is started or made beside it.
#[test]
fn what_is_being_made_is_waited_for() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, pending 0 g1 | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, pending 0 g1, failed 0 g1 | wait 1s
        v1 x1 alone | pending 0 g0 | wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running, pending 0 g1 | wait 1s
        # It is listed, and its image is being unpacked.
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        v2 x1       | 0 g0 v1 running healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        v3 x1       | 0 g0 v1 running healthy, 0 g1 v2 never, pending 0 g1 | wait 1s
        # Nor can it be deleted yet.
        v1 x1 alone | 0 g0 v1 running healthy, 1 g0 v1 never, pending 1 g0 | wait 1s
        # Somebody has a shell in what runs.
        v2 x1       | 0 g0 v1 running healthy, pending 0 g0 | replica 0: create generation 1; again
        ",
    );
}

/// Design 7: an apply that is over leaves nothing down that it has stopped for a successor which does not run.
#[test]
fn the_way_back_is_taken_before_an_apply_ends() {
    let back = "web-0-g0: not healthy; replica 0: start generation 0; again";
    for (declared, is_there, expected) in [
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
        // Incus is making its successor, and will start it.
        ("x1 alone", "0 g0 v1 unfinished healthy, pending 0 g1", ""),
        ("x1", "0 g0 v1 unfinished healthy", ""),
    ] {
        let beside = declared.split_once(' ').map_or("", |(_, beside)| beside);
        let (spec, there) = (
            spec(&format!("v2 {declared}")),
            there_with(beside, is_there),
        );
        let decision = rollback(&there.inputs(&spec));
        let told = decision.as_ref().map(told).unwrap_or_default();
        assert_eq!(told, expected, "{declared} | {is_there}");
    }
}

/// Incus starts what it moves off an evacuated member: nothing is made beside that, and no way back is missed for it.
#[test]
fn what_is_being_moved_is_waited_for() {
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

/// What is surplus may hold what its successor needs, so it stops first; it goes last, and is the way back until then.
#[test]
fn what_is_in_the_way_stops_first_and_goes_last() {
    check(
        "
        v1 x1 alone | @m1 g0 v1 running healthy                            | machine m1: stop generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy                         | replica 0: create generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy, 0 g0 v1 running soaking well | wait 1s
        v1 x1 alone | @m1 g0 v1 unfinished healthy, 0 g0 v1 running healthy | machine m1: remove generation 0; again
        v1 x1 alone | @m1 g0 v1 unfinished healthy, record @m1 serving g0, failed 0 g0 | web-@m1-g0: not healthy; machine m1: start generation 0; again
        v1 x1 alone | @m1 g0 v1 running, record @m1 serving g0, failed 0 g0 | failed, web-@m1-g0 serves
        v1 x1 alone | @m1 g0 v1 unfinished refused, record @m1 serving g0, failed 0 g0 | failed
        # Another generation of its place runs already.
        v1 x1 alone | @m1 g0 v1 unfinished healthy, @m1 g1 v1 running, record @m1 serving g0, failed 0 g0 | failed, web-@m1-g1 serves
        # Declared back in the middle: the old one starts when the new one is out of its way.
        v1 x1 alone | 0 g0 v1 unfinished healthy, @m1 g0 v1 running        | machine m1: stop generation 0; again
        # Nothing stops for what cannot come, and what has stopped serves again.
        v1 x1 alone | @m1 g0 v1 running healthy, foreign web-g0 of other   | web-g0 is other's
        v1 x1 alone | @m1 g0 v1 unfinished healthy, record @m1 serving g0, foreign web-g0 of other | web-@m1-g0: not healthy; machine m1: start generation 0; again
        v1 x1 alone data | @m1 g0 v1 running healthy                       | replica 0: create volume data; again
        # Nothing comes: there is nothing to stop for.
        v1 x1 alone | 0 g0 v1 running healthy, 1 g0 v1 running healthy     | replica 1: remove generation 0; again
        ",
    );
}

/// Of several replicas one is down: what is declared may mend it, and nothing that serves stops before that.
#[test]
fn what_is_down_is_replaced_before_what_serves() {
    check(
        "
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 unfinished healthy  | replica 1: create generation 1; again
        v2 x3 alone | 0 g0 v1 running healthy, 1 g0 v1 evacuated healthy, 2 g0 v1 unfinished | replica 1: create generation 1; again
        v2 x2       | 0 g0 v1 running healthy, 1 g0 v1 unfinished healthy  | replica 1: create generation 1; again
        ",
    );
}

/// A create that was cut off came late: of three, the way back stays, whatever runs.
#[test]
fn the_way_back_outlives_what_came_late() {
    check(
        "
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running, 0 g2 v2 running, record 0 serving g0 | replica 0: remove generation 1; again
        ",
    );
}

/// A declaration that changes half-way: only the candidate goes, and a stopped one is no loser for having been stopped.
#[test]
fn a_change_half_way_keeps_the_way_back() {
    check(
        "
        v1 x1 alone | 0 g0 v1 unfinished healthy                           | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running          | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running          | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running soaking  | replica 0: remove candidate generation 1; again
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy, record 0 serving g0 | replica 0: remove candidate generation 1; again
        # The one before was never healthy: this one is the better way back.
        v3 x1 alone | 0 g0 v1 unfinished, 0 g1 v2 running soaking          | replica 0: remove generation 0; again
        # Its promotion was decided.
        v3 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy, record 0 serving g1 | replica 0: remove generation 0; again
        ",
    );
}

/// If the old workload was started again, the next step stops it.
#[test]
fn what_runs_beside_it_is_stopped() {
    check(
        "
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 running well        | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 running healthy well | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 never               | replica 0: stop generation 0; again
        ",
    );
}

/// A workload that may be running on an offline member is not replaced.
#[test]
fn nothing_takes_the_place_of_what_may_be_running() {
    check(
        "
        v1 x1 alone | 0 g0 v1 lost                                         | web-0-g0 is out of reach
        v2 x1 alone | 0 g0 v1 lost                                         | web-0-g0 is out of reach
        v2 x1 alone | 0 g0 v1 unknown                                      | wait 1s
        # Changed back: the old one is not started while the candidate may be running out of sight.
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 lost             | web-0-g1 is out of reach
        v1 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 unknown          | wait 1s
        v1 x1 alone | 0 g0 v1 running healthy, 0 g1 v2 lost                | converged
        # One is missing: no other one stops for its successor.
        v2 x2 alone | 0 g0 v1 running healthy, 1 g0 v1 lost                | web-1-g0 is out of reach
        v1 x1       | 0 g0 v1 lost                                         | replica 0: create generation 1; again
        ",
    );
}

/// Design 7: a volume is made before the first workload and before anything stops, and the workload stays with it.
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
    let mut there = there_with("alone data", "volume 0 data @m2");
    for (name, status) in [("m1", MemberStatus::Online), ("m2", MemberStatus::Online)] {
        there.observation.members.push(Member {
            name: name.to_owned(),
            status,
            architecture: "x86_64".to_owned(),
            schedulable: true,
            groups: Vec::new(),
        });
    }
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
    let attached = Attached {
        owner_change: None,
        volume: "data".to_owned(),
        source: "web-data".to_owned(),
        pool: "local".to_owned(),
    };
    assert_eq!(*volumes, [attached]);
    there.observation.members[1].status = MemberStatus::Offline;
    assert_eq!(told(&decide_on("v1 x1 alone data", &there)), "no member");
}

/// A volume that is smaller than declared grows before the workload is replaced.
#[test]
fn a_volume_grows_with_its_declaration() {
    let there = there_with(
        "alone data",
        "volume 0 data @m1, 0 g0 v1 running healthy @m1",
    );
    let mut declared = spec("v1 x1 alone data");
    let data = declared.volumes.get_mut("data").expect("a volume");
    data.size = Some(2 << 30);
    let decision = decide(&there.inputs(&declared));
    assert_eq!(told(&decision), "replica 0: resize volume data; again");
}

/// Cases 31, measured: Incus starts nothing that has an address which another instance has, whether that runs or not. So what
/// was stopped gives its addresses up first, and takes them back should it be started again.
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
    for (is_there, expected) in [
        // Only what is down can give them up, and nothing was there before the first.
        ("", "replica 0: create generation 0; again".to_owned()),
        (
            "0 g0 v1 running healthy",
            "replica 0: stop generation 0; again".to_owned(),
        ),
        ("0 g0 v1 unfinished healthy", format!("{release}; {create}")),
    ] {
        let there = there_with("alone", is_there);
        let decision = decide(&there.inputs(&fixed));
        assert_eq!(told(&decision), expected, "{is_there}");
    }
    for released in [false, true] {
        let mut there = there_with("alone", "0 g0 v1 unfinished healthy, failed 0 g1");
        there.observation.workloads[0].released = released;
        let steps = decide_on("v2 x1 alone", &there).steps;
        let Some(Step::Start { with_released, .. }) = steps.last() else {
            panic!("{steps:?}");
        };
        assert_eq!(*with_released, released);
    }
}
