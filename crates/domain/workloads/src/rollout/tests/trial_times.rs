//! Tests how long a trial takes, for each kind of change.

use domain_spec::app::{Check, Kind};

use super::*;

/// Parses a state in which the image `v1+` is `v1` with other settings.
fn state(words: &str) -> Fixture {
    let mut fixture = fixture(words);
    let observation = &mut fixture.observation;
    for workload in &observation.workloads {
        let image = workload.image.trim_end_matches('+').to_owned();
        observation.base_images.insert(workload.name.clone(), image);
    }
    fixture
}

/// Returns the seconds of the last workload's trial, with a check and with `running`.
fn seconds(fixture: &Fixture, edit: impl Fn(&mut AppSpec)) -> [u64; 2] {
    [Check::Tcp { port: 80 }, Check::Running {}].map(|check| {
        let mut spec = spec("v1 x1");
        (spec.health.check, spec.health.is_time_declared) = (check, false);
        edit(&mut spec);
        let workload = fixture.observation.workloads.last().expect("a workload");
        fixture.inputs(&spec).trial_time(workload).as_secs()
    })
}

const NEW_IMAGE: &str = "0 g0 v1 running healthy, 0 g1 v2 running";
const NEW_SETTINGS: &str = "0 g0 v1 running healthy, 0 g1 v1+ running";
const REPLACED: &str = "0 g0 v1 running healthy, 0 g1 v1 running";
const RESTARTED: &str = "0 g0 v1 running, record 0 serving g0";
const FIRST: &str = "0 g0 v1 running";

#[test]
fn the_trial_fits_the_change() {
    for (words, expected) in [
        (NEW_IMAGE, [30, 30]),
        (NEW_SETTINGS, [1, 5]),
        (FIRST, [1, 5]),
        (REPLACED, [0, 1]),
        (RESTARTED, [0, 1]),
        // Another replica is no predecessor.
        ("0 g0 v1 running healthy, 1 g1 v2 running", [1, 5]),
        // An apply that starts a crashed candidate records it as serving, although its trial is open.
        (&format!("{NEW_IMAGE}, record 0 serving g1"), [30, 30]),
        (&format!("{NEW_IMAGE}, doomed 0 g0"), [30, 30]),
        ("0 g0 v1 lost, 0 g1 v2 running, record 0 serving g1", [0, 1]),
    ] {
        assert_eq!(seconds(&state(words), |_| ()), expected, "{words}");
    }
}

#[test]
fn a_moved_tag_or_an_unknown_image_counts_as_a_new_image() {
    let mut fixture = state(REPLACED);
    let images = &mut fixture.observation.base_images;
    images.insert("web-0-g1".to_owned(), "moved".to_owned());
    assert_eq!(seconds(&fixture, |_| ()), [30, 30]);
    fixture.observation.base_images.clear();
    assert_eq!(seconds(&fixture, |_| ()), [30, 30]);
}

#[test]
fn a_declared_time_holds_for_each_change_and_caps_a_restart() {
    for declared in [0, 8, 30, 90] {
        let declare = |spec: &mut AppSpec| {
            spec.health.min_healthy_time = Duration::from_secs(declared);
            spec.health.is_time_declared = declared == 30;
        };
        for words in [NEW_IMAGE, NEW_SETTINGS, FIRST] {
            assert_eq!(seconds(&state(words), declare), [declared; 2], "{words}");
        }
        assert_eq!(seconds(&state(RESTARTED), declare), [0, declared.min(1)]);
    }
}

#[test]
fn a_workload_without_a_check_gets_the_time_to_boot_before_it_takes_over() {
    let as_vm = |spec: &mut AppSpec| spec.workload.kind = Kind::Vm;
    assert_eq!(seconds(&state(FIRST), as_vm), [1, 30]);
    assert_eq!(seconds(&state(REPLACED), as_vm), [0, 30]);
    assert_eq!(seconds(&state(RESTARTED), as_vm), [0, 1]);
    let with_service = |spec: &mut AppSpec| {
        spec.service = Some(domain_spec::service::Service {
            ports: Vec::new(),
            drain: Duration::ZERO,
            address: None,
        });
    };
    assert_eq!(seconds(&state(NEW_SETTINGS), with_service), [1, 30]);
    assert_eq!(seconds(&state(FIRST), with_service), [1, 5]);
}

#[test]
fn a_new_agent_always_takes_the_whole_time() {
    let as_agent = |spec: &mut AppSpec| spec.r#type = AppType::Agent;
    assert_eq!(seconds(&state(NEW_SETTINGS), as_agent), [30, 30]);
}

#[test]
fn a_restarted_program_that_exits_soon_after_its_trial_is_not_started_for_ever() {
    let fixture = state("0 g0 v1 stopped soaking kept, record 0 serving g0");
    let spec = spec("v1 x1");
    let slots = slot::all(&fixture.inputs(&spec));
    assert!(
        matches!(
            &slots[0].1,
            Slot::OnTrial {
                trial: Trial::Failed(_),
                ..
            }
        ),
        "{slots:?}"
    );
}

#[test]
fn the_pause_between_failed_checks_doubles_up_to_a_second() {
    check(
        "
        v1 x1 | 0 g0 v1 running sick, trial 0 g0 0s    | wait 100ms
        v1 x1 | 0 g0 v1 running sick, trial 0 g0 400ms | wait 400ms
        v1 x1 | 0 g0 v1 running sick, trial 0 g0 9s    | wait 1s
        ",
    );
}
