//! Tests which app owns an instance. The instance's config keys decide first, then the rollout record, then the name.

use domain_spec::app::key;

use super::*;
use crate::store::rollout_record::{RolloutRecord, Slot, WorkloadRecord};

/// Builds an instance from text such as "web-g0 web 0 g0": its name, app, place and generation. With only a name, the
/// instance has no config, as when its member doesn't answer.
fn seen(words: &str) -> ListedInstance {
    let words: Vec<&str> = words.split(' ').collect();
    let config = match words.as_slice() {
        [_] => None,
        [_, app, place, generation] => Some(BTreeMap::from([
            (key::APP.to_owned(), (*app).to_owned()),
            (key::MEMBER.to_owned(), (*place).to_owned()),
            (key::GENERATION.to_owned(), generation[1..].to_owned()),
        ])),
        other => panic!("{other:?}"),
    };
    ListedInstance::running(words[0], Some("m1"), config)
}

/// Returns a rollout record with one workload of this name, at place 0 and generation 0.
fn record_with(name: &str) -> RolloutRecord {
    let made = WorkloadRecord {
        name: name.to_owned(),
        member: Some("m1".to_owned()),
        generation: 0,
        trial: None,
        pending_delete: false,
        uuid: None,
        root_pool: None,
        stop: None,
        unknown: Default::default(),
    };
    let slot = Slot {
        workloads: vec![made],
        ..Slot::default()
    };
    RolloutRecord {
        slots: BTreeMap::from([(Place::FIRST, slot)]),
        ..RolloutRecord::default()
    }
}

fn workloads(there: &[&str], rollout_record: &RolloutRecord) -> (Vec<String>, Vec<String>) {
    let seen: Vec<ListedInstance> = there.iter().map(|words| seen(words)).collect();
    let observation = of_app("web", &seen, &[], rollout_record);
    let name = |workload: &Workload| workload.name.clone();
    let ours = observation.workloads.iter().map(name).collect();
    (ours, observation.foreign.into_keys().collect())
}

/// An evacuation moves some instances and stops the others. A rollout must start none of them meanwhile. Incus sets the
/// config key `moves::ORIGIN` on a moved instance, but that key doesn't prove that an evacuation is in progress: it
/// stays set if the evacuated member leaves the cluster, or if the member's restore skips the instance.
#[test]
fn workloads_stopped_by_an_evacuation_are_not_reported_as_stopped() {
    for (origin, status, busy, expected) in [
        ("", MemberStatus::Online, "", Status::Stopped),
        ("", MemberStatus::Evacuated, "", Status::Evacuated),
        // An instance on a member with another status, such as Blocked, counts as stopped: Incus won't start it.
        ("", MemberStatus::Other, "", Status::Stopped),
        // Incus 6.0 reports a member as Online as soon as its restore begins.
        ("", MemberStatus::Online, "m1", Status::Evacuated),
        ("", MemberStatus::Online, "m2", Status::Stopped),
        ("m2", MemberStatus::Online, "m2", Status::Moving),
        ("m2", MemberStatus::Online, "", Status::Stopped),
        ("gone", MemberStatus::Online, "", Status::Stopped),
    ] {
        let mut stopped = seen("web-g0 web 0 g0");
        stopped.power = Power::Stopped;
        if let Some(config) = &mut stopped.config {
            config.insert(moves::ORIGIN.to_owned(), origin.to_owned());
        }
        let mut there = [stopped];
        assert!(moves::may_be_moving(&there));
        let mut members = [
            Member::with_status("m1", status),
            Member::with_status("m2", MemberStatus::Online),
        ];
        let busy = busy.split_whitespace().map(str::to_owned).collect();
        moves::mark(&mut there, &mut members, &busy);
        let observation = of_app("web", &there, &members, &RolloutRecord::default());
        let told = observation.workloads[0].status;
        assert_eq!(told, expected, "{origin:?}, {status:?}, {busy:?}");
    }
}

/// A copy made with `incus copy` has the workload's config keys, but belongs to the user and not to the app.
#[test]
fn manual_copies_are_foreign() {
    let check = |there: &[&str], record: &str, ours: &[&str], foreign: &[&str]| {
        let found = workloads(there, &record_with(record));
        assert_eq!(found.0, ours, "{there:?}");
        assert_eq!(found.1, foreign, "{there:?}");
    };
    let (original, copy) = ("web-g0 web 0 g0", "a web 0 g0");
    check(
        &[original, "web-0-g1 web 0 g1"],
        "",
        &["web-g0", "web-0-g1"],
        &[],
    );
    check(&[original, "web-g1 db 0 g0"], "", &["web-g0"], &["web-g1"]);
    // Instances of other apps aren't even listed as foreign, unless `web` could need their names.
    let unrelated = [original, "db-g0 db 0 g0", "webs-g0 webs 0 g0"];
    check(&unrelated, "", &["web-g0"], &[]);
    // If several instances have the same config keys, the one with the generated name (`web-g0`) is the workload.
    check(
        &[copy, original, "z web 0 g0"],
        "",
        &["web-g0"],
        &["a", "z"],
    );
    check(&[copy, "web-0-g0 web 0 g0"], "", &["web-0-g0"], &["a"]);
    // The name in the rollout record (`a`) takes priority over the generated name (`web-g0`).
    check(&[copy, original], "a", &["a"], &["web-g0"]);
    // A copy stays foreign even after the original or the record is gone.
    check(&[copy], "", &[], &["a"]);
    check(&[copy], "web-g0", &[], &["a"]);
    check(&[copy, "b web 0 g0"], "", &[], &["a", "b"]);
    // An instance whose name and keys have different generations is a copy, too.
    check(&["web-g1 web 0 g0"], "", &[], &["web-g1"]);
}

/// Incus lists instances on an unreachable member without config. Such an instance is a workload only if the rollout
/// record lists its name. Otherwise its owner is unknown.
#[test]
fn only_the_record_identifies_workloads_on_an_unreachable_member() {
    let there = [seen("web-g0"), seen("web-g1")];
    let observation = of_app("web", &there, &[], &record_with("web-g0"));
    let [workload] = observation.workloads.as_slice() else {
        panic!("{:?}", observation.workloads);
    };
    assert_eq!(
        (workload.name.as_str(), workload.status),
        ("web-g0", Status::Unknown)
    );
    assert_eq!(observation.unclear, BTreeSet::from(["web-g1".to_owned()]));
    assert!(observation.foreign.is_empty());
}

/// Adoption writes the instance's name into a config key, which identifies it even without the rollout record. A copy
/// inherits the key but has a different name, so the copy is foreign.
#[test]
fn an_adopted_instance_is_ours_only_under_its_original_name() {
    for (name, is_ours) in [("web-1", true), ("mine", false)] {
        let mut there = seen(&format!("{name} web 0 g0"));
        if let Some(config) = &mut there.config {
            config.insert(key::ADOPTED.to_owned(), "web-1".to_owned());
        }
        let observation = of_app("web", &[there], &[], &RolloutRecord::default());
        assert_eq!(observation.workloads.len(), usize::from(is_ours), "{name}");
        assert_eq!(observation.foreign.contains_key(name), !is_ours, "{name}");
    }
}

#[test]
fn a_late_create_with_the_name_of_a_deleted_workload_is_no_dispute() {
    for (pending_delete, disputes) in [(true, 0), (false, 1)] {
        let mut rollout_record = record_with("web-g0");
        let stored = &mut rollout_record
            .slots
            .entry(Place::FIRST)
            .or_default()
            .workloads[0];
        (stored.uuid, stored.pending_delete) = (Some("old".to_owned()), pending_delete);
        let mut late = seen("web-g0 web 0 g0");
        let config = late.config.get_or_insert_default();
        config.insert(UUID.to_owned(), "new".to_owned());
        let observation = of_app("web", &[late], &[], &rollout_record);
        assert_eq!(observation.disputes.len(), disputes);
        assert_eq!(observation.workloads.len(), 1 - disputes);
    }
}
