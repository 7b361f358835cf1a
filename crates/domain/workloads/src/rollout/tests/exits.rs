//! Tests what follows when the program of an OCI container exits.

use domain_fleet::store::history::Author;
use domain_spec::app::Strategy;
use domain_spec::app::oci::Container;
use domain_spec::app::oci::exit::ExitCode;

use super::*;
use crate::rollout::events::record_decision;
use crate::rollout::step::StepOutput;

/// Returns the state after the rollout has read the exit code 78 of `web-0-g1`.
fn exited(state: &str) -> Fixture {
    let (mut there, name) = (fixture(state), "web-0-g1".to_owned());
    let keys = [
        ("oci.entrypoint", "app"),
        ("raw.lxc", "lxc.log.level = info"),
    ];
    let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let container = Container::of(&keys.into(), "").expect("a container");
    there.observation.containers.insert(name.clone(), container);
    let read = Step::ReadExitCode { name };
    assert!(decide_on("v2 x1", &there).steps.contains(&read), "{state}");
    there
        .memory
        .steps
        .record_success(&read, StepOutput::Exited(ExitCode::from(78)));
    there
}

#[test]
fn a_first_generation_starts_again_with_growing_pauses_and_keeps_its_deadline() {
    let mut there = exited("0 g1 v2 stopped, trial 0 g1 5s");
    let began = |rollout_record: &RolloutRecord| rollout_record.trial_since(&Place::FIRST, 1);
    let mut decision = decide_on("v2 x1", &there);
    assert!(matches!(decision.steps[..], [Step::Start { .. }]));
    assert_eq!(
        began(&decision.rollout_record),
        began(&there.rollout_record)
    );
    let author = Author {
        name: "me".to_owned(),
        at: NOW,
    };
    record_decision(
        &mut decision.rollout_record,
        &there.inputs(&spec("v2 x1")),
        &decision.steps,
        &author,
    );
    assert_eq!(
        decision.rollout_record.events[0].reason.as_deref(),
        Some("it had ended during its trial with exit code 78")
    );

    there.memory.steps.restarts.insert("web-0-g1".to_owned(), 2);
    let decision = decide_on("v2 x1", &there);
    assert!(decision.steps.is_empty() && matches!(decision.next, Next::Wait(_)));
}

#[test]
fn an_exit_fails_with_its_code_in_an_upgrade_and_after_the_last_restart() {
    for state in [
        "0 g0 v1 running healthy, 0 g1 v2 stopped kept, trial 0 g1 5s",
        "0 g1 v2 stopped kept, trial 0 g1 2m",
    ] {
        let failure = decide_on("v2 x1", &exited(state)).rollout_record.failure;
        assert_eq!(
            failure.expect(state).error,
            "it ended by itself with exit code 78; its last output:\nkept"
        );
    }
}

#[test]
fn a_missing_program_fails_at_once_and_is_named() {
    let mut there = exited("0 g1 v2 unfinished refused, trial 0 g1 5s");
    let log =
        "lxc a 1 ERROR start - start.c:2209 - No such file or directory - Failed to exec \"ngnix\"";
    there
        .memory
        .steps
        .outputs
        .insert("web-0-g1".to_owned(), log.to_owned());
    let error = decide_on("v2 x1", &there)
        .rollout_record
        .failure
        .expect("a failure")
        .error;
    assert!(
        error.starts_with(
            "it could not be started, because its program \"ngnix\" can't be executed: No such file"
        ),
        "{error}"
    );
}

#[test]
fn a_program_that_the_launcher_cannot_execute_gets_no_restart() {
    for (code, has_failed) in [(126, true), (127, true), (1, false)] {
        let (mut there, name) = (exited("0 g1 v2 stopped kept, trial 0 g1 5s"), "web-0-g1");
        let container = there.observation.containers.get_mut(name);
        container.expect("a container").has_launcher = true;
        let codes = &mut there.memory.steps.exit_codes;
        codes.insert(name.to_owned(), Some(ExitCode::from(code)));
        let failure = decide_on("v2 x1", &there).rollout_record.failure;
        assert_eq!(failure.is_some(), has_failed, "{code}");
    }
}

#[test]
fn a_program_that_ends_silently_with_0_may_need_a_terminal() {
    for (code, has_hint) in [(0, true), (1, false)] {
        let (mut there, name) = (exited("0 g1 v2 stopped kept, trial 0 g1 2m"), "web-0-g1");
        let container = there.observation.containers.get_mut(name);
        container.expect("a container").has_launcher = true;
        let steps = &mut there.memory.steps;
        steps
            .exit_codes
            .insert(name.to_owned(), Some(ExitCode::from(code)));
        steps.outputs.insert(name.to_owned(), String::new());
        let failure = decide_on("v2 x1", &there).rollout_record.failure;
        let error = failure.expect("a failure").error;
        assert_eq!(error.contains("`workload.tty = true`"), has_hint, "{error}");
    }
}

/// Fails the start that the rollout has decided on. If `started_at` is new, the container has run all the same.
fn fail_start(there: &mut Fixture, started_at: &str) {
    let observe = |there: &mut Fixture| {
        let steps = &mut there.memory.steps;
        assert_eq!(
            steps.observe(&there.observation, Strategy::StopReplace),
            Ok(())
        );
    };
    observe(there);
    let steps = decide_on("v2 x1", there).steps;
    let [start @ Step::Start { .. }] = &steps[..] else {
        panic!("a start: {steps:?}");
    };
    let recorded = there.memory.steps.record_failure(start, "no such process");
    assert_eq!(recorded, Ok(()));
    there.observation.workloads[0].started_at = started_at.to_owned();
    observe(there);
}

/// Incus reports a failed start if the program exits before Incus has set up the container's devices.
#[test]
fn a_program_that_exits_during_its_start_is_restarted_and_each_code_is_read() {
    let name = "web-0-g1".to_owned();
    for state in ["stopped", "unfinished"] {
        let mut there = exited(&format!("0 g1 v2 {state}, trial 0 g1 90s"));
        let read = Step::ReadExitCode { name: name.clone() };
        for code in 41..46 {
            fail_start(&mut there, &format!("run {code}"));
            let decided = decide_on("v2 x1", &there).steps;
            assert_eq!(decided, core::slice::from_ref(&read), "{state}");
            let steps = &mut there.memory.steps;
            steps.record_success(&read, StepOutput::Exited(ExitCode::from(code)));
            assert!(steps.exited.contains(&name), "{state}");
            assert_eq!(
                steps.with_exit_code(&name, "it ended"),
                format!("it ended with exit code {code}")
            );
        }
        assert!(there.memory.steps.restarts[&name] >= 4, "the pauses grow");
    }
}

#[test]
fn the_exit_code_of_an_earlier_run_does_not_hide_a_refused_start() {
    let mut there = exited("0 g1 v2 stopped kept, trial 0 g1 90s");
    let started_at = there.observation.workloads[0].started_at.clone();
    for _ in 0..3 {
        fail_start(&mut there, &started_at);
    }
    let failure = decide_on("v2 x1", &there)
        .rollout_record
        .failure
        .expect("a failure");
    assert!(
        failure
            .error
            .starts_with("it could not be started: no such"),
        "{}",
        failure.error
    );
}
