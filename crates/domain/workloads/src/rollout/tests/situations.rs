//! Tests the decision for each combination of workloads at a place.

use super::*;

/// Covers places with zero to four generations.
#[test]
fn generations_follow_each_other() {
    check(
        "
        # The first create, and its result.
        v1 x1 |                                                     | replica 0: create generation 0; again
        v1 x1 | 0 g0 v1 running healthy                             | converged
        # A new image creates the next generation next to the old workload, whether that is healthy or not.
        v2 x1 | 0 g3 v1 running healthy                             | replica 0: create generation 4; again
        v2 x1 | 0 g3 v1 running                                     | replica 0: create generation 4; again
        v2 x1 | 0 g3 v1 stopped                                     | replica 0: create generation 4; again
        v2 x1 | 0 g3 v1 never                                       | replica 0: create generation 4; again
        # The candidate is stamped healthy, and later promoted.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running well       | web-0-g1: healthy; wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well | replica 0: promote generation 1, remove generation 0; again
        # With three generations, the newest and the serving one are kept.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy, 0 g2 v3 running well | replica 0: remove generation 0; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 unfinished healthy, 0 g2 v3 running | replica 0: remove generation 1; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running, 0 g2 v3 running | replica 0: remove generation 1; again
        # An abandoned candidate is deleted even if it is healthy, because the record names another as serving.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy, 0 g2 v3 running, record 0 serving g0 | replica 0: remove generation 1; again
        v3 x1 | 0 g0 v1 running, 0 g1 v1 running, 0 g2 v2 stopped, 0 g3 v3 running | replica 0: remove generation 0; replica 0: remove generation 2; again
        ",
    );
}

/// If the spec changes while a candidate is on trial, the running and proven workload stays.
#[test]
fn a_spec_change_during_a_rollout_keeps_the_serving_workload() {
    check(
        "
        # The candidate is deleted, whether the spec was reverted or changed again.
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running well    | replica 0: remove candidate generation 1; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running well    | replica 0: remove candidate generation 1; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped         | replica 0: remove candidate generation 1; again
        # An old health stamp doesn't imply a promotion, because no check may have run since.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy, record 0 serving g0 | replica 0: remove candidate generation 1; again
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy | replica 0: remove candidate generation 1; again
        # The promotion is recorded, so the predecessor may already be stopping. The promoted workload stays.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy, record 0 serving g1 | replica 0: remove generation 0; again
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy, record 0 serving g1 | replica 0: remove generation 0; again
        # Without a record, a candidate that has been healthy for long enough counts as promoted.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy | replica 0: remove generation 0; again
        # The stopped workload matches the spec and the candidate was never healthy. It gets one restart.
        v1 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 running      | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x1 | 0 g0 v1 stopped, 0 g1 v2 running                 | replica 0: remove generation 0; again
        v1 x1 | 0 g0 v1 unfinished refused, 0 g1 v2 running      | replica 0: remove generation 0; again
        # Only the candidate runs, so it is kept. Starting the older workload would take longer.
        v3 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 running         | replica 0: remove generation 0; again
        v1 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy | replica 0: remove generation 0; again
        v3 x1 | 0 g0 v1 evacuated healthy, 0 g1 v2 running       | replica 0: remove generation 0; again
        # Only the candidate is healthy, so it is kept.
        v3 x1 | 0 g0 v1 running, 0 g1 v2 running soaking         | replica 0: remove generation 0; again
        # Neither runs. The candidate is deleted, and a later pass restarts the older workload.
        v1 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped         | replica 0: remove candidate generation 1; again
        ",
    );
}

/// A workload marked for deletion is never promoted or relied on, because a paused process may still delete it.
#[test]
fn a_workload_marked_for_deletion_is_not_relied_on() {
    check(
        "
        # The spec of a marked workload is declared again. It is still deleted, and then the next one is created.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well, doomed 0 g1 | replica 0: remove generation 1; again
        v2 x1 | 0 g0 v1 running healthy, record 0 g1             | replica 0: create generation 2; again
        # The marked workload is the only one that serves. It is deleted after its successor has passed.
        v1 x1 | 0 g0 v1 running healthy, doomed 0 g0             | replica 0: create generation 1; again
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v1 running well, doomed 0 g0 | web-0-g1: healthy; wait 1s
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v1 running soaking well, doomed 0 g0 | wait 1s
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v1 running healthy well, doomed 0 g0 | replica 0: remove generation 0; again
        # A marked workload that doesn't serve is deleted at once.
        v1 x1 | 0 g0 v1 unfinished healthy, doomed 0 g0          | replica 0: remove generation 0; again
        v1 x1 | 0 g0 v1 running sick, doomed 0 g0                | replica 0: remove generation 0; again
        ",
    );
}

/// A workload that a person or a killed apply left stopped is started, and doesn't count as failed.
#[test]
fn stopped_workloads_are_started() {
    check(
        "
        v1 x1 | 0 g0 v1 unfinished healthy | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x2 | 0 g0 v1 running healthy | replica 1: create generation 0; again
        # The workload was created but never started, or a killed apply began its start.
        v1 x1 | 0 g0 v1 never           | replica 0: start generation 0; again
        v1 x1 | 0 g0 v1 unfinished      | replica 0: start generation 0; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 unfinished | replica 0: start generation 1; again
        # A restart clears the health stamp.
        v1 x1 | 0 g0 v1 unfinished soaking | web-0-g0: not healthy; replica 0: start generation 0; again
        # Incus restores an evacuated workload itself. An evacuated candidate stays on trial.
        v1 x1 | 0 g0 v1 evacuated healthy | converged
        v1 x1 | 0 g0 v1 evacuated         | wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 evacuated healthy | wait 1s
        v2 x1 | 0 g0 v1 evacuated healthy | replica 0: create generation 1; again
        ",
    );
}

/// The only workload may hold the only copy of some data. If its restart fails, the rollout reports it and keeps it.
#[test]
fn the_only_serving_workload_is_kept_when_it_fails() {
    check(
        "
        v1 x1 | 0 g0 v1 unfinished refused kept, record 0 serving g0 | again
        v1 x1 | 0 g0 v1 unfinished refused kept, record 0 serving g0, failed 0 g0 | failed
        v1 x1 | 0 g0 v1 running sick kept, trial 0 g0 11m, record 0 serving g0 | again
        v1 x1 | 0 g0 v1 running sick, record 0 serving g0, failed 0 g0 | failed, web-0-g0 serves
        v1 x1 alone | 0 g0 v1 stopped kept, record 0 serving g0  | again
        # A workload that has never served is a candidate, and is deleted when it fails.
        v1 x1 | 0 g0 v1 unfinished refused kept                  | replica 0: remove failed generation 0; again
        ",
    );
}

/// The decision that restarts a workload also marks the workload as serving in the rollout record.
#[test]
fn a_restarted_workload_is_recorded_as_serving() {
    let decision = decide_on("v1 x1", &fixture("0 g0 v1 unfinished healthy"));
    assert_eq!(
        decision.rollout_record.slots[&Place::FIRST].serving,
        Some(0)
    );
}

/// The start step uploads `files`, in case the create was interrupted, but only if the workload has the current spec.
#[test]
fn a_start_uploads_files_only_for_the_current_spec() {
    let files = |declared: &str, workloads: &str| {
        let decision = decide_on(declared, &fixture(workloads));
        let is_start = |step: &Step| match step {
            Step::Start { with_files, .. } => Some(*with_files),
            _ => None,
        };
        decision.steps.iter().find_map(is_start)
    };
    assert_eq!(files("v1 x1", "0 g0 v1 never"), Some(true));
    let candidate = "0 g0 v1 running healthy, 0 g1 v2 never";
    assert_eq!(files("v2 x1", candidate), Some(true));
    let way_back = "0 g0 v1 unfinished healthy, failed 0 g1";
    assert_eq!(files("v2 x1 alone", way_back), Some(false));
}

#[test]
fn one_replica_is_acted_upon_at_a_time() {
    check(
        "
        # The lowest place is upgraded first. No upgrade begins while another place is on trial.
        v2 x2 | 0 g0 v1 running healthy, 1 g0 v1 running healthy | replica 0: create generation 1; again
        v2 x2 | 0 g1 v2 running healthy, 1 g0 v1 running healthy | replica 1: create generation 1; again
        v2 x2 | 0 g0 v1 running healthy, 0 g1 v2 running soaking well, 1 g0 v1 running healthy | wait 1s
        v2 x2 | 0 g0 v1 running healthy, 1 g0 v1 running healthy, 1 g1 v2 running soaking well | wait 1s
        v2 x2 | 0 g0 v1 running healthy, 1 g1 v2 running well    | web-1-g1: healthy; wait 1s
        # Missing replicas don't wait for other trials. The same pass still writes health stamps.
        v1 x2 | 0 g0 v1 running well                             | web-0-g0: healthy; replica 1: create generation 0; again
        v1 x2 | 0 g0 v1 running soaking well                     | replica 1: create generation 0; again
        v2 x2 | 0 g0 v1 running healthy, 0 g1 v2 running soaking well | replica 1: create generation 0; again
        # The order, regardless of place: failed candidates, outdated candidates, promotions, starts, missing replicas.
        v2 x3 | 1 g0 v1 running healthy, 1 g1 v2 stopped, 2 g0 v1 running, 2 g1 v3 running | web-1-g1: keep the last output; again
        v2 x3 | 1 g0 v1 running healthy, 1 g1 v2 running healthy well, 2 g0 v1 running, 2 g1 v3 running | replica 2: remove candidate generation 1; again
        v2 x3 | 1 g0 v2 unfinished healthy, 2 g0 v1 running healthy, 2 g1 v2 running healthy well | replica 2: promote generation 1, remove generation 0; again
        v2 x3 | 1 g0 v1 running healthy, 2 g0 v2 unfinished healthy | web-2-g0: not healthy; replica 2: start generation 0; again
        v2 x3 | 0 g0 v1 running healthy, 1 g0 v1 running healthy | replica 2: create generation 0; again
        ",
    );
}

/// After a scale-down, surplus places are deleted last: the highest place first, with all its generations.
#[test]
fn surplus_replicas_go_last() {
    check(
        "
        v1 x1 | 0 g0 v1 running healthy, 1 g0 v1 running healthy, 2 g5 v1 running healthy | replica 2: remove generation 5; again
        v1 x1 | 0 g0 v1 running healthy, 1 g0 v1 running healthy, 1 g1 v2 stopped | replica 1: remove generation 0; replica 1: remove generation 1; again
        v2 x1 | 0 g0 v1 running healthy, 1 g0 v1 running healthy | replica 0: create generation 1; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running soaking well, 1 g0 v1 running healthy | wait 1s
        # A scale-up creates all new replicas at once, lowest first.
        v1 x3 | 0 g0 v1 running healthy | replica 1: create generation 0; replica 2: create generation 0; again
        ",
    );
}

/// Workloads on an Offline member are replaced. The rollout waits for a member that doesn't answer but is not Offline
/// yet. It never deletes an unreachable workload.
#[test]
fn members_that_do_not_answer() {
    check(
        "
        v1 x1 | 0 g4 - lost              | replica 0: create generation 5; again
        v1 x1 | 0 g4 - unknown           | wait 1s
        v1 x1 | 0 g3 - lost, 0 g4 - unknown | wait 1s
        # The unreachable workload may match the spec, so no new generation is created.
        v1 x1 | 0 g0 - unknown, 0 g1 v2 running healthy | wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 - unknown | wait 1s
        v1 x1 | 0 g0 - lost, 0 g1 v2 running healthy | replica 0: create generation 2; again
        v1 x1 | 0 g0 v1 running healthy, 0 g1 - unknown | converged
        v2 x1 | 0 g0 - unknown, 0 g1 v2 running soaking well | wait 1s
        # No upgrade begins while a member doesn't answer, but missing replicas are created.
        v2 x2 | 0 g0 v1 running healthy, 1 g0 - unknown | wait 1s
        v1 x3 | 0 g0 v1 running healthy, 1 g0 - unknown | replica 2: create generation 0; again
        # The member has returned. The older workload is deleted after the newer one passes a check.
        v1 x1 | 0 g4 v1 running healthy, 0 g5 v1 running healthy well | replica 0: promote generation 5, remove generation 4; again
        v1 x1 | 0 g4 v1 running healthy, 0 g5 v1 running healthy | wait 1s
        # An unreachable surplus workload doesn't block the rollout.
        v1 x1 | 0 g0 v1 running healthy, 1 g0 - lost | converged
        v1 x1 | 0 g0 v1 running healthy, 1 g0 - unknown | converged
        ",
    );
}

/// A new generation number exceeds every number in use: in the record, on workloads, in names of unreachable instances.
#[test]
fn generations_and_names_that_are_taken() {
    check(
        "
        v1 x1 | record 0 g7                      | replica 0: create generation 8; again
        v1 x1 | record 0 g7, 0 g9 - lost         | replica 0: create generation 10; again
        v1 x2 | 0 g3 v1 running healthy          | replica 1: create generation 0; again
        # A foreign instance has the name. The rollout reports a conflict and changes nothing.
        v1 x1 | foreign web-g0 of other          | web-g0 is other's
        v1 x1 | foreign web-g0                   | web-g0 is somebody's
        v1 x1 | foreign web-g1, foreign other-g0 | replica 0: create generation 0; again
        # A name of unknown owner is skipped. Its generation number counts, in case the record was lost.
        v1 x1 | unclear web-g0                   | replica 0: create generation 1; again
        v1 x1 | unclear web-g7                   | replica 0: create generation 8; again
        v1 x1 | unclear web-0-g7                 | replica 0: create generation 8; again
        v1 x1 | unclear web-1-g7, unclear web-gx | replica 0: create generation 0; again
        v1 x2 | 0 g0 v1 running healthy, unclear web-1-g7 | replica 1: create generation 8; again
        ",
    );
}

/// With one replica, names omit the ordinal (`web-g0`). After `replicas` changes, config keys identify the workloads.
#[test]
fn names_follow_the_count_and_keys_decide() {
    let created = |declared: &str, state: &str| {
        let decision = decide_on(declared, &fixture(state));
        decision.steps.iter().find_map(|step| match step {
            Step::Create { name, .. } => Some(name.clone()),
            _ => None,
        })
    };
    for (declared, state, expected) in [
        ("v1 x1", "", "web-g0"),
        ("v1 x2", "", "web-0-g0"),
        ("v1 x2", "0 g0 v1 running healthy", "web-1-g0"),
        (
            "v2 x2",
            "0 g0 v1 running healthy, 1 g0 v2 running healthy",
            "web-0-g1",
        ),
        ("v2 x1", "0 g5 v1 running healthy", "web-g6"),
    ] {
        let created = created(declared, state);
        assert_eq!(created.as_deref(), Some(expected), "{declared}: {state}");
    }
    // Generation 0 was renamed to `web-g1`, so the rollout skips generation 1.
    let mut renamed = fixture("0 g0 v1 running healthy");
    renamed.observation.workloads[0].name = "web-g1".to_owned();
    assert_eq!(
        outcome("v2 x1", &renamed),
        "replica 0: create generation 2; again"
    );
}

/// The longest app name, the highest place and a very high generation fit into an instance name.
#[test]
fn names_of_workloads_fit_into_a_label() {
    let mut spec = spec("v1 x999");
    spec.name = "a".repeat(domain_spec::value::name::NAME_LENGTH);
    let name = spec.workload_name(&Place::Ordinal(998), 999_999_999);
    assert!(
        domain_spec::value::name::check_label(&name).is_ok(),
        "{name}"
    );
}

/// Incus can only start a hung virtual machine after a stop. A hung candidate stays on trial.
#[test]
fn a_hung_virtual_machine_is_stopped_and_started() {
    check(
        "
        v1 x1 alone | 0 g0 v1 stuck healthy                 | replica 0: stop generation 0; again
        v1 x1       | 0 g0 v1 stuck healthy                 | replica 0: stop generation 0; again
        v1 x1       | 0 g0 v1 stuck, trial 0 g0 1s          | wait 1s
        ",
    );
    let there = fixture("0 g0 v1 stuck healthy");
    let steps = forecast::steps(&there.inputs(&spec("v1 x1")));
    assert_eq!(
        steps,
        [
            "replica 0: stop generation 0",
            "replica 0: start generation 0"
        ]
    );
}
