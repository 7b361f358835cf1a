//! Tests that a file with `reload` changes in place, and returns after a failure.

use domain_spec::app::reload::{ObservedFiles, Reload, UNKNOWN_HASHES};
use domain_spec::app::{File, FileSource, Mode, Owner};

use super::services::service_fixture;
use super::*;
use crate::rollout::reload::Action;

const WRITE: &str = "replica 0: reload /b in generation 0, without a restart; again";
const REVERT: &str = "replica 0: restore the previous /b in generation 0; again";

/// Returns a spec with the files `/a` and `/b`, which reload. `/b` has this content.
fn with_file(image: &str, content: &str) -> AppSpec {
    let file = |text: &str| File {
        source: FileSource::Text(text.to_owned()),
        mode: Mode(0o644),
        owner: Owner::ROOT,
        reload: Some(Reload::Command(vec!["reload".to_owned()])),
        write_once: false,
    };
    let mut spec = spec(&format!("{image} x1 alone"));
    spec.files = [
        ("/a".to_owned(), file("same")),
        ("/b".to_owned(), file(content)),
    ]
    .into();
    spec
}

fn serving(status: &str) -> Fixture {
    with_old_files(&format!("0 g0 v1 {status} healthy @m1"))
}

fn with_old_files(workloads: &str) -> Fixture {
    let mut there = fixture_with("alone", workloads);
    let old = with_file("v1", "old");
    for workload in &mut there.observation.workloads {
        (workload.spec, workload.unsized_spec) = (old.hash(), old.unsized_hash());
        let files = ObservedFiles {
            hashes: old.file_hashes(),
            unfinished: Vec::new(),
        };
        there.observation.files.insert(workload.name.clone(), files);
    }
    there
}

/// Returns the state after the write of the new file, which has ended with `output`.
fn written(spec: &AppSpec, output: StepOutput) -> Fixture {
    let mut there = serving("running");
    let decision = decide(&there.inputs(spec));
    assert_eq!(summarize(&decision), WRITE);
    let step @ Step::Reload(reload) = &decision.steps[0] else {
        panic!("{decision:?}");
    };
    let files = there.observation.files.get_mut("web-0-g0");
    files.expect("files").unfinished.clone_from(&reload.files);
    there.memory.steps.record_success(step, output);
    there
}

/// Records a check that has had this result since `ago`.
fn check(there: &mut Fixture, probe: Probe, ago: Duration) {
    let Memory { steps, health, .. } = &mut there.memory;
    health.probes = [("web-0-g0".to_owned(), probe)].into();
    let since = Moment(NOW.0 - i64::try_from(ago.as_millis()).expect("a short time"));
    steps.reloads.record_probes(&health.probes, since);
}

#[test]
fn the_plan_says_whether_a_change_reloads_or_restarts() {
    let plan = |spec: &AppSpec, status| forecast::steps(&serving(status).inputs(spec)).join("; ");
    assert_eq!(plan(&with_file("v1", "old"), "running"), "");
    assert_eq!(
        plan(&with_file("v1", "new"), "running"),
        "replica 0: reload /b in generation 0, without a restart"
    );
    let mut private = with_file("v1", "new");
    private
        .files
        .values_mut()
        .for_each(|file| file.mode = Mode(0o600));
    for (spec, status) in [
        (with_file("v2", "new"), "running"),
        (private, "running"),
        (with_file("v1", "new"), "unfinished"),
    ] {
        let steps = plan(&spec, status);
        assert!(
            steps.contains("create generation 1") && !steps.contains("reload"),
            "{steps}"
        );
    }
}

#[test]
fn the_plan_lists_the_reload_of_each_replica() {
    let there = with_old_files("0 g0 v1 running healthy @m1, 1 g0 v1 running healthy @m1");
    let spec = AppSpec {
        files: with_file("v1", "new").files,
        ..spec("v1 x2 alone")
    };
    assert_eq!(
        forecast::steps(&there.inputs(&spec)),
        [0, 1].map(|at| format!("replica {at}: reload /b in generation 0, without a restart"))
    );
}

#[test]
fn new_files_stay_only_after_min_healthy_time() {
    let spec = with_file("v1", "new");
    let mut there = written(&spec, StepOutput::None);
    check(&mut there, Probe::Healthy, Duration::ZERO);
    assert_eq!(summarize(&decide(&there.inputs(&spec))), "wait 1s");
    let mut there = written(&spec, StepOutput::None);
    check(&mut there, Probe::Healthy, spec.health.min_healthy_time);
    assert_eq!(
        summarize(&decide(&there.inputs(&spec))),
        "replica 0: keep the new /b in generation 0; again"
    );
}

#[test]
fn the_check_proxy_stays_until_the_new_files_are_kept() {
    let spec = with_file("v1", "new");
    let mut there = written(&spec, StepOutput::None);
    let routed = service_fixture("v1 x1", "0 g0 v1 running healthy @m1", "").observation;
    let observation = &mut there.observation;
    (observation.service_state, observation.nics) = (routed.service_state, routed.nics);
    let nics = observation.nics.get_mut("web-0-g0");
    nics.expect("a NIC").check_port = Some(61_000);
    check(&mut there, Probe::Healthy, spec.health.min_healthy_time);
    assert_eq!(
        summarize(&decide(&there.inputs(&spec))),
        "replica 0: keep the new /b in generation 0; again"
    );

    there.observation.files = with_old_files("0 g0 v1 running healthy @m1")
        .observation
        .files;
    let kept = with_file("v1", "old");
    let steps = decide(&there.inputs(&kept)).steps;
    assert!(
        matches!(steps[..], [Step::SetCheckProxy { proxy: None, .. }]),
        "{steps:?}"
    );
}

#[test]
fn a_failed_command_a_failed_check_and_a_restart_revert_the_files() {
    let spec = with_file("v1", "new");
    let refused = written(&spec, StepOutput::ReloadFailed("exit 1".to_owned()));
    let mut sick = written(&spec, StepOutput::None);
    check(
        &mut sick,
        Probe::Unhealthy("500".to_owned()),
        spec.health.healthy_deadline,
    );
    let mut restarted = written(&spec, StepOutput::None);
    check(&mut restarted, Probe::Healthy, spec.health.min_healthy_time);
    restarted.observation.workloads[0].started_at = "later".to_owned();
    for (there, reason) in [(refused, "exit 1"), (sick, "500"), (restarted, "ended")] {
        let decision = decide(&there.inputs(&spec));
        assert_eq!(summarize(&decision), REVERT);
        let failure = decision.rollout_record.failure.as_ref().expect("a failure");
        assert!(
            failure.is_reload && failure.error.contains(reason),
            "{failure:?}"
        );
        // The next apply must not take the chance to upgrade the image.
        assert_eq!(decision.rollout_record.failed_image(), None);
    }
}

#[test]
fn a_reload_whose_check_keeps_failing_is_reverted_before_the_deadline() {
    let spec = with_file("v1", "new");
    let after = |checks: &[(bool, u64)]| {
        let mut there = written(&spec, StepOutput::None);
        for &(is_healthy, ago) in checks {
            let probe = if is_healthy {
                Probe::Healthy
            } else {
                Probe::Unhealthy("500".to_owned())
            };
            check(&mut there, probe, Duration::from_secs(ago));
        }
        summarize(&decide(&there.inputs(&spec)))
    };
    assert!(spec.health.healthy_deadline > Duration::from_secs(31));
    assert_eq!(after(&[(false, 29)]), "wait 1s");
    assert_eq!(after(&[(false, 31)]), REVERT);
    assert_eq!(after(&[(false, 31), (true, 5), (false, 1)]), "wait 1s");
}

#[test]
fn an_interrupted_reload_is_reverted_even_if_the_change_is_taken_back() {
    let (old, new) = (with_file("v1", "old"), with_file("v1", "new"));
    let mut there = written(&new, StepOutput::None);
    let cancelled = rollback(&there.inputs(&new)).expect("a decision");
    assert_eq!(summarize(&cancelled), REVERT);
    there.memory = Memory::default();
    let decision = decide(&there.inputs(&old));
    assert_eq!(summarize(&decision), REVERT);
    assert!(matches!(
        &decision.steps[0],
        Step::Reload(step) if matches!(&step.action, Action::Revert { hashes, .. } if hashes == UNKNOWN_HASHES)
    ));
    let unknown = ObservedFiles {
        hashes: UNKNOWN_HASHES.to_owned(),
        unfinished: Vec::new(),
    };
    there
        .observation
        .files
        .insert("web-0-g0".to_owned(), unknown);
    assert!(summarize(&decide(&there.inputs(&old))).starts_with("replica 0: reload /a, /b"));
}
