//! Tests the steps that a plan shows. The simulator's tests check that an apply executes exactly these steps.

use super::*;

fn forecast(declared: &str, state: &str) -> Vec<String> {
    let there = fixture(state);
    forecast::steps(&there.inputs(&spec(declared)))
}

/// Each planned step names the place, the generation and the image as the user wrote it. The plan omits members,
/// digests, times and bookkeeping steps.
#[test]
fn forecasts_read_as_the_plan_shows_them() {
    for (declared, state, expected) in [
        ("v1 x1", "0 g0 v1 running healthy", &[][..]),
        (
            "v1 x2",
            "",
            &[
                "replica 0: create generation 0 from v1",
                "replica 1: create generation 0 from v1",
            ][..],
        ),
        (
            "v2 x1",
            "0 g0 v1 running healthy, 1 g0 v1 running healthy",
            &[
                "replica 0: create generation 1 from v2",
                "replica 0: promote generation 1, remove generation 0",
                "replica 1: remove generation 0",
            ][..],
        ),
        (
            "v1 x1",
            "0 g0 v1 unfinished healthy, 1 g2 v1 stopped",
            &[
                "replica 0: start generation 0",
                "replica 1: remove generation 2",
            ][..],
        ),
        // The candidate that became healthy first is promoted first.
        (
            "v2 x2",
            "0 g0 v1 running healthy, 0 g1 v2 running, 1 g0 v1 running healthy, 1 g1 v2 running soaking",
            &[
                "replica 1: promote generation 1, remove generation 0",
                "replica 0: promote generation 1, remove generation 0",
            ][..],
        ),
        (
            "v3 x1",
            "0 g0 v1 running healthy, 0 g1 v2 running",
            &[
                "replica 0: remove candidate generation 1",
                "replica 0: create generation 2 from v3",
                "replica 0: promote generation 2, remove generation 0",
            ][..],
        ),
    ] {
        assert_eq!(forecast(declared, state), expected, "{declared}: {state}");
    }
}

/// If an apply is killed during a candidate's health trial, the next apply resumes that trial, even hours later.
#[test]
fn forecasts_the_promotion_of_a_killed_applys_candidate() {
    assert_eq!(
        forecast(
            "v2 x1",
            "0 g0 v1 running healthy, 0 g1 v2 running, trial 0 g1 10h"
        ),
        ["replica 0: promote generation 1, remove generation 0"]
    );
}

/// The forecast omits only the steps that must wait for an unreachable member.
#[test]
fn omits_steps_that_wait_for_unreachable_members() {
    let upgrade = [
        "replica 0: create generation 1 from v2",
        "replica 0: promote generation 1, remove generation 0",
    ];
    let surplus_is_silent = "0 g0 v1 running healthy, 1 g0 - unknown";
    assert_eq!(forecast("v2 x1", surplus_is_silent), upgrade);
    assert_eq!(forecast("v2 x2", surplus_is_silent), [""; 0]);
    let missing = forecast("v1 x3", surplus_is_silent);
    assert_eq!(missing, ["replica 2: create generation 0 from v1"]);
    // No step is planned for a moving workload, because it may or may not run again after the move.
    assert_eq!(forecast("v1 x1", "0 g0 v1 moving"), [""; 0]);
}

/// The forecast lists all 240 steps for 120 replicas, even though each health trial takes an hour.
#[test]
fn forecasts_a_large_rollout_completely() {
    let mut spec = spec("v2 x120");
    spec.health.min_healthy_time = Duration::from_secs(3600);
    spec.health.healthy_deadline = Duration::from_secs(7200);
    let replica = |place: u32| format!("{place} g0 v1 running healthy");
    let replicas: Vec<String> = (0..120).map(replica).collect();
    let there = fixture(&replicas.join(","));
    let told = forecast::steps(&there.inputs(&spec));
    assert_eq!(told.len(), 240);
    assert_eq!(
        told.last().map(String::as_str),
        Some("replica 119: promote generation 1, remove generation 0")
    );
}
