//! What a device believes, and which steps it takes.

use super::*;
use crate::pass::{self, Step};

const WEB: &[(&str, &str, u16)] = &[("web", "1", 8080)];

fn steps(wanted: &[(&str, &str, u16)], observed: &[Observed]) -> Result<String, String> {
    let (desired, spec) = (desired(1, &[("web", spec_json(wanted))]), spec(wanted));
    let describe = |step: &Step<'_>| match step {
        Step::Stop(old) => format!("stop {}", old.name),
        Step::Remove(old) => format!("remove {}", old.name),
        Step::Create(name, _) => format!("create {name}"),
        Step::Start(_) => "start".to_owned(),
        Step::Inspect(_) => "inspect".to_owned(),
    };
    Ok(Vec::from_iter(
        pass::converge("web", &spec, &desired, observed)?
            .iter()
            .map(describe),
    )
    .join(", "))
}

#[test]
fn an_older_document_never_replaces_a_newer_one() {
    let mut desired = desired(5, &[("web", spec_json(WEB))]);
    for cause in [Cause::Event, Cause::Snapshot, Cause::Snapshot] {
        desired.update("pi", Some(&document(4, &[])), cause);
    }
    assert!(desired.spec("web").is_some());

    let mut after_data_loss = document(1, &[]);
    after_data_loss.revision.stored_at = Moment(99);
    desired.update("pi", Some(&after_data_loss), Cause::Event);
    assert!(desired.apps.is_empty());
}

#[test]
fn an_orphan_needs_two_complete_snapshots_in_a_row() {
    // S is a snapshot without the app, E an event without it, W an event with it, and F a failed read.
    for (reads, is_orphan) in [
        ("S", false),
        ("SS", true),
        ("SEE", false),
        ("SES", true),
        ("SFS", false),
        ("SFSS", true),
        ("SSWS", false),
        ("SWSS", true),
    ] {
        let mut desired = Desired::default();
        for (sequence, read) in (1..).zip(reads.chars()) {
            match read {
                'S' => desired.update("pi", Some(&document(sequence, &[])), Cause::Snapshot),
                'E' => desired.update("pi", Some(&document(sequence, &[])), Cause::Event),
                'W' => desired.update(
                    "pi",
                    Some(&document(sequence, &[("web", spec_json(WEB))])),
                    Cause::Event,
                ),
                _ => desired.update("pi", None, Cause::Snapshot),
            }
        }
        assert_eq!(desired.must_remove("web"), is_orphan, "{reads}");
    }
}

#[test]
fn a_malformed_entry_is_no_orphan_and_its_error_quotes_no_value() {
    let mut desired = Desired::default();
    let malformed = json!({ "containers": { "web": { "image": "web", "secrets": "hunter2" } } });
    for sequence in 1..4 {
        desired.update(
            "pi",
            Some(&document(sequence, &[("web", malformed.clone())])),
            Cause::Snapshot,
        );
    }
    assert!(!desired.must_remove("web"));
    assert_eq!(
        desired.apps["web"].spec,
        Err("a value has the wrong form".to_owned())
    );
}

#[test]
fn only_changed_containers_are_replaced() {
    let observed = running("web", &[("a", "1", 1), ("b", "1", 2), ("c", "1", 3)]);
    assert_eq!(
        steps(&[("a", "1", 1), ("b", "2", 2)], &observed).as_deref(),
        Ok("stop c, remove c, stop b, remove b, create b, start, inspect")
    );
}

#[test]
fn a_container_that_has_never_run_is_created_again() {
    let mut observed = running("web", WEB);
    observed[0].state = State::Created;
    assert_eq!(
        steps(WEB, &observed).as_deref(),
        Ok("stop web, remove web, create web, start, inspect")
    );
    observed[0].state = State::Exited { code: 0 };
    assert_eq!(steps(WEB, &observed).as_deref(), Ok(""));
}

#[test]
fn two_containers_can_swap_their_ports() {
    let observed = running("web", &[("a", "1", 1), ("b", "1", 2)]);
    assert_eq!(
        steps(&[("a", "1", 2), ("b", "1", 1)], &observed).as_deref(),
        Ok(
            "stop a, remove a, stop b, remove b, create a, start, inspect, create b, start, inspect"
        )
    );
}

#[test]
fn a_stopped_foreign_container_blocks_its_name_but_not_its_port() {
    let mut observed = running("other", &[("mine", "1", 8080)]);
    observed[0].app = None;
    assert!(steps(WEB, &observed).is_err_and(|error| error.contains("mine has port 8080/tcp")));
    observed[0].state = State::Exited { code: 0 };
    assert!(steps(WEB, &observed).is_ok());
    assert!(steps(&[("mine", "1", 1)], &observed).is_err());
}

#[test]
fn only_a_change_of_its_app_cancels_a_step_after_the_stop() {
    let (planned, observed) = (desired(1, &[("web", spec_json(WEB))]), running("web", WEB));
    let cancelled = |latest: &Desired, is_stopping| {
        [Step::Stop(&observed[0]), Step::Start("web")]
            .map(|step| step.is_cancelled("web", &planned, latest, is_stopping))
    };
    let mut other_change = desired(2, &[("db", spec_json(&[("db", "1", 5432)]))]);
    other_change.apps.extend(planned.apps.clone());
    assert_eq!(cancelled(&other_change, false), [false, false]);
    assert_eq!(cancelled(&planned, true), [true, false]);
    let own_change = desired(2, &[("web", spec_json(&[("web", "2", 8080)]))]);
    assert_eq!(cancelled(&own_change, false), [true, true]);
}
