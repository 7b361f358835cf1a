//! Tests the issues that preflight finds, and their attributes.

mod changed_mounts;
mod container;
mod dry_run;
mod exclusive;
mod image_volumes;
mod projects;
mod protected;
mod returning;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::{ClusterInstance, Pool};
use domain_fleet::observation::{ListedInstance, Member, MemberStatus, ObservedVolume, of_app};
use domain_spec::app::device::Devices;
use domain_spec::app::noun::Noun;
use domain_spec::app::place::Place;
use domain_spec::app::{AppType, Placement, Replicas, Volume, VolumeClass};
use domain_spec::image::{Image, ImageReference};

use super::*;

fn spec(r#type: AppType, replicas: Replicas) -> AppSpec {
    let image = Image {
        digest: None,
        ..Image::local(ImageReference::Alias("app/v1".to_owned()))
    };
    AppSpec::new("web", r#type, replicas, image)
}

fn stateless(count: u32) -> AppSpec {
    spec(AppType::GenericStateless, Replicas::Count(count))
}

fn exclusive(count: u32) -> AppSpec {
    spec(AppType::GenericExclusive, Replicas::Count(count))
}

fn volume(class: VolumeClass, pool: Option<&str>) -> Volume {
    Volume {
        class,
        pool: pool.map(str::to_owned),
        ..Volume::local("/data")
    }
}

/// Returns an exclusive app that declares `volume` under the name `data`.
fn with_data(volume: Volume) -> AppSpec {
    let mut declared = exclusive(1);
    declared.volumes.insert("data".to_owned(), volume);
    declared
}

/// Returns the existing storage volume of [`with_data`].
fn data_volume(pool: &str, member: &str) -> ObservedVolume {
    ObservedVolume {
        name: "web-data".to_owned(),
        pool: pool.to_owned(),
        member: Some(member.to_owned()),
        place: Place::FIRST,
        volume: "data".to_owned(),
        size: None,
        owner: None,
        is_new: false,
        is_detached: false,
        instance: None,
    }
}

fn device(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
    let setting = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    settings.iter().map(setting).collect()
}

fn proxy(listen: &str) -> BTreeMap<String, String> {
    device(&[
        ("type", "proxy"),
        ("listen", listen),
        ("connect", "tcp:127.0.0.1:80"),
    ])
}

/// Returns the facts of a cluster that accepts any app.
fn facts() -> Facts {
    let pool = |driver: &str| Pool {
        has_refquota: false,
        driver: driver.to_owned(),
        is_ready: true,
    };
    Facts {
        project: "default".to_owned(),
        project_config: Some(BTreeMap::new()),
        profiles: BTreeMap::from([("default".to_owned(), Devices::new())]),
        profile_config: BTreeMap::new(),
        volume_name_length: None,
        pools: BTreeMap::from([
            ("local".to_owned(), pool("zfs")),
            ("shared".to_owned(), pool("ceph")),
        ]),
        storage_pool: "local".to_owned(),
        shared_pool: Some("shared".to_owned()),
        groups: Some(BTreeSet::from(["default".to_owned()])),
        networks: BTreeMap::new(),
        ..Facts::default()
    }
}

fn members(names: &[&str]) -> Vec<Member> {
    let member = |name: &&str| Member::with_status(name, MemberStatus::Online);
    names.iter().map(member).collect()
}

fn issue_texts(spec: &AppSpec, facts: &Facts, seen: &[ListedInstance]) -> Vec<String> {
    let rollout_record = RolloutRecord::default();
    let observation = of_app("web", seen, &members(&["n1", "n2"]), &rollout_record);
    let issues = check(spec, Noun::App, facts, &observation, &rollout_record);
    issues.iter().map(ToString::to_string).collect()
}

fn expect(spec: &AppSpec, facts: &Facts, parts: &[&str]) {
    let told = issue_texts(spec, facts, &[]);
    assert_eq!(told.len(), parts.len(), "{told:#?}");
    for (told, part) in told.iter().zip(parts) {
        assert!(told.contains(part), "{part}: {told}");
    }
}

/// The preflight reports at once everything that the declaration names and the cluster lacks.
#[test]
fn referenced_objects_must_exist() {
    expect(&stateless(2), &facts(), &[]);
    let mut gone = facts();
    gone.project_config = None;
    expect(
        &stateless(2),
        &gone,
        &["The project \"default\" does not exist"],
    );

    let mut declared = exclusive(1);
    declared.workload.profiles = Some(vec!["default".to_owned(), "gpu".to_owned()]);
    declared.workload.devices.insert(
        "data".to_owned(),
        device(&[("type", "disk"), ("pool", "fast")]),
    );
    declared.placement = Some(Placement::in_group("edge"));
    let replicated = |pool| volume(VolumeClass::Replicated, pool);
    declared.volumes = BTreeMap::from([
        ("a".to_owned(), replicated(Some("local"))),
        ("b".to_owned(), replicated(None)),
    ]);
    let mut poor = facts();
    (poor.shared_pool, poor.storage_pool) = (None, "none".to_owned());
    expect(
        &declared,
        &poor,
        &[
            "workload.profiles[1]: The profile \"gpu\" does not exist",
            "workload.devices[\"data\"][\"pool\"]: The storage pool \"fast\" does not exist",
            "volumes[\"a\"].pool: The pool of a replicated volume is not shared",
            "volumes[\"b\"].class: There is no pool for replicated volumes",
            "placement.group: The cluster group \"edge\" does not exist",
        ],
    );
    // Unlike an app with replicated volumes, an app without volumes needs `storage_pool` for its root disk.
    expect(
        &stateless(1),
        &poor,
        &["The storage pool \"none\" does not exist. The workload needs it for the root disk"],
    );
    let mut pending = facts();
    pending.pools.insert("local".to_owned(), Pool::default());
    expect(
        &stateless(1),
        &pending,
        &["The storage pool \"local\" is not ready"],
    );
    // If a profile has a root disk, the provider's `storage_pool` is not needed.
    let root = device(&[("type", "disk"), ("path", "/"), ("pool", "shared")]);
    pending.profiles.insert(
        "default".to_owned(),
        Devices::from([("root".to_owned(), root)]),
    );
    expect(&stateless(1), &pending, &[]);
}

/// The project's `limits.memory` must fit the old and the new workload, because Incus also counts stopped instances.
#[test]
fn a_project_must_have_memory_for_two_generations() {
    let with = |memory: &str| BTreeMap::from([("limits.memory".to_owned(), memory.to_owned())]);
    let mut declared = exclusive(1);
    declared.workload.config = with("2GiB");
    for (most, expected) in [
        ("4GiB", None),
        (
            "3GiB",
            Some(
                "Its `limits.memory` is 3072 MiB, 2048 MiB are taken, and 2048 MiB more are needed",
            ),
        ),
    ] {
        let there = Facts {
            project_config: Some(with(most)),
            instances: vec![ClusterInstance {
                name: "web-g0".to_owned(),
                project: "default".to_owned(),
                limits: with("2GiB"),
                ..ClusterInstance::default()
            }],
            ..facts()
        };
        let told = issue_texts(&declared, &there, &[workload("web-g0", "other")]);
        let is_told = |expected: &str| told.iter().any(|told| told.contains(expected));
        assert_eq!(told.is_empty(), expected.is_none(), "{most}: {told:?}");
        assert!(expected.is_none_or(is_told), "{most}: {told:?}");
    }
}

/// A project's limits must cover its existing instances and all workloads that the rollout will add.
#[test]
fn a_project_must_have_room() {
    let limited = |limit: &str, most: &str, there: usize| {
        let limits = BTreeMap::from([(limit.to_owned(), most.to_owned())]);
        let instances = (0..there).map(|number| ClusterInstance {
            name: format!("other{number}"),
            project: "default".to_owned(),
            ..ClusterInstance::default()
        });
        Facts {
            project_config: Some(limits),
            instances: instances.collect(),
            ..facts()
        }
    };
    for (limit, most, there, fits) in [
        ("limits.instances", "4", 2, true),
        ("limits.instances", "3", 2, false),
        ("limits.containers", "3", 2, false),
        ("limits.virtual-machines", "0", 2, true),
        ("limits.instances", "", 9, true),
    ] {
        let parts: &[&str] = if fits {
            &[]
        } else {
            &["replicas: The project \"default\" has no room for the app"]
        };
        expect(&stateless(2), &limited(limit, most, there), parts);
    }
    let old = workload("web-g0", "other");
    let told = issue_texts(&stateless(1), &limited("limits.instances", "1", 1), &[old]);
    assert!(
        told[0].contains("the new generation is created before the old one is deleted"),
        "{told:?}"
    );
}

fn workload(name: &str, spec: &str) -> ListedInstance {
    let key = |key: &str, value: &str| (format!("user.homelab-ops.{key}"), value.to_owned());
    let keys = [key("app", "web"), key("generation", "0"), key("spec", spec)];
    ListedInstance::running(name, Some("n1"), Some(keys.into()))
}

/// The names of the next workloads must be free. The error says who owns the instance that has such a name.
#[test]
fn reports_instance_names_in_use() {
    let mut theirs = workload("web-1-g0", "");
    theirs.config = Some(BTreeMap::from([(
        "user.homelab-ops.app".to_owned(),
        "web-1".to_owned(),
    )]));
    let mut by_hand = workload("web-0-g0", "");
    by_hand.config = Some(BTreeMap::new());
    let all = issue_texts(&stateless(2), &facts(), &[theirs, by_hand.clone()]);
    assert_eq!(all.len(), 2, "{all:#?}");
    assert!(
        all[0].contains("web-0-g0 is taken. It was not made by this provider"),
        "{all:#?}"
    );
    assert!(
        all[1].contains("web-1-g0 is taken. It carries the keys of app \"web-1\""),
        "{all:#?}"
    );
    // The next name, `web-g1`, may be taken if `web-g0` is up to date, because no new workload is created.
    by_hand.name = "web-g1".to_owned();
    let same = workload("web-g0", &stateless(1).hash());
    assert_eq!(
        issue_texts(&stateless(1), &facts(), &[same, by_hand.clone()]),
        [""; 0]
    );
    let old = workload("web-g0", "other");
    assert_eq!(
        issue_texts(&stateless(1), &facts(), &[old, by_hand]).len(),
        1
    );
}

/// Incus refuses instance names with a dot, so the app could never run on this member.
#[test]
fn invalid_member_name_is_reported_with_a_rename_command() {
    let declared = spec(AppType::GenericStateless, Replicas::PerNode);
    let rollout_record = RolloutRecord::default();
    let observation = of_app("web", &[], &members(&["M1.lan", "n2"]), &rollout_record);
    let issues = check(
        &declared,
        Noun::App,
        &facts(),
        &observation,
        &rollout_record,
    );
    let [issue] = issues.as_slice() else {
        panic!("{issues:#?}");
    };
    assert!(issue.summary.contains("\"M1.lan\""), "{issue}");
    let rename = "`incus cluster rename M1.lan m1`";
    assert!(issue.detail.contains(rename), "{issue}");
}

/// An instance name has at most 63 characters, and must still fit when the generation number gains digits.
#[test]
fn names_of_machines_leave_room_for_generations() {
    let mut declared = spec(AppType::GenericStateless, Replicas::PerNode);
    declared.name = "a".repeat(53);
    expect(&declared, &facts(), &[]);
    declared.name = "a".repeat(54);
    expect(
        &declared,
        &facts(),
        &[
            "name: The names of the app and of machine n1 are too long together",
            "name: The names of the app and of machine n2 are too long together",
        ],
    );
}

/// The pool of an existing volume can't change, whether through `pool`, the class or the provider's default.
#[test]
fn data_stays_in_its_pool() {
    let elsewhere = "This change would leave a volume's data behind";
    let cases = [
        (VolumeClass::Local, None, "local", None),
        (VolumeClass::Local, Some("local"), "local", None),
        (VolumeClass::Local, Some("old"), "old", None),
        (VolumeClass::Local, None, "old", Some("class")),
        (VolumeClass::Local, Some("local"), "old", Some("pool")),
        (VolumeClass::Replicated, None, "local", Some("class")),
        (VolumeClass::Local, None, "shared", Some("class")),
    ];
    for (class, pool, there, refused_at) in cases {
        let declared = with_data(volume(class, pool));
        let mut facts = facts();
        facts
            .pools
            .insert("old".to_owned(), facts.pools["local"].clone());
        let rollout_record = RolloutRecord::default();
        let mut observation = of_app("web", &[], &members(&["n1"]), &rollout_record);

        observation.volumes.push(data_volume(there, "n1"));
        let told = |observation: &Observation| -> Vec<String> {
            let issues = check(&declared, Noun::App, &facts, observation, &rollout_record);
            issues.iter().map(ToString::to_string).collect()
        };
        let found = told(&observation);
        let expected: Vec<String> = refused_at
            .map(|at| format!("volumes[\"data\"].{at}: {elsewhere}"))
            .into_iter()
            .collect();
        assert_eq!(
            found.len(),
            expected.len(),
            "{class:?} {pool:?} {there}: {found:#?}"
        );
        for (found, expected) in found.iter().zip(&expected) {
            assert!(found.starts_with(expected), "{found}");
        }
        // The check passes once the volume is moved or copied to the declared pool.
        let declared_pool = facts.pool_of(&declared.volumes["data"]);
        observation
            .volumes
            .push(data_volume(declared_pool.expect("a pool"), "n1"));
        assert_eq!(told(&observation), [""; 0], "{class:?} {pool:?} {there}");
    }
}

/// If two members have a volume of the same name, either volume could hold the data.
#[test]
fn a_copy_on_another_member_is_not_taken_for_the_data() {
    let declared = with_data(Volume::local("/data"));
    let rollout_record = RolloutRecord::default();
    let mut observation = of_app("web", &[], &members(&["n1", "n2"]), &rollout_record);
    observation.volumes = vec![data_volume("local", "n1"), data_volume("local", "n2")];
    let issues = check(
        &declared,
        Noun::App,
        &facts(),
        &observation,
        &rollout_record,
    );
    let told: Vec<&str> = issues.iter().map(|issue| issue.summary.as_str()).collect();
    assert_eq!(told, ["A volume exists on several members"]);
    assert!(
        issues[0]
            .detail
            .contains("on member n1, and in pool local on member n2")
    );
}
