//! Tests the `phase` that the state shows.

use super::*;

/// Each row is `spec | observed state | last failed image | expected phase`.
#[test]
fn phases_tell_where_a_rollout_is() {
    let table = "
        v1 x1 | 0 g0 v1 running healthy                             |    | serving
        v1 x1 | 0 g0 v1 evacuated healthy                           |    | serving
        v1 x1 |                                                     |    | degraded
        v1 x1 | 0 g0 v1 unfinished healthy                             |    | degraded
        v1 x2 | 0 g0 v1 running healthy                             |    | degraded
        v2 x1 | 0 g0 v1 running healthy                             |    | starting
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running            |    | starting
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running soaking    |    | soaking
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well |  | promoting
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped            |    | reverting
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running            |    | reverting
        v1 x1 | 0 g0 v1 running healthy, 1 g0 v1 running healthy    |    | draining
        v2 x1 | 0 g0 v1 running, 0 g1 v1 running, 0 g2 v2 running   |    | draining
        v1 x1 | 0 g0 - unknown                                      |    | unknown
        v1 x1 | 0 g0 v1 running healthy, 1 g0 - lost                |    | serving
        # The declared image failed, and the previous generation still serves.
        v2 x1 | 0 g0 v1 running healthy                             | v2 | reverted
        # The phase is not `reverted` if the old workload is stopped, another image is declared, or a retry has begun.
        v2 x1 | 0 g0 v1 unfinished healthy                             | v2 | degraded
        v3 x1 | 0 g0 v1 running healthy                             | v2 | starting
        v2 x1 | 0 g0 v1 running healthy, 0 g2 v2 running            | v2 | starting
        v1 x1 | 0 g0 v1 running healthy                             | v2 | serving
        ";
    for row @ [declared, state, failed, expected] in rows(table) {
        let mut there = fixture(state);
        there.rollout_record.failure = (!failed.is_empty()).then(|| earlier_failure(failed));
        let phase = phase::of(&there.inputs(&spec(declared)));
        assert_eq!(phase.as_str(), expected, "{row:?}");
    }
}

/// An unavailable image must not block an apply that only keeps or deletes workloads.
#[test]
fn an_image_is_needed_only_for_workloads_that_are_not_there() {
    for (declared, state, has_every) in [
        ("v1 x1", "0 g0 v1 running healthy", true),
        (
            "v1 x1",
            "0 g0 v1 running healthy, 1 g0 v1 running healthy",
            true,
        ),
        ("v1 x2", "0 g0 v1 running healthy, 1 g0 v1 stopped", true),
        ("v1 x2", "0 g0 v1 running healthy", false),
        ("v2 x1", "0 g0 v1 running healthy", false),
        ("v1 x1", "", false),
    ] {
        let observation = fixture(state).observation;
        let found = has_every_workload(&spec(declared), &observation);
        assert_eq!(found, has_every, "{declared}: {state}");
    }
}
