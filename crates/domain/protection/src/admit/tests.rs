//! Tests which standbys a plan and an apply refuse.

use domain_fleet::facts::Pool;
use domain_fleet::store::AppRecord;
use domain_fleet::store::entry::{Entry, Executor};
use domain_spec::app::{AppType, Kind, Mount, Replicas, Volume, VolumeClass};
use domain_spec::protection::Failover;
use domain_spec::protection::declared::{DeclaredProtection, DeclaredStandby};
use domain_spec::service::Service;
use domain_spec::value::given::Given;

use super::*;

type Device = std::collections::BTreeMap<String, String>;

fn device(settings: &str) -> Device {
    let pairs = settings.split(' ').filter_map(|pair| pair.split_once('='));
    pairs
        .map(|(key, value)| (key.into(), value.into()))
        .collect()
}

fn facts() -> Facts {
    let pool = |driver: &str| {
        (
            driver.to_owned(),
            Pool {
                driver: driver.to_owned(),
                ..Pool::default()
            },
        )
    };
    let default = [("eth0".to_owned(), device("type=nic network=incusbr0"))];
    let lan = [("eth0".to_owned(), device("type=nic network=lan"))];
    Facts {
        project: "default".to_owned(),
        pools: ["btrfs", "zfs", "dir"].map(pool).into(),
        storage_pool: "btrfs".to_owned(),
        profiles: [
            ("default".to_owned(), default.into()),
            ("lan".to_owned(), lan.into()),
        ]
        .into(),
        networks: device("incusbr0=bridge lan=macvlan"),
        ..Facts::default()
    }
}

fn protection(every_seconds: u64, failover: Failover) -> Protection {
    Protection {
        standby: Some(Standby {
            failover,
            ..Standby::new(every_seconds)
        }),
        ..Protection::default()
    }
}

fn app(name: &str, protection: Protection) -> AppSpec {
    let image = "postgres:17".parse().expect("an image");
    let mut spec = AppSpec::new(name, AppType::GenericExclusive, Replicas::Count(1), image);
    spec.volumes
        .insert("data".to_owned(), Volume::local("/data"));
    AppSpec { protection, ..spec }
}

fn auto() -> AppSpec {
    app("db", protection(60, Failover::Auto))
}

fn in_stack(name: &str) -> AppSpec {
    AppSpec {
        stack: Some("feeds".to_owned()),
        ..app(name, Protection::default())
    }
}

fn stack(protection: Protection) -> StackSpec {
    StackSpec {
        name: "feeds".to_owned(),
        protection,
        ..StackSpec::default()
    }
}

fn entry<D>(spec: D) -> Entry<D> {
    Entry {
        revision: 1,
        spec: Some(spec),
        unread: None,
        owner: "owner".to_owned(),
        created: None,
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: None,
        resume_info: None,
    }
}

fn fleet(stack: Option<StackSpec>, apps: &[AppSpec]) -> Fleet {
    let record = |spec: &AppSpec| AppRecord {
        entry: Some(entry(spec.clone())),
        ..AppRecord::default()
    };
    Fleet {
        apps: apps
            .iter()
            .map(|spec| (spec.name.clone(), record(spec)))
            .collect(),
        stacks: stack
            .map(|stack| (stack.name.clone(), entry(stack)))
            .into_iter()
            .collect(),
        ..Fleet::default()
    }
}

#[track_caller]
fn expect(issues: &[Issue], parts: &[&str]) {
    let texts = Vec::from_iter(issues.iter().map(Issue::to_string));
    let has_all = texts
        .iter()
        .zip(parts)
        .all(|(text, part)| text.contains(part));
    assert!(has_all && texts.len() == parts.len(), "{texts:#?}");
}

#[test]
fn a_declaration_needs_a_known_failover_and_a_max_loss_that_can_be_met() {
    let given = |text: &str| match text {
        "" => Given::Absent,
        "?" => Given::Unknown,
        _ => Given::Known(text.to_owned()),
    };
    for (every, failover, max_loss, parts) in [
        ("10s", "auto", "27s", &[][..]),
        ("10s", "manual", "", &[]),
        ("10s", "?", "5m", &[]),
        ("9s", "auto", "", &["at least \"10s\""]),
        (
            "1m",
            "automatic",
            "5m",
            &["Expected \"manual\" or \"auto\""],
        ),
        ("1m", "", "5m", &["needs an automatic failover"]),
        ("1m", "auto", "76s", &["at least \"1m17s\""]),
        ("?", "auto", "0s", &["is too short"]),
    ] {
        let standby = DeclaredStandby {
            every: given(every),
            member: Given::Absent,
            failover: given(failover),
            max_loss: given(max_loss),
        };
        let declared = DeclaredProtection {
            standby: Given::Known(standby),
            ..DeclaredProtection::default()
        };
        let mut issues = Vec::new();
        declared.read(None, &mut issues);
        expect(&issues, parts);
    }
}

#[test]
fn all_that_a_lease_cannot_cover_is_refused_at_once() {
    let check = |spec: &AppSpec| check_app(spec, None, &[], &facts());
    let mut spec = auto();
    spec.workload.devices.insert(
        "eth1".to_owned(),
        device("type=nic nictype=bridged parent=br0 security.mac_filtering=true"),
    );
    expect(&check(&spec), &[]);

    let mount = |source: &str, read_only| Mount {
        source: domain_spec::app::MountSource::Folder(source.to_owned()),
        path: source.to_owned(),
        read_only,
        shift: false,
        same_everywhere: false,
    };
    spec.workload.kind = Kind::Vm;
    spec.service = Some(Service {
        ports: Vec::new(),
        drain: Default::default(),
        address: None,
    });
    spec.mounts = [
        ("in".to_owned(), mount("/in", true)),
        ("out".to_owned(), mount("/out", false)),
    ]
    .into();
    spec.volumes.insert(
        "shared".to_owned(),
        Volume {
            class: VolumeClass::Replicated,
            ..Volume::local("/shared")
        },
    );
    spec.workload.profiles = Some(vec!["lan".to_owned()]);
    spec.workload.devices = [
        ("eth1", "type=nic nictype=macvlan parent=eno1"),
        (
            "eth2",
            "type=nic network=incusbr0 security.mac_filtering=false",
        ),
        ("nas", "type=disk source=/nas path=/nas"),
        ("web", "type=proxy"),
    ]
    .map(|(name, settings)| (name.to_owned(), device(settings)))
    .into();
    expect(
        &check(&spec),
        &[
            "is a virtual machine",
            "a service without an address",
            "the writable mount out",
            "the replicated volume shared",
            "NIC eth1, which is not bridged",
            "turns off `security.mac_filtering`",
            "the writable disk nas",
            "the proxy device web",
            "NIC eth0 of a profile, which is not bridged",
            "uses the folder /in",
        ],
    );
    spec.protection = protection(60, Failover::Manual);
    expect(&check(&spec), &[]);

    let restricted = Facts {
        project_config: Some(device("restricted=true")),
        ..facts()
    };
    expect(
        &check_app(&auto(), None, &[], &restricted),
        &["forbids raw.lxc"],
    );
}

#[test]
fn of_a_stack_and_its_app_the_later_one_is_refused() {
    let mut web = in_stack("web");
    web.workload
        .devices
        .insert("web".to_owned(), device("type=proxy"));
    let feeds = stack(protection(60, Failover::Auto));
    let with_stack = fleet(Some(feeds.clone()), &[]);
    expect(
        &check_app_in_fleet(&web, &with_stack, &facts()),
        &["remove `standby.failover` from stack feeds"],
    );
    let with_app = fleet(Some(stack(Protection::default())), &[web]);
    expect(
        &check_stack(&feeds, &with_app, &facts()),
        &["standby.failover: App web can't"],
    );
}

#[test]
fn only_a_copy_without_a_freeze_may_be_made_every_ten_seconds() {
    for (pool, every, parts) in [
        ("btrfs", 10, &[][..]),
        ("zfs", 10, &[]),
        ("dir", 60, &[]),
        ("dir", 59, &["has the driver dir"]),
    ] {
        let mut spec = app("db", protection(every, Failover::Manual));
        spec.volumes
            .values_mut()
            .for_each(|volume| volume.pool = Some(pool.to_owned()));
        expect(&check_app(&spec, None, &[], &facts()), parts);
    }
    let feeds = stack(protection(10, Failover::Manual));
    let with_db = fleet(Some(feeds.clone()), &[in_stack("db")]);
    expect(
        &check_app_in_fleet(&in_stack("db"), &with_db, &facts()),
        &[],
    );
    expect(
        &check_app_in_fleet(&in_stack("web"), &with_db, &facts()),
        &["it has 2 volumes"],
    );
    let with_both = fleet(None, &[in_stack("db"), in_stack("web")]);
    expect(
        &check_stack(&feeds, &with_both, &facts()),
        &["it has 2 volumes"],
    );
}

#[test]
fn only_turning_the_failover_on_needs_three_members() {
    let (spec, unit) = (auto(), Unit::App("db".to_owned()));
    let check = |members: &[&str], fleet: &Fleet| {
        let members = members.iter().map(|name| (*name).to_owned()).collect();
        check_fleet(&unit, &spec.protection, &members, fleet)
    };
    expect(
        &check(&["m1", "m2"], &Fleet::default()),
        &["needs three members"],
    );
    expect(&check(&["m1", "m2", "m3"], &Fleet::default()), &[]);
    expect(&check(&["m1", "m2"], &fleet(None, &[auto()])), &[]);
}

#[test]
fn of_a_primary_and_an_automatic_failover_the_later_one_is_refused() {
    let agent = AppSpec {
        r#type: AppType::Agent,
        primary: Some("m1".to_owned()),
        ..app("agent", Protection::default())
    };
    expect(
        &check_app_in_fleet(&agent, &fleet(None, &[auto()]), &facts()),
        &["without `primary`"],
    );
    expect(
        &check_app_in_fleet(&agent, &Fleet::default(), &facts()),
        &[],
    );
    let members = ["m1", "m2", "m3"].map(str::to_owned).into();
    let issues = check_fleet(
        &Unit::App("db".to_owned()),
        &auto().protection,
        &members,
        &fleet(None, &[agent]),
    );
    expect(&issues, &["without `primary`"]);
}

#[test]
fn an_automatic_failover_starts_no_generation() {
    let manual = app("db", protection(60, Failover::Manual));
    assert_eq!(auto().hash(), manual.hash());
}

#[test]
fn an_automatic_failover_takes_only_read_only_shares() {
    let check = |spec: &AppSpec| check_app(spec, None, &[], &facts());
    let mut spec = auto().with_share();
    expect(&check(&spec), &["the writable mount media"]);
    spec.mounts
        .values_mut()
        .for_each(|mount| mount.read_only = true);
    expect(&check(&spec), &[]);
}
