//! Tests how differences between a member and its spec are described, and in which order they are repaired.

use domain_fleet::member::{MemberSpec, State};
use domain_fleet::store::trust::TrustKind;

use crate::member::decide::decide;
use crate::member::decision::Decision;
use crate::member::drift::missing;
use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;
use crate::member::step::Step;

/// Asserts that `missing` reports the differences in `lacks`, and that the next decision prints as `expected`.
#[track_caller]
fn check(spec: &MemberSpec, observation: Observation, lacks: &[&str], expected: &str) {
    assert_eq!(missing(spec, &observation), lacks);
    assert_eq!(decision_text(spec, &observation), expected);
}

#[track_caller]
fn needs_no_repair(spec: &MemberSpec, observation: Observation) {
    check(spec, observation, &[], "joined");
}

fn without_key(key: &str) -> Observation {
    as_member(|member| {
        server_of(member).config.remove(key);
    })
}

fn set_key(observation: Observation, member: usize, key: &str, value: &str) -> Observation {
    changed(observation, |cluster| {
        let config = &mut server_of(&mut cluster.members[member]).config;
        config.insert(key.to_owned(), value.to_owned());
    })
}

fn on_linux() -> Observation {
    changed(complete(), |cluster| {
        remove_storage(cluster);
        for member in &mut cluster.members {
            server_of(member).incusos = false;
        }
    })
}

/// Returns a cluster whose pool is defined on `members`, but not created yet.
fn pending_on(members: &[&str]) -> Observation {
    changed(complete(), |cluster| {
        remove_storage(cluster);
        cluster.pools.push(Pool {
            has_refquota: true,
            name: "local".to_owned(),
            driver: "zfs".to_owned(),
            members: set(members),
            ..Pool::default()
        });
    })
}

const EVERYTHING: [&str; 6] = [
    "custom volume local/backups",
    "custom volume local/images",
    "custom volume local/logs",
    "storage.backups_volume = local/backups",
    "storage.images_volume = local/images",
    "storage.logs_volume = local/logs",
];

#[test]
fn daemon_volumes_are_created_before_their_keys_are_set() {
    let bare = no_volumes(complete());
    let without_logs_support = changed(bare.clone(), |cluster| {
        server_of(&mut cluster.members[1]).supports_logs_volume = false;
    });
    let without_one = changed(complete(), |cluster| {
        cluster
            .volumes
            .retain(|volume| (&*volume.member, &*volume.name) != ("b", "images"));
    });
    let in_a_project = changed(complete(), |cluster| {
        for volume in &mut cluster.volumes {
            if (&*volume.member, &*volume.name) == ("b", "logs") {
                volume.project = "web".to_owned();
            }
        }
    });
    let spec = spec();
    let create = |volume: &str| format!("fixing-up: create volume local/{volume} on b");
    let [backups, images, logs, backups_key, images_key, logs_key] = EVERYTHING;
    needs_no_repair(&spec, complete());
    check(&spec, bare, &EVERYTHING, &create("backups"));
    let lacks = [backups, images, backups_key, images_key];
    check(&spec, without_logs_support, &lacks, &create("backups"));
    check(&spec, without_one.clone(), &[images], &create("images"));
    check(&spec, in_a_project, &[logs], &create("logs"));
    let set_logs = "fixing-up: set storage.logs_volume of b";
    check(
        &spec,
        without_key("storage.logs_volume"),
        &[logs_key],
        set_logs,
    );
    let moved_on_purpose = set_key(without_one, 1, "storage.images_volume", "fast/images");
    needs_no_repair(&spec, moved_on_purpose);
    let waits = "waiting-for-host: member b does not answer the other members";
    check(&spec, as_member(|member| member.server = None), &[], waits);
}

/// IncusOS creates the cluster before its storage pool. A pool from the provider would make IncusOS skip its own pool.
#[test]
fn nothing_is_created_while_the_first_member_applies_its_seed() {
    let first = || Observation {
        cluster: Some(cluster_of(&["b"])),
        ..complete()
    };
    let bare = |cluster: &mut Cluster| {
        remove_storage(cluster);
        mark_initializing(cluster);
    };
    let waits = "initializing: the machine is still applying its seed";
    let lacks = [&["storage pool local"][..], &EVERYTHING].concat();
    check(&bootstrap(), changed(first(), bare), &lacks, waits);
    let with_storage = changed(first(), mark_initializing);
    check(&bootstrap(), with_storage, &[], waits);
    needs_no_repair(&bootstrap(), first());
}

/// On plain Linux, a pool is created only if `storage` is declared.
#[test]
fn a_pool_is_defined_on_each_member_and_then_created() {
    let declared = with(|spec| spec.storage = Some(storage("dir")));
    let lacks = [&["storage pool local"][..], &EVERYTHING].concat();
    let define = "fixing-up: define pool local on b";
    needs_no_repair(&spec(), on_linux());
    check(&declared, on_linux(), &lacks, define);
    check(&spec(), changed(complete(), remove_storage), &lacks, define);
    check(&spec(), pending_on(&["a"]), &lacks, define);
    let create = "fixing-up: create pool local";
    check(&spec(), pending_on(&["a", "b"]), &lacks, create);

    // The provider can't repair these differences, so it only reports them.
    let reports = |spec: &MemberSpec, observation, lacks: &[&str]| {
        let expected = format!("joined, without {}", lacks.join(", "));
        check(spec, observation, lacks, &expected);
    };
    reports(&spec(), pending_on(&["b"]), &lacks);
    let other_driver = "storage pool local with driver dir (it has zfs)";
    reports(&declared, complete(), &[other_driver]);
    let created_without_b = changed(complete(), |cluster| cluster.pools[0].members = set(&["a"]));
    reports(&spec(), created_without_b, &["storage pool local"]);
}

/// If another member listens on all addresses (`:8443`), the provider makes a newly joined member do the same.
#[test]
fn a_joiner_listens_everywhere_where_others_do() {
    let core = "core.https_address";
    let wide = || set_key(complete(), 0, core, ":8443");
    let lacks: &[&str] = &["core.https_address = :8443"];
    needs_no_repair(&spec(), complete());
    let widen = "fixing-up: set core.https_address of b";
    check(&spec(), wide(), lacks, widen);
    for own_address in [":8443", "192.168.9.2:8443", ""] {
        needs_no_repair(&spec(), set_key(wide(), 1, core, own_address));
    }
}

#[test]
fn member_settings_are_updated_in_one_step() {
    let declared = || {
        with(|spec| {
            spec.groups = Some(set(&["default", "gpu"]));
            spec.failure_domain = Some("rack-2".to_owned());
            spec.config = [
                ("user.x".to_owned(), "1".to_owned()),
                ("user.gone".to_owned(), String::new()),
            ]
            .into();
        })
    };
    let with_group = |observation| {
        changed(observation, |cluster| {
            cluster.groups = set(&["default", "gpu"])
        })
    };
    let as_declared = with_group(as_member(|member| {
        member.groups = set(&["default", "gpu"]);
        member.failure_domain = "rack-2".to_owned();
        member.config = [
            ("user.x".to_owned(), "1".to_owned()),
            ("user.own".to_owned(), "2".to_owned()),
        ]
        .into();
    }));
    let lacks = [
        "cluster group gpu",
        "groups default, gpu",
        "failure domain rack-2",
        "config user.x = 1",
    ];
    let create_group = "fixing-up: create cluster group gpu";
    check(&declared(), complete(), &lacks, create_group);
    let change = "fixing-up: change member b";
    check(&declared(), with_group(complete()), &lacks[1..], change);
    needs_no_repair(&declared(), as_declared.clone());
    let stale_key = changed(as_declared, |cluster| {
        let config = &mut cluster.members[1].config;
        config.insert("user.gone".to_owned(), "3".to_owned());
    });
    check(&declared(), stale_key, &["config user.gone = "], change);
    let decision = decide(&declared(), &with_group(complete()), &History::default());
    let expected = Step::ChangeMember {
        name: "b".to_owned(),
        groups: Some(set(&["default", "gpu"])),
        failure_domain: Some("rack-2".to_owned()),
        config: [("user.x".to_owned(), "1".to_owned())].into(),
    };
    assert_eq!(decision, Decision::Do(expected));
}

#[test]
fn a_metrics_certificate_is_trusted_again_after_the_join() {
    let declared = || with(|spec| spec.metrics_certificate = Some(metrics()));

    let lacks: &[&str] = &["trust in the metrics certificate"];
    let trust = "fixing-up: trust the metrics certificate of b";
    check(&declared(), complete(), lacks, trust);
    for kind in [TrustKind::Metrics, TrustKind::Client] {
        needs_no_repair(&declared(), trusting(complete(), "b-metrics", kind));
    }
}

#[test]
fn a_member_is_evacuated_and_restored_last() {
    let wants = |state| with(|spec| spec.state = Some(state));
    let evacuated = || as_member(|member| member.status = Status::Evacuated);
    let (empty, online) = (wants(State::Evacuated), wants(State::Online));
    needs_no_repair(&spec(), evacuated());
    needs_no_repair(&empty, evacuated());
    needs_no_repair(&online, complete());
    let (evacuate, restore) = ("fixing-up: evacuate b", "fixing-up: restore b");
    check(&empty, complete(), &["state evacuated"], evacuate);
    check(&online, evacuated(), &["state online"], restore);
    check(
        &empty,
        without_key("storage.logs_volume"),
        &["storage.logs_volume = local/logs", "state evacuated"],
        "fixing-up: set storage.logs_volume of b",
    );
}

#[test]
fn a_machine_outside_the_cluster_has_no_differences() {
    assert_eq!(missing(&spec(), &before()), [""; 0]);
    let nobody = Observation {
        cluster: None,
        ..before()
    };
    assert_eq!(missing(&spec(), &nobody), [""; 0]);
}

#[test]
fn the_logs_volume_of_a_member_with_instances_waits_for_an_evacuation() {
    let with_status = |status| {
        changed(without_key("storage.logs_volume"), |cluster| {
            cluster.members[1].instances = set(&["web-g0"]);
            cluster.members[1].status = status;
        })
    };
    let spec = MemberSpec {
        state: Some(State::Evacuated),
        ..spec()
    };
    assert_eq!(
        decision_text(&spec, &with_status(Status::Online)),
        "fixing-up: evacuate b"
    );
    assert_eq!(
        decision_text(&spec, &with_status(Status::Evacuated)),
        "fixing-up: set storage.logs_volume of b"
    );
}
