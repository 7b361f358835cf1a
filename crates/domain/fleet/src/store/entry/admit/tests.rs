//! Tests who may write the next revision of an app.

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::*;

fn entry(revision: u64, owner: &str, created: bool, deleted: bool) -> Entry {
    Entry {
        revision,
        spec: None,
        unread: None,
        resume_info: None,
        owner: owner.to_owned(),
        created: created.then_some(Moment(1)),
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: deleted.then_some(Moment(2)),
    }
}

#[test]
fn create_takes_over_only_unfinished_or_deleted_entries() {
    for (highest, expected) in [
        (None, Ok(1)),
        (Some(entry(3, "a", false, false)), Ok(4)),
        (Some(entry(3, "a", true, true)), Ok(4)),
        (Some(entry(3, "a", false, true)), Ok(4)),
        (Some(entry(3, "a", true, false)), Err(Refusal::OtherOwner)),
    ] {
        assert_eq!(admit_create(highest.as_ref()), expected, "{highest:?}");
    }
}

#[test]
fn a_change_needs_the_owner() {
    for (highest, expected) in [
        (None, Err(Refusal::Gone)),
        (Some(entry(3, "a", true, false)), Ok(4)),
        (Some(entry(3, "a", false, false)), Ok(4)),
        // After a destroy, finished or not, only the app's owner ("a") may still write a new revision.
        (Some(entry(3, "a", true, true)), Ok(4)),
        (Some(entry(3, "b", true, true)), Err(Refusal::OtherOwner)),
        (Some(entry(3, "b", true, false)), Err(Refusal::OtherOwner)),
    ] {
        assert_eq!(admit_change(highest.as_ref(), "a"), expected, "{highest:?}");
    }
}

#[test]
fn adoption_resumes_its_own_entry_or_takes_over_an_unfinished_one() {
    for (highest, expected) in [
        (None, Ok(1)),
        (Some(entry(3, "a", false, false)), Ok(4)),
        (Some(entry(3, "b", false, false)), Ok(4)),
        (Some(entry(3, "b", true, true)), Ok(4)),
        (Some(entry(3, "a", true, false)), Ok(4)),
        (Some(entry(3, "b", true, false)), Err(Refusal::OtherOwner)),
    ] {
        assert_eq!(
            admit_adoption(highest.as_ref(), "a"),
            expected,
            "{highest:?}"
        );
    }
}

/// An apply refuses existing workloads if the fleet project has no stored entry for their app.
#[test]
fn refuses_workloads_without_an_entry() {
    let alone = Workload::running("web-g0", Place::FIRST, None);
    let second = Workload::running("web-1-g4", Place::Ordinal(1), Some("m2"));
    let machine = Workload::running("web-m1-g2", Place::Machine("m1".to_owned()), Some("m1"));
    let by_hand = "web-g0".to_owned();
    let (never_finished, buried) = (entry(1, "a", false, false), entry(2, "a", true, true));
    let (one, three) = (vec![alone.clone()], vec![alone, second, machine]);
    for (highest, workloads, adopts, expected) in [
        (None, &vec![], vec![], ""),
        (None, &one, vec![], "web-g0"),
        (
            None,
            &three,
            vec![],
            "web-g0, web-1-g4 on m2, web-m1-g2 on m1",
        ),
        // An imported instance is accepted even though its app has no entry yet.
        (None, &one, vec![by_hand.clone()], ""),
        (
            None,
            &three,
            vec![by_hand],
            "web-1-g4 on m2, web-m1-g2 on m1",
        ),
        // Workloads left by an interrupted create or destroy are accepted, because their app still has an entry.
        (Some(never_finished), &one, vec![], ""),
        (Some(buried), &three, vec![], ""),
    ] {
        let told = match check_strays(highest.as_ref(), workloads, &adopts) {
            Ok(()) => String::new(),
            Err(Refusal::StrayWorkloads { workloads }) => workloads.join(", "),
            Err(other) => other.to_string(),
        };
        assert_eq!(told, expected, "{highest:?} {adopts:?}");
    }
}

/// A destroy must not stop a workload that Incus would refuse to delete.
#[test]
fn a_destroy_does_not_begin_with_protected_workloads() {
    let names = ["web-0-g0", "web-1-g0"];
    let mut observation = Observation {
        workloads: names
            .map(|name| Workload::running(name, Place::FIRST, None))
            .into(),
        ..Observation::default()
    };
    assert_eq!(check_protected(&observation), Ok(()));
    observation.protected.insert(names[1].to_owned());
    let refused = Refusal::Protected {
        workloads: vec![names[1].to_owned()],
    };
    assert_eq!(check_protected(&observation), Err(refused));
}

fn check_result(entry: Entry, has_record: bool) -> String {
    let standing = AdmissionState {
        app: "web",
        highest: Some(&entry),
        has_record,
    };
    let checked = standing.check("default");
    checked.map_or_else(|refusal| refusal.to_string(), |()| "may".to_owned())
}

/// The provider refuses to update or destroy an app if it can't parse the app's entry, or if agents run its rollouts.
#[test]
fn refuses_unreadable_and_agent_executed_entries() {
    let unread = |entry| Entry {
        unread: Some("unknown field `later`".to_owned()),
        ..entry
    };
    let agents = |entry| Entry {
        executor: Executor::Agent,
        ..entry
    };
    let not_read =
        "the profile app.web.r3 of the fleet project cannot be read: unknown field `later`";
    let not_ours = "the agents of the fleet manage the rollouts of this app";
    let recorded = true;
    for (entry, has_record, expected) in [
        (entry(3, "a", true, false), recorded, "may"),
        (unread(entry(3, "a", true, false)), recorded, not_read),
        (unread(entry(3, "a", true, false)), false, not_read),
        (unread(entry(3, "a", false, false)), false, not_read),
        (agents(entry(3, "a", true, false)), recorded, not_ours),
        (agents(entry(3, "a", false, false)), false, not_ours),
        // The app is being destroyed. The refusal lasts until the destroy has deleted the app's rollout record.
        (unread(entry(3, "a", true, true)), recorded, not_read),
        (agents(entry(3, "a", true, true)), recorded, not_ours),
        (unread(entry(3, "a", true, true)), false, "may"),
        (agents(entry(3, "a", true, true)), false, "may"),
    ] {
        assert_eq!(
            check_result(entry.clone(), has_record),
            expected,
            "{entry:?}"
        );
    }
    let nothing = AdmissionState {
        app: "web",
        highest: None,
        has_record: false,
    };
    assert_eq!(nothing.check("default"), Ok(()));
}

/// An app can't change its Incus project until it is destroyed.
#[test]
fn an_app_stays_in_its_project() {
    let of = |project: Option<&str>, created, deleted| Entry {
        project: project.map(str::to_owned),
        ..entry(3, "a", created, deleted)
    };
    let other = "its workloads are in the project other, and the provider is set to default";
    let recorded = true;
    for (entry, has_record, expected) in [
        (of(Some("default"), true, false), recorded, "may"),
        // An earlier provider version published this entry, so the entry names no project.
        (of(None, true, false), recorded, "may"),
        (of(Some("other"), true, false), recorded, other),
        (of(Some("other"), true, true), recorded, other),
        (of(Some("other"), false, false), recorded, other),
        // A fully created app still has workloads, even if its rollout record was lost.
        (of(Some("other"), true, false), false, other),
        // No workloads exist: the app is fully destroyed, or its creation stopped before the first workload.
        (of(Some("other"), true, true), false, "may"),
        (of(Some("other"), false, false), false, "may"),
    ] {
        assert_eq!(
            check_result(entry.clone(), has_record),
            expected,
            "{entry:?} {has_record}"
        );
    }
}
