//! The phases of an app, and the pauses between attempts.

use core::time::Duration;

use domain_spec::app::Health;

use super::*;
use crate::progress::Progress;
use crate::status::{Condition, Phase};

const WEB: &[(&str, &str, u16)] = &[("web", "1", 8080)];
const IDLE: Duration = Duration::from_secs(30);

struct Device {
    progress: Progress,
    observed: Vec<Observed>,
}

impl Device {
    fn new() -> Self {
        Self {
            progress: Progress::default(),
            observed: running("web", WEB),
        }
    }

    /// Returns whether the container is started again, and the condition of its app.
    fn look(&mut self, second: i64, is_healthy: bool) -> (bool, Condition) {
        let check = if is_healthy {
            Ok(())
        } else {
            Err("no answer".to_owned())
        };
        let starts = self.progress.observe(
            &self.observed[0],
            &Health::default(),
            check,
            Moment(second * 1000),
        );
        let mut reports = self
            .progress
            .reports(&desired(1, &[("web", spec_json(WEB))]), &self.observed);
        (starts, reports.remove("web").expect("a report").condition)
    }

    fn expect_phases(&mut self, story: &[(i64, bool, Phase)]) {
        for (second, is_healthy, phase) in story {
            assert_eq!(
                self.look(*second, *is_healthy).1.phase,
                *phase,
                "at {second} s"
            );
        }
    }
}

#[test]
fn a_container_serves_after_an_uninterrupted_healthy_time() {
    use Phase::{Serving, Starting};
    let mut device = Device::new();
    device.expect_phases(&[
        (0, true, Starting),
        (20, false, Starting),
        (21, true, Starting),
        (50, true, Starting),
        (51, true, Serving),
    ]);
    assert_eq!(device.progress.pause(IDLE, Moment(51_000)), IDLE);
    device.observed[0].restarts = 1;
    device.expect_phases(&[(52, true, Starting), (82, true, Serving)]);
}

#[test]
fn a_container_fails_at_its_deadline_or_after_three_misses() {
    use Phase::{Failed, Serving, Starting};
    Device::new().expect_phases(&[
        (0, false, Starting),
        (599, false, Starting),
        (600, false, Failed),
        (601, true, Failed),
        (631, true, Serving),
        (640, false, Serving),
        (650, false, Serving),
        (660, true, Serving),
        (670, false, Serving),
        (680, false, Serving),
        (690, false, Failed),
    ]);
}

#[test]
fn a_container_that_keeps_exiting_is_started_with_growing_pauses() {
    let mut device = Device::new();
    device.observed[0].state = State::Exited { code: 7 };
    let looks = Vec::from_iter((0..40).map(|second| (second, device.look(second, true))));
    let starts = Vec::from_iter(
        looks
            .iter()
            .filter(|(_, (starts, _))| *starts)
            .map(|(second, _)| *second),
    );
    assert_eq!(starts, [1, 4, 9, 18, 35]);
    let persistent = looks
        .iter()
        .find(|(_, (_, condition))| condition.is_persistent);
    assert_eq!(persistent.map(|(second, _)| *second), Some(19));
    device.observed[0].state = State::Running;
    device.expect_phases(&[(40, true, Phase::Failed), (70, true, Phase::Serving)]);
}

#[test]
fn a_failed_start_is_reported_until_the_container_serves_again() {
    let mut device = Device::new();
    device.observed[0].state = State::Exited { code: 0 };
    assert!(!device.look(0, true).0 && device.look(1, true).0);
    device
        .progress
        .record_failed_start(&device.observed[0], "the port is in use", Moment(1000));
    let failed = Condition::failed("container web is down: the port is in use", false);
    assert_eq!(device.look(2, true), (false, failed));
    assert!(device.look(3, true).0);
    device.observed[0].state = State::Running;
    device.expect_phases(&[(4, true, Phase::Starting), (34, true, Phase::Serving)]);
}

#[test]
fn a_new_document_ends_the_pause_of_a_failed_app() {
    let (mut progress, before) = (Progress::default(), desired(1, &[("web", spec_json(WEB))]));
    progress.record_attempt("web", Err("no image".to_owned()), Moment(0));
    progress.advance(&before, &before);
    assert!(!progress.is_due("web", Moment(999)) && progress.is_due("web", Moment(1000)));
    let after = desired(2, &[("web", spec_json(WEB))]);
    progress.advance(&before, &after);
    assert!(progress.is_due("web", Moment(0)));
    assert_eq!(
        progress.reports(&after, &[])["web"].condition,
        Condition::STARTING
    );
}

#[test]
fn an_exited_container_that_must_go_causes_no_busy_loop() {
    let mut device = Device::new();
    device.observed[0].state = State::Exited { code: 1 };
    device.look(0, true);
    let mut desired = desired(1, &[]);
    desired.update("pi", Some(&document(1, &[])), Cause::Snapshot);
    device.progress.retain(&desired, &device.observed);
    assert_eq!(device.progress.pause(IDLE, Moment(5000)), IDLE);
}

#[test]
fn a_corrected_app_gets_a_new_trial_and_so_does_a_changed_check() {
    use Phase::{Failed, Serving, Starting};
    let mut device = Device::new();
    device.expect_phases(&[(0, false, Starting), (600, false, Failed)]);
    let [before, after] = [1, 2].map(|sequence| desired(sequence, &[("web", spec_json(WEB))]));
    device.progress.advance(&before, &after);
    device.expect_phases(&[(601, true, Starting), (631, true, Serving)]);
    device.progress.advance(&before, &after);
    device.expect_phases(&[(632, true, Serving)]);

    let other = Health {
        min_healthy_time: Duration::ZERO,
        ..Health::default()
    };
    device.progress.observe(
        &device.observed[0],
        &other,
        Err("no answer".to_owned()),
        Moment(633_000),
    );
    assert_eq!(
        device.progress.reports(&after, &device.observed)["web"].condition,
        Condition::STARTING
    );
}
