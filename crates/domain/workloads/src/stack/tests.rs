//! Tests the validation, admission and volume steps of stacks.

use std::collections::BTreeMap;

use domain_fleet::observation::{Member, MemberStatus, Observation};
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::{Entry, Executor};
use domain_spec::app::VolumeClass;
use domain_spec::app::declared::SpecError;
use domain_spec::stack::declared::{Declared, DeclaredVolume};
use domain_spec::stack::{SharedVolume, StackSpec};
use domain_spec::value::given::Given;
use domain_spec::value::issue::Issue;
use domain_spec::value::moment::Moment;

use super::observed::{Located, ObservedStack, ObservedVolume};
use super::{admit, step};

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

fn paths(issues: &[Issue]) -> Vec<String> {
    let path = |issue: &Issue| issue.to_string().split(':').next().map(str::to_owned);
    issues.iter().filter_map(path).collect()
}

/// Returns the stack `media` with the volume `library` of 100 bytes.
fn stack(member: &str) -> StackSpec {
    let library = SharedVolume {
        class: VolumeClass::Local,
        pool: Some("local".to_owned()),
        size: Some(100),
        owner: None,
        mode: None,
    };
    StackSpec {
        isolated: false,
        protection: Default::default(),
        allow_stop: false,
        moved_from: None,
        name: "media".to_owned(),
        member: Some(member.to_owned()),
        volumes: BTreeMap::from([("library".to_owned(), library)]),
    }
}

fn changed(change: impl FnOnce(&mut SharedVolume)) -> StackSpec {
    let mut spec = stack("m1");
    change(spec.volumes.get_mut("library").expect("the volume"));
    spec
}

fn library(member: &str) -> ObservedVolume {
    ObservedVolume {
        name: "stack.media.library".to_owned(),
        volume: "library".to_owned(),
        pool: "local".to_owned(),
        member: Some(member.to_owned()),
        size: Some(100),
        ..ObservedVolume::default()
    }
}

fn cluster(volumes: &[ObservedVolume]) -> ObservedStack {
    let member = |name| Member::with_status(name, MemberStatus::Online);
    ObservedStack {
        volumes: volumes.to_vec(),
        members: ["m1", "m2", "m3"].map(member).into(),
        ..ObservedStack::default()
    }
}

fn entry(spec: StackSpec) -> Entry<StackSpec> {
    Entry {
        revision: 3,
        spec: Some(spec),
        unread: None,
        owner: "me".to_owned(),
        created: Some(Moment(1)),
        applied: None,
        executor: Executor::Provider,
        project: Some("default".to_owned()),
        deleted: None,
        resume_info: None,
    }
}

#[test]
fn every_wrong_attribute_is_refused_at_once() {
    let wrong = DeclaredVolume {
        class: known("fast"),
        pool: known(""),
        size: known("big"),
        owner: known("www-data"),
        mode: known("rwx"),
    };
    let replicated = DeclaredVolume {
        class: known("replicated"),
        ..DeclaredVolume::default()
    };
    let long = "x".repeat(48);
    let volumes = [
        ("a", wrong),
        ("b_", replicated),
        (&long, DeclaredVolume::default()),
    ];
    let declared = Declared {
        isolated: Given::Absent,
        protection: Default::default(),
        allow_stop: Given::Absent,
        name: known("Media-Library"),
        member: known("m 1"),
        volumes: Given::Known(
            volumes
                .map(|(name, one)| (name.to_owned(), Given::Known(one)))
                .into(),
        ),
    };
    let Err(SpecError::Refused(issues)) = declared.spec() else {
        panic!("it was accepted");
    };
    let mut expected = vec!["name".to_owned(), "member".to_owned()];
    expected.extend(
        ["class", "pool", "size", "owner", "mode"].map(|name| format!("volumes[\"a\"].{name}")),
    );
    expected.extend(["b_", &long, &long].map(|name| format!("volumes[{name:?}]")));
    assert_eq!(paths(&issues), expected);
}

#[test]
fn a_stored_stack_keeps_its_format() {
    let text = r#"{"name":"media","member":"m1","volumes":{"library":{"class":"local","pool":"local","size":100,"owner":{"uid":33,"gid":34},"mode":509}}}"#;
    let spec = changed(|one| (one.owner, one.mode) = ("33:34".parse().ok(), "0775".parse().ok()));
    assert_eq!(serde_json::to_string(&spec).expect("JSON"), text);
}

#[test]
fn a_finished_stack_belongs_to_its_owner() {
    let finished = entry(stack("m1"));
    let unfinished = Entry {
        created: None,
        ..finished.clone()
    };
    let destroyed = Entry {
        deleted: Some(Moment(2)),
        ..finished.clone()
    };
    let unread = Entry {
        spec: None,
        ..finished.clone()
    };
    for (highest, owner, project, next) in [
        (None, None, "default", Some(1)),
        (None, Some("me"), "default", None),
        (Some(&finished), Some("me"), "default", Some(4)),
        (Some(&finished), Some("me"), "other", None),
        (Some(&finished), Some("you"), "default", None),
        (Some(&finished), None, "default", None),
        (Some(&unfinished), None, "default", Some(4)),
        (Some(&destroyed), None, "other", Some(4)),
        (Some(&unread), Some("me"), "default", None),
    ] {
        let admitted = admit::next_revision("media", highest, owner, project);
        assert_eq!(admitted.ok(), next, "{highest:?} {owner:?} {project}");
    }
}

#[test]
fn a_new_stack_goes_to_its_volumes_or_to_the_open_member_with_the_fewest_units() {
    let declared = StackSpec {
        member: None,
        ..stack("")
    };
    let mut fleet = Fleet::default();
    fleet.stacks.insert("other".to_owned(), entry(stack("m1")));
    let mut members = Observation {
        members: cluster(&[]).members,
        load: BTreeMap::from([("m2".to_owned(), 5), ("m3".to_owned(), 9)]),
        ..Observation::default()
    };
    let choose = |volumes: &[ObservedVolume], members: &Observation| {
        admit::choose_member(
            &declared,
            &cluster(volumes),
            &fleet,
            members,
            &fleet.stacks_by_member(),
        )
        .ok()
        .flatten()
    };
    assert_eq!(choose(&[], &members).as_deref(), Some("m2"));
    assert_eq!(choose(&[library("m1")], &members).as_deref(), Some("m1"));
    assert_eq!(choose(&[library("m1"), library("m3")], &members), None);
    members.members[1].status = MemberStatus::Offline;
    assert_eq!(choose(&[], &members).as_deref(), Some("m3"));
    members.members[2].schedulable = false;
    assert_eq!(choose(&[], &members).as_deref(), Some("m1"));
}

#[test]
fn a_stack_changes_its_member_only_if_nothing_stays_behind() {
    let on_m1 = || {
        vec![Located {
            name: "db".to_owned(),
            member: Some("m1".to_owned()),
        }]
    };
    let replicated = ObservedVolume {
        member: None,
        ..library("")
    };
    for (observed, refusal) in [
        (cluster(&[]), None),
        (cluster(&[library("m1")]), Some("has volumes")),
        (cluster(&[replicated]), Some("has volumes")),
        (
            ObservedStack {
                app_volumes: on_m1(),
                ..cluster(&[])
            },
            Some("has volumes"),
        ),
        (
            ObservedStack {
                workloads: on_m1(),
                ..cluster(&[])
            },
            Some("has workloads"),
        ),
    ] {
        let issue = admit::check_move(&stack("m2"), Some(&stack("m1")), &observed);
        let expected = refusal.map(|why| format!("Stack media {why}, so it can't move to m2"));
        assert_eq!(issue.map(|issue| issue.summary), expected);
    }
}

#[test]
fn a_move_to_a_misspelled_member_names_the_members() {
    let observed = cluster(&[library("m1")]);
    let issue = admit::check_move(&stack("n2"), Some(&stack("m1")), &observed).expect("refused");
    assert_eq!(issue.summary, "The member n2 does not exist");
    assert!(issue.detail.contains("m1, m2"), "{}", issue.detail);
}

#[test]
fn an_existing_volume_grows_and_changes_its_owner_only_as_declared() {
    let owned = ObservedVolume {
        owner: "33:0".parse().ok(),
        ..library("m1")
    };
    for (spec, volume, steps) in [
        (stack("m1"), owned.clone(), vec![]),
        (
            changed(|one| one.owner = "33".parse().ok()),
            owned.clone(),
            vec![],
        ),
        (
            changed(|one| one.owner = "34".parse().ok()),
            owned.clone(),
            vec!["set the owner of volume library"],
        ),
        (
            changed(|one| one.size = Some(200)),
            owned,
            vec!["resize volume library"],
        ),
        (stack("m1"), library("m2"), vec!["create volume library"]),
    ] {
        let found = step::steps(&spec, &cluster(&[volume]));
        assert_eq!(Vec::from_iter(found.iter().map(ToString::to_string)), steps);
    }
}

#[test]
fn changes_that_an_existing_volume_cannot_take_are_refused() {
    let observed = ObservedStack {
        version_without_sftp: Some("6.0.4".to_owned()),
        ..cluster(&[library("m1")])
    };
    for (spec, attribute) in [
        (changed(|one| one.size = Some(99)), "size"),
        (changed(|one| one.pool = Some("tank".to_owned())), "pool"),
        (changed(|one| one.class = VolumeClass::Replicated), "class"),
        (changed(|one| one.owner = "33".parse().ok()), "owner"),
        (changed(|one| one.mode = "775".parse().ok()), "mode"),
    ] {
        let issues = admit::check_change(&spec, Some(&stack("m1")), &observed);
        assert_eq!(
            paths(&issues),
            [format!("volumes[\"library\"].{attribute}")]
        );
    }
}

#[test]
fn a_destroy_deletes_no_copy() {
    let backup = ObservedVolume {
        pool: "backup".to_owned(),
        ..library("m1")
    };
    let observed = cluster(&[backup, library("m1"), library("m2")]);
    assert_eq!(step::to_delete(&stack("m1"), &observed), [&library("m1")]);
}
