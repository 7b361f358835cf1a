//! Tests when a candidate passes or fails its trial, and what the rollout records.

use domain_spec::app::secret::Secret;

use super::*;

/// The first passed health check writes the health stamp, and the first failed check removes the stamp. A candidate is
/// promoted only if its latest check has passed too.
#[test]
fn health_must_last_without_a_break() {
    check(
        "
        v1 x1 | 0 g0 v1 running                     | wait 1s
        v1 x1 | 0 g0 v1 running sick                | wait 100ms
        v1 x1 | 0 g0 v1 running well                | web-0-g0: healthy; wait 1s
        v1 x1 | 0 g0 v1 running soaking well        | wait 1s
        v1 x1 | 0 g0 v1 running soaking sick        | web-0-g0: not healthy; wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy sick | web-0-g1: not healthy; wait 1s
        # The stamp is in the future because the clock was set back, so it is rewritten.
        v1 x1 | 0 g0 v1 running ahead well          | web-0-g0: healthy; wait 1s
        # Without a check result in this pass, the trial continues.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy | wait 1s
        v1 x1 | 0 g0 v1 moving                      | wait 1s
        # A restart invalidates a candidate's stamp. A workload that already serves alone is not affected.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy restarted well | web-0-g1: healthy; wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy restarted | wait 1s
        v1 x1 | 0 g0 v1 running healthy restarted   | converged
        ",
    );
}

/// A process that was suspended for an hour ran no checks in that time. It neither fails nor promotes a candidate
/// because of that hour.
#[test]
fn a_suspend_neither_promotes_nor_fails_a_candidate() {
    for (candidate, before, after) in [
        (
            "sick",
            "web-0-g1: keep the last output; again",
            "wait 100ms",
        ),
        (
            "healthy well",
            "replica 0: promote generation 1, remove generation 0; again",
            "web-0-g1: healthy; wait 1s",
        ),
    ] {
        let serving = "0 g0 v1 running healthy";
        let mut there = fixture(&format!(
            "{serving}, 0 g1 v2 running {candidate}, trial 0 g1 1h"
        ));
        assert_eq!(outcome("v2 x1", &there), before, "{candidate}");
        there.rollout_record.restart_trials();
        there.memory.health.has_gap = true;
        assert_eq!(outcome("v2 x1", &there), after, "{candidate}");
    }
}

/// An apply was interrupted just after it wrote a candidate's health stamp. The next apply doesn't trust the stamp's
/// age until it has checked the candidate again and recorded the candidate as serving.
#[test]
fn an_old_stamp_does_not_promote_an_unchecked_candidate() {
    check(
        "
        v1 x1 | 0 g0 v1 running healthy, old trial 0 g0 1h      | wait 1s
        v1 x1 | 0 g0 v1 running healthy sick, old trial 0 g0 1h | web-0-g0: not healthy; wait 1s
        v1 x1 | 0 g0 v1 running healthy, old trial 0 g0 1h, record 0 serving g0 | converged
        v1 x1 | 0 g0 v1 evacuated healthy, old trial 0 g0 1h    | wait 1s
        v2 x1 | 0 g0 v1 running healthy, old trial 0 g0 1h      | replica 0: create generation 1; again
        # Without a recorded trial, an old stamp is trusted.
        v1 x1 | 0 g0 v1 running healthy                         | converged
        ",
    );
    let state = "0 g0 v1 running healthy well, trial 0 g0 1m";
    let passed = decide_on("v1 x1", &fixture(state));
    assert_eq!(summarize(&passed), "converged");
    assert_eq!(passed.rollout_record.slots[&Place::FIRST].serving, Some(0));
    // After a suspend, the candidate must be healthy for the whole `min_healthy_time` again.
    let mut slept = fixture(state);
    slept.rollout_record.restart_trials();
    slept.memory.health.has_gap = true;
    let told = outcome("v1 x1", &slept);
    assert_eq!(told, "web-0-g0: healthy; wait 1s");
}

/// The health stamp records when the check returned, not when the pass began, which can be 30 s earlier.
#[test]
fn healthy_time_starts_when_the_check_returns() {
    let mut there = fixture("0 g0 v1 running healthy, 0 g1 v2 running well");
    let answered_at = NOW.plus(Duration::from_secs(35));
    there.memory.health.checked_at = Some(answered_at);
    let steps = decide_on("v2 x1", &there).steps;
    let [Step::StampHealthy { since, .. }] = steps.as_slice() else {
        panic!("{steps:?}");
    };
    assert_eq!(*since, answered_at);
}

#[test]
fn a_slow_check_shortens_the_wait_for_the_end_of_a_trial() {
    let mut there = fixture("0 g0 v1 running soaking well");
    let since = there.observation.workloads[0]
        .healthy_since
        .expect("a stamp");
    let left = Duration::from_millis(300);
    there.memory.health.checked_at = Some(since.plus(spec("v1 x1").health.min_healthy_time - left));
    assert_eq!(decide_on("v1 x1", &there).next, Next::Wait(left));
}

#[test]
fn slow_lists_take_nothing_from_the_deadline() {
    let mut there = fixture("0 g0 v1 running well");
    there.rollout_record.restart_trials();
    there.rollout_record.revision += 1;
    let answered_at = NOW.plus(Duration::from_secs(70));
    there.memory.health.checked_at = Some(answered_at);
    let rollout_record = decide_on("v1 x1", &there).rollout_record;
    assert_eq!(
        rollout_record.trial_since(&domain_spec::app::place::Place::FIRST, 0),
        Some(answered_at)
    );
}

/// A candidate that exits or can't be started fails. Its output is read before it is deleted.
#[test]
fn a_candidate_that_ends_has_failed() {
    check(
        "
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped      | web-0-g1: keep the last output; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped kept | replica 0: remove failed generation 1; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 never refused kept | replica 0: remove failed generation 1; again
        v1 x1 | 0 g0 v1 stopped kept                          | replica 0: remove failed generation 0; again
        # The failed candidate is deleted even if the old workload is stopped.
        v2 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 stopped kept | replica 0: remove failed generation 1; again
        # A candidate that has exited fails, even if it is listed as running and healthy again.
        v1 x1 | 0 g0 v1 running well ended                    | web-0-g0: keep the last output; again
        v1 x1 | 0 g0 v1 running soaking well ended            | web-0-g0: keep the last output; again
        # A proven workload gets one more start and a new trial. It may be listed as running while it exits.
        v1 x1 | 0 g0 v1 running healthy ended                 | wait 1s
        v1 x1 | 0 g0 v1 running healthy sick ended            | web-0-g0: not healthy; wait 1s
        v1 x1 | 0 g0 v1 running healthy well ended            | converged
        v1 x1 | 0 g0 v1 stopped healthy                       | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x1 | 0 g0 v1 stopped soaking                       | web-0-g0: keep the last output; again
        # Earlier start errors are ignored once the workload runs.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running refused well | web-0-g1: healthy; wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped refused | web-0-g1: keep the last output; again
        v1 x1 | 0 g0 v1 running refused well                  | web-0-g0: healthy; wait 1s
        v1 x1 | 0 g0 v1 running healthy refused               | converged
        ",
    );
}

/// After a candidate has failed, the rollout deletes it, starts the old workload and reports the recorded failure. The
/// rollout creates no new candidate until the app has a new revision.
#[test]
fn a_failure_is_not_forgotten() {
    check(
        "
        v2 x1 | 0 g0 v1 running healthy, failed 0 g1            | failed, web-0-g0 serves
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running, doomed 0 g1, failed 0 g1 | replica 0: remove generation 1; again
        v2 x1 | 0 g0 v1 unfinished healthy, failed 0 g1         | web-0-g0: not healthy; replica 0: start generation 0; again
        v2 x1 | 0 g0 v1 unfinished, failed 0 g1                 | replica 0: start generation 0; again
        v2 x1 | 0 g0 v1 unfinished refused, failed 0 g1         | failed
        v2 x1 | 0 g0 v1 stopped, failed 0 g1                    | failed
        v1 x1 | failed 0 g0                                     | failed
        v1 x2 | 1 g0 v1 running healthy, failed 0 g0            | failed
        v2 x2 | 0 g0 v1 running healthy, 1 g0 v1 running healthy, failed 1 g1 | failed, web-1-g0 serves
        # A failure of an earlier revision is retried.
        v2 x1 | 0 g0 v1 running healthy, old failed 0 g1, record 0 g1 | replica 0: create generation 2; again
        v1 x1 | old failed 0 g0, record 0 g0                    | replica 0: create generation 1; again
        ",
    );
}

/// The deadline counts from the trial's recorded start, even if health flaps. A later apply starts a new trial.
#[test]
fn a_candidate_has_until_its_deadline() {
    check(
        "
        v1 x1 | 0 g0 v1 running sick, trial 0 g0 9m59s         | wait 1s
        v1 x1 | 0 g0 v1 running soaking well, trial 0 g0 599500ms | wait 500ms
        v1 x1 | 0 g0 v1 running soaking well, trial 0 g0 10m   | web-0-g0: keep the last output; again
        v1 x1 | 0 g0 v1 evacuated, trial 0 g0 10m              | web-0-g0: keep the last output; again
        v1 x1 | 0 g0 v1 running sick, old trial 0 g0 10h       | wait 100ms
        # A candidate that has been healthy for long enough passes, even if it is checked after the deadline.
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well, trial 0 g1 10h | replica 0: promote generation 1, remove generation 0; again
        v1 x1 | 0 g0 v1 running healthy well, trial 0 g0 10h   | converged
        ",
    );
}

/// If the rollout record has no trial for this revision, the first pass records the trial's start time. Otherwise the
/// trial would restart in every pass.
#[test]
fn a_trial_without_a_record_is_recorded_at_the_first_look() {
    for state in [
        "0 g3 v1 running sick",
        "0 g3 v1 running sick, old trial 0 g3 10h",
    ] {
        let before = fixture(state);
        let decision = decide_on("v1 x1", &before);
        assert_eq!(summarize(&decision), "wait 100ms");
        assert_eq!(
            decision.rollout_record.trial_since(&Place::FIRST, 3),
            Some(NOW),
            "{state}"
        );
        assert_eq!(decision.rollout_record.slots[&Place::FIRST].generation, 3);
        assert_eq!(
            decision.rollout_record.slots[&Place::FIRST].workloads.len(),
            1
        );
        // The next pass leaves the record unchanged.
        let again = decide(
            &Inputs::new(
                &spec("v1 x1"),
                &before.observation,
                &decision.rollout_record,
                NOW,
            )
            .with_memory(&before.memory),
        );
        assert_eq!(again.rollout_record, decision.rollout_record);
    }
}

/// A create or a start that takes an hour doesn't use up the trial's deadline.
#[test]
fn the_clock_of_a_trial_begins_when_its_start_is_done() {
    let mut seen = fixture("0 g0 v1 unfinished");
    for state in ["", "0 g0 v1 unfinished"] {
        let decision = decide_on("v1 x1", &fixture(state));
        assert_eq!(
            decision
                .rollout_record
                .workload_record(&Place::FIRST, 0)
                .map(|made| made.trial),
            Some(None)
        );
        seen.rollout_record = decision.rollout_record;
    }
    let started = fixture("0 g0 v1 running sick").observation;
    let later = NOW.plus(Duration::from_secs(3600));
    let decision = decide(&Inputs::new(
        &spec("v1 x1"),
        &started,
        &seen.rollout_record,
        later,
    ));
    assert_eq!(summarize(&decision), "wait 1s");
    assert_eq!(
        decision.rollout_record.trial_since(&Place::FIRST, 0),
        Some(later)
    );
}

/// The failure names the candidate and quotes its output. It is recorded before the candidate is deleted.
#[test]
fn a_failure_records_its_reason_and_the_output() {
    for (state, expected) in [
        (
            "0 g0 v1 running healthy, 0 g1 v2 stopped kept",
            "it ended by itself; its last output:\nkept",
        ),
        (
            "0 g0 v1 running healthy, 0 g1 v2 never refused kept",
            "it could not be started: refused; its last output:\nkept",
        ),
        (
            "0 g0 v1 running healthy, 0 g1 v2 running sick kept, trial 0 g1 10m",
            "it was not healthy for 30s without a break within 10m; the last check said: sick; its last output:\nkept",
        ),
        (
            "0 g0 v1 running healthy, 0 g1 v2 running well kept, trial 0 g1 10m",
            "it was not healthy for 30s without a break within 10m; it is healthy at the moment; its last output:\nkept",
        ),
    ] {
        let decision = decide_on("v2 x1", &fixture(state));
        let record = decision.rollout_record.failure.expect("it is recorded");
        assert_eq!(record.candidate, "web-0-g1");
        assert_eq!(record.revision, REVISION);
        assert_eq!((record.generation, record.image.as_str()), (1, "v2"));
        assert_eq!(record.error, expected, "{state}");
    }
    let mut silent = fixture("0 g0 v1 running healthy, 0 g1 v2 stopped kept");
    silent
        .memory
        .steps
        .outputs
        .insert("web-0-g1".to_owned(), " \n".to_owned());
    let failure = decide_on("v2 x1", &silent).rollout_record.failure;
    let error = failure.expect("it failed").error;
    assert_eq!(
        error,
        "it ended by itself; it printed nothing on its console"
    );
}

/// The rollout record stores a failure twice: for the app and for the replica. Secrets in the workload's output are
/// redacted in both copies. A failure that an earlier pass recorded is not redacted again.
#[test]
fn a_recorded_failure_contains_no_secret() {
    let secrets = Secrets {
        shared: [("K".to_owned(), Secret::new("kept"))].into(),
        ..Secrets::default()
    };
    let before = fixture("0 g0 v1 running healthy, 0 g1 v2 stopped kept");
    let decision = decide_on("v2 x1", &before).redact_secrets(&secrets, &before.rollout_record);
    let at_its_place = &decision.rollout_record.slots[&Place::FIRST].failed;
    for record in [&decision.rollout_record.failure, at_its_place] {
        let record = record.as_ref().expect("it failed");
        let expected = "it ended by itself; its last output:\n(secret)";
        assert_eq!(record.error, expected);
    }
    let secrets = Secrets {
        shared: [("K".to_owned(), Secret::new("secret"))].into(),
        ..Secrets::default()
    };
    let again = decision
        .clone()
        .redact_secrets(&secrets, &decision.rollout_record);
    assert_eq!(
        again, decision,
        "redacting again would rewrite the record in every pass"
    );
}

/// The rollout reads Incus's start log if the workload never ran, and otherwise its console.
#[test]
fn the_output_of_a_start_that_failed_is_incus_own_log() {
    for (status, expected) in [("never refused", true), ("stopped", false)] {
        let decision = decide_on("v1 x1", &fixture(&format!("0 g0 v1 {status}")));
        let [Step::ReadOutput { never_ran, .. }] = decision.steps.as_slice() else {
            panic!("{:?}", decision.steps);
        };
        assert_eq!(*never_ran, expected, "{status}");
    }
}

/// Before a candidate is created, the rollout record names the old workload as serving. Before the old workload stops,
/// the record names the candidate as serving.
#[test]
fn the_serving_generation_is_recorded_before_a_stop() {
    let serving = |declared: &str, state: &str| {
        decide_on(declared, &fixture(state)).rollout_record.slots[&Place::FIRST].serving
    };
    assert_eq!(serving("v2 x1", "0 g3 v1 running healthy"), Some(3));
    let passed = "0 g3 v1 running healthy, 0 g4 v2 running healthy well";
    assert_eq!(serving("v2 x1", passed), Some(4));
    let failed = "0 g3 v1 running healthy, 0 g4 v2 stopped kept, record 0 serving g3";
    assert_eq!(serving("v2 x1", failed), Some(3));
}

#[test]
fn every_deletion_is_marked_in_the_record() {
    for (declared, state) in [
        (
            "v2 x1",
            "0 g0 v1 running healthy, 0 g1 v2 running healthy well",
        ),
        ("v1 x2", "0 g1 v1 running healthy, 1 g0 v1 stopped kept"),
        ("v1 x1", "0 g0 v1 running healthy, 1 g0 v1 running healthy"),
        ("v1 x1", "0 g0 v1 running healthy, 0 g1 v2 running"),
    ] {
        let decision = decide_on(declared, &fixture(state));
        let deleted = decision.steps.iter().find_map(|step| match step {
            Step::Delete {
                place, generation, ..
            } => Some((place.clone(), *generation)),
            _ => None,
        });
        let pending_delete = decision
            .rollout_record
            .slots
            .iter()
            .flat_map(|(place, slot)| {
                let pending_delete = slot.workloads.iter().filter(|made| made.pending_delete);
                pending_delete.map(|made| (place.clone(), made.generation))
            });
        assert_eq!(
            pending_delete.collect::<Vec<_>>(),
            [deleted.expect("a delete")],
            "{state}"
        );
    }
}

/// The rollout record is updated to list the workloads that exist. Its `failure` is cleared once the app converges.
#[test]
fn the_record_is_rebuilt_and_tidied() {
    let seen =
        fixture("0 g3 v1 running healthy, 1 g0 v1 unfinished healthy, trial 0 g2 1h, record 1 g4");
    let rollout_record = decide_on("v1 x2", &seen).rollout_record;
    let made = |place: u32| -> Vec<u64> {
        let workloads = rollout_record.slots[&Place::Ordinal(place)]
            .workloads
            .iter();
        workloads.map(|made| made.generation).collect()
    };
    assert_eq!((made(0), made(1)), (vec![3], vec![0]));
    assert_eq!(
        (
            rollout_record.slots[&Place::FIRST].generation,
            rollout_record.slots[&Place::Ordinal(1)].generation
        ),
        (3, 4)
    );
    assert_eq!(
        rollout_record.decided,
        ["web-1-g0: not healthy", "replica 1: start generation 0"]
    );

    let mut healed = fixture("0 g0 v1 running healthy");
    healed.rollout_record.failure = Some(earlier_failure("v2"));
    assert_eq!(decide_on("v1 x1", &healed).rollout_record.failure, None);
    assert!(decide_on("v2 x1", &healed).rollout_record.failure.is_some());
}

#[test]
fn only_running_candidates_are_probed() {
    for (declared, state, expected) in [
        ("v1 x1", "0 g0 v1 running healthy", &[][..]),
        ("v1 x1", "0 g0 v1 running", &["web-0-g0"][..]),
        (
            "v1 x2",
            "0 g0 v1 running, 1 g0 v1 running soaking",
            &["web-0-g0", "web-1-g0"][..],
        ),
        (
            "v2 x1",
            "0 g0 v1 running healthy, 0 g1 v2 running",
            &["web-0-g1"][..],
        ),
        ("v2 x1", "0 g0 v1 running healthy, 0 g1 v2 moving", &[][..]),
        ("v2 x1", "0 g0 v1 running", &[][..]),
        ("v1 x1", "0 g0 v1 stopped", &[][..]),
    ] {
        let there = fixture(state);
        let spec = spec(declared);
        let asked = to_probe(&there.inputs(&spec));
        let asked: Vec<&str> = asked
            .iter()
            .map(|workload| workload.name.as_str())
            .collect();
        assert_eq!(asked, expected, "{declared}: {state}");
    }
}

/// A manually edited key or record can contain any generation number. It must not cause an overflow.
#[test]
fn the_highest_generation_does_not_overflow() {
    let there = fixture(&format!("record 0 g{}", u64::MAX));
    assert_eq!(decide_on("v1 x1", &there).next, Next::Again);
}
