//! Tests per-node apps, which run one replica on each machine. The second column of each test table lists the members,
//! or says `alone NAME` for a standalone server.

use super::placements::add_members;
use super::*;

/// Builds a fixture from one row of a test table. `who` lists the members.
fn fixture_on(declared: &str, who: &str, state: &str) -> Fixture {
    let mut there = fixture_with(spec_options(declared), state);
    match who.strip_prefix("alone ") {
        Some(name) => there.observation.standalone = Some(name.to_owned()),
        None => add_members(&mut there, who),
    }
    there
}

/// Checks a table with rows of `spec | members | observed state | expected decision`.
fn check(table: &str) {
    for row @ [declared, who, state, expected] in rows(table) {
        let there = fixture_on(declared, who, state);
        assert_eq!(outcome(declared, &there), expected, "{row:?}");
    }
}

/// Each member gets a workload, including one that has just joined. So does a standalone server.
#[test]
fn every_machine_gets_a_workload() {
    check(
        "
        v1 xper-node | m1 online, m2 online |                            | machine m1: create generation 0; machine m2: create generation 0; again
        v1 xper-node | alone here           |                            | machine here: create generation 0; again
        v1 xper-node | alone here           | @here g0 v1 running healthy | converged
        v1 xper-node | m1 online, m2 online | @m1 g4 v1 running healthy  | machine m2: create generation 0; again
        # A member that Incus's scheduler excludes still gets its workload.
        v1 xper-node | m1 held              |                            | machine m1: create generation 0; again
        ",
    );
}

/// One pass creates candidates on all outdated machines. No machine waits for the trial of another.
#[test]
fn machines_roll_independently() {
    check(
        "
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m2 g3 v1 running healthy | machine m1: create generation 1; machine m2: create generation 4; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 running soaking well, @m2 g3 v1 running healthy | machine m2: create generation 4; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 running healthy well, @m2 g3 v1 running healthy | machine m1: promote generation 1, remove generation 0; machine m2: create generation 4; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 running well, @m2 g0 v1 running healthy, @m2 g1 v2 running healthy well | web-@m1-g1: healthy; machine m2: promote generation 1, remove generation 0; again
        v3 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 running, @m2 g0 v3 unfinished healthy | machine m1: remove candidate generation 1; web-@m2-g0: not healthy; machine m2: start generation 0; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 running soaking well, @m2 g1 v2 running healthy | wait 1s
        ",
    );
}

/// An exclusive app is down on a machine during its upgrade. So machines are upgraded one at a time, and the rollout
/// ends at the first failure. A typical case is a web server on the same host port of every machine.
#[test]
fn an_exclusive_app_rolls_one_machine_at_a_time() {
    check(
        "
        v1 xper-node alone | m1 online, m2 online | | machine m1: create generation 0; machine m2: create generation 0; again
        v1 xper-node alone | m1 online, m2 online | @m1 g0 v1 running soaking well | machine m2: create generation 0; again
        v2 xper-node alone | m1 online, m2 online | @m1 g0 v1 running healthy, @m2 g0 v1 running healthy | machine m1: stop generation 0; again
        v2 xper-node alone | m1 online, m2 online | @m1 g0 v1 unfinished healthy, @m2 g0 v1 running healthy | machine m1: create generation 1; again
        v2 xper-node alone | m1 online, m2 online | @m1 g0 v1 unfinished healthy, @m1 g1 v2 running soaking well, @m2 g0 v1 running healthy | wait 1s
        v2 xper-node alone | m1 online, m2 online | @m1 g1 v2 running healthy, @m2 g0 v1 running healthy | machine m2: stop generation 0; again
        v2 xper-node alone | m1 online, m2 online | @m1 g0 v1 running, @m2 g0 v1 running healthy, failed @m1 g1 | failed, web-@m1-g0 serves
        # An offline machine doesn't block the others.
        v2 xper-node alone | m1 offline, m2 online | @m1 g0 - lost, @m2 g0 v1 running healthy | machine m2: stop generation 0; again
        ",
    );
}

/// The rollout reports the failure of one machine after the others have finished.
#[test]
fn a_failure_on_one_machine_holds_up_no_other() {
    check(
        "
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 stopped kept, @m2 g0 v1 running healthy | machine m2: create generation 1; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 stopped kept, @m2 g0 v1 running healthy, @m2 g1 v2 running soaking well | wait 1s
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 stopped, @m2 g1 v2 running healthy | web-@m1-g1: keep the last output; again
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 stopped kept, @m2 g1 v2 running healthy | machine m1: remove failed generation 1; again
        # Both failed candidates are deleted. Otherwise the next apply would resume a candidate that is known to fail.
        v2 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, @m1 g1 v2 stopped kept, @m2 g1 v2 stopped kept | machine m1: remove failed generation 1; machine m2: remove failed generation 1; again
        # A name is taken on one machine.
        v1 xper-node | m1 online, m2 online | foreign web-m1-g0 | machine m2: create generation 0; again
        v1 xper-node | m1 online, m2 online | foreign web-m1-g0, @m2 g0 v1 running soaking well | wait 1s
        v1 xper-node | m1 online, m2 online | foreign web-m1-g0 of other, @m2 g0 v1 running healthy | web-m1-g0 is other's
        # The create failed on one machine.
        v1 xper-node | m1 online, m2 online | failed @m1 g0 | machine m2: create generation 0; again
        v1 xper-node | m1 online, m2 online | failed @m1 g0, @m2 g0 v1 running soaking well | wait 1s
        v1 xper-node | m1 online, m2 online | failed @m1 g0, @m2 g0 v1 running healthy, 0 g0 v1 running healthy | failed, web-0-g0 serves
        v2 xper-node | m1 online, m2 online | failed @m1 g1, @m1 g0 v1 running healthy, @m2 g0 v2 running healthy | failed, web-@m1-g0 serves
        v2 xper-node | m1 online, m2 online | unmade @m1 g1, @m1 g0 v1 running healthy, @m2 g0 v1 running healthy | machine m2: create generation 1; again
        ",
    );
}

/// The error shows the failure of the first machine, and names the others.
#[test]
fn all_machines_that_failed_are_named() {
    let there = fixture_on(
        "v1 xper-node",
        "m1 online, m2 online",
        "@m1 g0 v1 stopped kept, @m2 g0 v1 never refused kept",
    );
    let failure = decide_on("v1 xper-node", &there).rollout_record.failure;
    let failure = failure.expect("both failed");
    assert_eq!(failure.place, Place::Machine("m1".to_owned()));
    assert_eq!(
        failure.error,
        "it ended by itself; its last output:\nkept\nweb-@m2-g0 failed, too"
    );
}

/// The rollout skips an offline, evacuated or blocked member. It doesn't recreate that member's workload elsewhere, and
/// the other machines don't wait.
#[test]
fn machines_that_are_not_online_are_skipped() {
    check(
        "
        v1 xper-node | m1 offline, m2 online | @m1 g0 - lost, @m2 g0 v1 running healthy | converged
        v1 xper-node | m1 offline, m2 online |                           | machine m2: create generation 0; again
        v2 xper-node | m1 offline, m2 online | @m1 g0 - lost, @m2 g0 v1 running healthy | machine m2: create generation 1; again
        v1 xper-node | m1 other, m2 online   | @m1 g0 v1 evacuated healthy, @m2 g0 v1 running healthy | converged
        v2 xper-node | m1 other              | @m1 g0 v1 running healthy | converged
        v1 xper-node | m1 other              | @m1 g0 v1 unfinished healthy | converged
        v2 xper-node | m1 other              | @m1 g0 v1 running healthy, @m1 g1 v2 stopped | converged
        # During a restore Incus starts the workload itself, so the rollout must not.
        v1 xper-node | m1 online             | @m1 g0 v1 evacuated healthy | converged
        # m1 doesn't answer but is not Offline yet. The other machines finish, and then the rollout waits.
        v2 xper-node | m1 online, m2 online  | @m1 g0 - unknown, @m2 g0 v1 running healthy | machine m2: create generation 1; again
        v2 xper-node | m1 online, m2 online  | @m1 g0 - unknown, @m2 g0 v2 running healthy | wait 1s
        # m1 has returned with an outdated workload.
        v2 xper-node | m1 online, m2 online  | @m1 g0 v1 running healthy, @m2 g0 v2 running healthy | machine m1: create generation 1; again
        ",
    );
}

/// A member that has left the cluster needs no workload. Its entry in the rollout record doesn't block the rollout.
/// If the member rejoins, its generation numbers continue from that entry.
#[test]
fn a_machine_that_has_left_has_no_place() {
    check(
        "
        v1 xper-node | m1 online            | @m1 g0 v1 running healthy, record @m2 g7 | converged
        v1 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy, record @m2 g7 | machine m2: create generation 8; again
        # A member was renamed. The workload with the old name is deleted once the new one serves.
        v1 xper-node | m2 online            | @m1 g0 v1 running healthy @m2 | machine m2: create generation 0; again
        v1 xper-node | m2 online            | @m1 g0 v1 running healthy @m2, @m2 g0 v1 running healthy | machine m1: remove generation 0; again
        # A standalone server that became the first member of a cluster keeps its workload.
        v1 xper-node | m1 online, m2 online | @m1 g0 v1 running healthy | machine m2: create generation 0; again
        ",
    );
}

/// When `replicas` changes between a count and "per-node", the new workloads start before the old ones are deleted.
#[test]
fn a_count_becomes_one_per_machine_and_back() {
    check(
        "
        v1 xper-node | m1 online, m2 online | 0 g3 v1 running healthy | machine m1: create generation 0; machine m2: create generation 0; again
        v1 xper-node | m1 online, m2 online | 0 g3 v1 running healthy, @m1 g0 v1 running soaking well, @m2 g0 v1 running healthy | wait 1s
        v1 xper-node | m1 online, m2 online | 0 g3 v1 running healthy, 1 g0 v1 running healthy, @m1 g0 v1 running healthy, @m2 g0 v1 running healthy | replica 1: remove generation 0; again
        v1 xper-node | m1 online, m2 online | 0 g3 v1 running healthy, @m1 g0 v1 running healthy, @m2 g0 v1 running healthy | replica 0: remove generation 3; again
        v1 x1        | m1 online, m2 online | @m1 g0 v1 running healthy, @m2 g0 v1 running healthy, record 0 g3 | replica 0: create generation 4; again
        v1 x1        | m1 online, m2 online | 0 g4 v1 running healthy, @m1 g0 v1 running healthy, @m2 g0 v1 running healthy | machine m2: remove generation 0; again
        v1 x1        | m1 online, m2 online | 0 g4 v1 running healthy, @m1 g0 v1 running healthy | machine m1: remove generation 0; again
        v1 x1        | m1 offline, m2 online | 0 g4 v1 running healthy, @m1 g0 - lost | converged
        ",
    );
}

/// When an exclusive app becomes per-node, the old replica may hold a port that the new workloads need. So the rollout
/// stops the old replica first and deletes it last. If a new workload fails, the rollout restarts the old replica.
#[test]
fn a_failed_change_to_per_node_restarts_the_old_replica() {
    check(
        "
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 running healthy @m1 | replica 0: stop generation 3; again
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 unfinished healthy @m1 | machine m1: create generation 0; machine m2: create generation 0; again
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 unfinished healthy @m1, @m1 g0 v1 running soaking well @m1, @m2 g0 v1 running healthy @m2 | wait 1s
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 unfinished healthy @m1, @m1 g0 v1 running healthy @m1, @m2 g0 v1 running healthy @m2 | replica 0: remove generation 3; again
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 unfinished healthy @m1, record 0 serving g3, failed @m1 g0, @m2 g0 v1 running healthy @m2 | web-0-g3: not healthy; replica 0: start generation 3; again
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 running @m1, record 0 serving g3, failed @m1 g0, @m2 g0 v1 running healthy @m2 | failed, web-0-g3 serves
        # A new workload already runs on the old replica's member, so the old replica stays stopped.
        v1 xper-node alone | m1 online, m2 online | 0 g3 v1 unfinished healthy @m2, record 0 serving g3, failed @m1 g0, @m2 g0 v1 running healthy @m2 | failed
        ",
    );
}

/// Each workload is created on its machine and named after it. One record lists the workloads of all machines.
#[test]
fn workloads_are_made_on_their_machines_and_recorded_together() {
    let declared = "v1 xper-node";
    let state = "record @m1 g2, record @m9 g5";
    let decision = decide_on(
        declared,
        &fixture_on(declared, "m1 online, m2 online 9", state),
    );
    let made: Vec<(&str, Option<&str>)> = decision
        .steps
        .iter()
        .filter_map(|step| match step {
            Step::Create { name, member, .. } => Some((name.as_str(), member.as_deref())),
            _ => None,
        })
        .collect();
    assert_eq!(made, [("web-m1-g3", Some("m1")), ("web-m2-g0", Some("m2"))]);
    let recorded = |machine: &str| {
        let slot = &decision.rollout_record.slots[&Place::Machine(machine.to_owned())];
        let names = slot.workloads.iter().map(|made| made.name.as_str());
        (slot.generation, names.collect::<Vec<_>>())
    };
    assert_eq!(recorded("m1"), (3, vec!["web-m1-g3"]));
    assert_eq!(recorded("m2"), (0, vec!["web-m2-g0"]));
    assert_eq!(
        recorded("m9"),
        (5, vec![]),
        "a removed member keeps its generation in case it rejoins"
    );
    let told: Vec<String> = decision.steps.iter().map(ToString::to_string).collect();
    assert_eq!(decision.rollout_record.decided, told);
}

/// The plan of an existing app names its machines, and omits those that are not online.
#[test]
fn forecasts_name_machines() {
    let forecast = |declared: &str, who: &str, state: &str| {
        let there = fixture_on(declared, who, state);
        forecast::steps(&there.inputs(&spec(declared)))
    };
    let both = "@m1 g0 v1 running healthy, @m2 g0 v1 running healthy";
    assert_eq!(
        forecast("v2 xper-node", "m1 online, m2 online", both),
        [
            "machine m1: create generation 1 from v2",
            "machine m2: create generation 1 from v2",
            "machine m1: promote generation 1, remove generation 0",
            "machine m2: promote generation 1, remove generation 0",
        ]
    );
    let one = "@m1 g0 v1 running healthy, @m2 g0 - lost";
    assert_eq!(
        forecast("v2 xper-node", "m1 online, m2 offline, m3 online", one),
        [
            "machine m1: create generation 1 from v2",
            "machine m3: create generation 0 from v2",
            "machine m1: promote generation 1, remove generation 0",
        ]
    );
}
