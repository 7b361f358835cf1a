//! The documents that the records lead to, and what an apply waits for.

use super::*;
use crate::inventory::{App, Device, Inventory, Placement, Record};
use crate::ownership::{Prior, Refusal};
use crate::status::{Condition, Report, Status};
use crate::wait::{Subject, Verdict};

fn record<T>(sequence: u64, settings: T) -> Stored<Record<T>> {
    stored(
        sequence,
        Record {
            owner: "us".to_owned(),
            declaration: json!("declared"),
            settings,
        },
    )
}

fn room(name: &str) -> crate::inventory::Labels {
    [("room".to_owned(), name.to_owned())].into()
}

/// Returns a published fleet in which `web` runs on `pi`, and not on `shed`.
fn fleet() -> Inventory {
    let mut fleet = Inventory::default();
    for (name, label) in [("pi", "garage"), ("shed", "garden")] {
        fleet.devices.insert(
            name.to_owned(),
            record(
                1,
                Device {
                    labels: room(label),
                    agent: None,
                },
            ),
        );
    }
    let web = App {
        placement: Placement::Labels(room("garage")),
        spec: spec_json(&[("web", "1", 8080)]),
    };
    fleet.apps.insert("web".to_owned(), record(3, web));
    publish(&mut fleet, 10);
    fleet
}

fn publish(fleet: &mut Inventory, sequence: u64) {
    for document in Vec::from_iter(fleet.outdated()) {
        fleet
            .documents
            .insert(document.device.clone(), stored(sequence, document));
    }
    assert_eq!(fleet.outdated().count(), 0);
}

fn contents(fleet: &Inventory, device: &str) -> (Vec<String>, Vec<String>) {
    let document = fleet.document(device).expect("a document");
    (
        document.apps.keys().cloned().collect(),
        document.removed.clone(),
    )
}

#[test]
fn an_app_follows_its_label_and_leaves_a_tombstone() {
    let (mut fleet, web) = (fleet(), vec!["web".to_owned()]);
    assert_eq!(
        (contents(&fleet, "pi"), contents(&fleet, "shed")),
        ((web.clone(), vec![]), (vec![], vec![]))
    );
    for (label, expected) in [("garden", (vec![], web.clone())), ("garage", (web, vec![]))] {
        fleet.devices.insert(
            "pi".to_owned(),
            record(
                4,
                Device {
                    labels: room(label),
                    agent: None,
                },
            ),
        );
        assert!(fleet.is_app_outdated("web"));
        publish(&mut fleet, 11);
        assert_eq!(contents(&fleet, "pi"), expected);
    }
}

#[test]
fn what_a_later_version_has_written_is_left_alone() {
    let mut fleet = fleet();
    fleet.apps.get_mut("web").expect("web").content = Content::Unreadable;
    fleet.devices.get_mut("shed").expect("shed").content = Content::Unreadable;
    let mut later = fleet.document("pi").expect("a document").clone();
    later.other.insert("later".to_owned(), json!(1));
    fleet.documents.insert("pi".to_owned(), stored(11, later));
    assert_eq!(fleet.outdated().count(), 0);
    assert_eq!(
        fleet.admit(Subject::App("web"), None, &Json::Null),
        Err(Refusal::Unreadable)
    );
}

#[test]
fn a_create_takes_over_only_the_same_declaration_and_never_its_owner() {
    let admit = |prior, declaration| fleet().admit(Subject::App("web"), prior, &json!(declaration));
    let them = Prior {
        owner: "them".to_owned(),
        revision: None,
    };
    assert_eq!(admit(None, "declared"), Ok(None));
    assert_eq!(admit(None, "other"), Err(Refusal::OtherOwner));
    assert_eq!(admit(Some(&them), "declared"), Err(Refusal::OtherOwner));
}

#[test]
fn conflicts_count_only_on_one_device() {
    let mut fleet = fleet();
    for (device, count) in [("shed", 0), ("pi", 2)] {
        let twin = App {
            placement: Placement::Device(device.to_owned()),
            spec: spec_json(&[("web", "2", 8080)]),
        };
        fleet.apps.insert("twin".to_owned(), record(4, twin));
        assert_eq!(fleet.problems(Some("twin")).len(), count, "{device}");
    }
    let large = App {
        placement: Placement::Device("shed".to_owned()),
        spec: json!("x".repeat(1 << 20)),
    };
    fleet.apps.insert("large".to_owned(), record(5, large));
    assert!(
        matches!(&fleet.problems(Some("large"))[..], [only] if only.contains("the limit is 1000 KiB"))
    );
}

#[test]
fn an_apply_waits_for_its_own_revision_and_for_a_persistent_failure() {
    let fleet = fleet();
    let verdict = |read: u64, revision, condition| {
        let apps = [(
            "web".to_owned(),
            Report {
                revision,
                condition,
            },
        )]
        .into();
        let status = Status {
            revision: Some(stored(read, ()).revision),
            apps,
            ..Status::default()
        };
        let mut fleet = fleet.clone();
        fleet.statuses.insert("pi".to_owned(), stored(1, status));
        Subject::App("web").verdict(&fleet, "pi", None)
    };
    assert_eq!(verdict(10, 3, Condition::SERVING), Verdict::Reached);
    assert_eq!(verdict(9, 3, Condition::SERVING), Verdict::Waiting(None));
    assert_eq!(verdict(10, 2, Condition::SERVING), Verdict::Waiting(None));
    assert_eq!(
        verdict(10, 3, Condition::failed("x", false)),
        Verdict::Waiting(Some("x".to_owned()))
    );
    assert_eq!(
        verdict(10, 3, Condition::failed("x", true)),
        Verdict::Failed("x".to_owned())
    );
}

#[test]
fn a_change_of_a_device_waits_only_for_the_apps_that_it_brings() {
    let mut fleet = fleet();
    let report = Report {
        revision: 3,
        condition: Condition::failed("x", true),
    };
    let status = Status {
        revision: Some(fleet.documents["pi"].revision),
        apps: [("web".to_owned(), report)].into(),
        ..Status::default()
    };
    fleet
        .statuses
        .insert("pi".to_owned(), stored(1, status.clone()));
    let verdict = |before| Subject::Device("pi").verdict(&fleet, "pi", Some(&before));
    assert_eq!(
        verdict(Status::default()),
        Verdict::Failed("app web: x".to_owned())
    );
    assert_eq!(verdict(status), Verdict::Reached);
}

#[test]
fn an_apply_repairs_a_restored_server_whose_clock_was_ahead() {
    let (mut restored, mut desired) = (fleet(), Desired::default());
    let mut write = |fleet: &mut Inventory, time| {
        fleet.apps.get_mut("web").expect("web").revision = stored(time, ()).revision;
        publish(fleet, time);
        desired.update("pi", fleet.documents.get("pi"), Cause::Event);
        let status = Status {
            refused: desired.refused.clone(),
            ..Status::default()
        };
        fleet
            .statuses
            .insert("pi".to_owned(), stored(time + 1, status));
        desired.apps["web"].revision
    };
    assert_eq!(
        [
            write(&mut fleet(), 9000),
            write(&mut restored, 3),
            write(&mut restored, 20)
        ],
        [9000, 9000, 20]
    );
}
