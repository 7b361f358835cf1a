//! Tests the targets of network forwards, and the steps that wait for them.

use std::net::Ipv4Addr;
use std::sync::Arc;

use domain_fleet::observation::Link;
use domain_fleet::observation::network::{Bridge, Network, Nic, Rule, ServiceState};
use domain_spec::service::{DRAIN, ParsePortError, Port, Service};

use super::*;
use crate::service::{check, routes};

pub(super) fn port(text: &str) -> Port {
    text.parse().expect("a port")
}

pub(super) fn spec_with_service(declared: &str, ports: &str) -> AppSpec {
    let service = Service {
        ports: vec![port(ports)],
        drain: DRAIN,
        address: None,
    };
    AppSpec {
        service: Some(service),
        ..spec(declared)
    }
}

/// Builds a cluster of two members. The workloads have fixed addresses in 10.0.0.0/29, and port 80 is forwarded to
/// those in `targets`.
pub(super) fn service_fixture(declared: &str, workloads: &str, targets: &str) -> Fixture {
    let mut there = fixture_with(spec_options(declared), workloads);
    let observation = &mut there.observation;
    let mut network = Network::default();
    let bridge = Bridge::read(&[("ipv4.address".to_owned(), "10.0.0.1/29".to_owned())].into());
    network
        .bridges
        .insert("br".to_owned(), bridge.expect("a bridge"));
    for number in 1..=2 {
        let name = format!("m{number}");
        network
            .hosts
            .insert(Some(name.clone()), Ipv4Addr::new(192, 0, 2, number));
        let member = Member::with_status(&name, MemberStatus::Online);
        observation.members.push(member);
    }
    let nic = Nic {
        name: "eth0".to_owned(),
        network: "br".to_owned(),
        settings: [].into(),
    };
    let mut service_state = ServiceState {
        network: Arc::new(network),
        owner: "p/web".to_owned(),
        nic: Some(nic),
        ..ServiceState::default()
    };
    for (workload, number) in observation.workloads.clone().into_iter().zip(2..) {
        let (name, target) = (workload.name.clone(), Ipv4Addr::new(10, 0, 0, number));
        let link = Link {
            device: "eth0".to_owned(),
            network: "br".to_owned(),
            fixed: Some(target),
            hwaddr: None,
            is_hwaddr_fixed: false,
        };
        observation
            .nics
            .entry(name.clone())
            .or_default()
            .links
            .push(link);
        service_state.leases.insert(name.clone(), target);
        if targets.contains(&name) {
            let listen = service_state
                .on_member(observation, &workload)
                .expect("a forward");
            let forward = Arc::make_mut(&mut service_state.network)
                .forwards
                .entry(listen)
                .or_default();
            let rule = Rule {
                port: port("80"),
                workload: name,
                target,
                is_check: false,
            };
            forward
                .shares
                .entry("p/web".to_owned())
                .or_default()
                .rules
                .push(rule);
        }
    }
    observation.service_state = Some(service_state);
    there
}

pub(super) fn service_state(there: &mut Fixture) -> &mut ServiceState {
    there
        .observation
        .service_state
        .as_mut()
        .expect("a service state")
}

pub(super) fn steps(spec: &AppSpec, there: &Fixture) -> String {
    let route = |route: &routes::Route| {
        let rule = |rule: &Rule| format!(" {}:{}", rule.workload, rule.port.target);
        let rules: String = route.rules.iter().map(rule).collect();
        format!(
            "{} to{rules}",
            route.listen.member.as_deref().unwrap_or_default()
        )
    };
    let words = |step: &Step| match step {
        Step::Forward { routes } => routes.iter().map(route).collect::<Vec<_>>().join(", "),
        Step::Create {
            member: Some(member),
            ..
        } => format!("create on {member}"),
        Step::PinAddress { address, .. } => format!("pin {address}"),
        step => step.to_string(),
    };
    let decision = decide(&there.inputs(spec));
    decision
        .steps
        .iter()
        .map(words)
        .collect::<Vec<_>>()
        .join("; ")
}

const SERVES: &str = "0 g0 v1 running healthy @m2";

#[test]
fn traffic_goes_to_a_proven_workload_if_there_is_one() {
    let table = "
        # spec      | workload next to SERVES          | current targets   | expected steps
        v1 x1       |                                  |                   | m2 to web-0-g0:80
        v1 x1       |                                  | web-0-g0          |
        v2 x1       |                                  | web-0-g0          | create on m2
        v2 x1       | 0 g1 v2 running soaking well @m2 | web-0-g0          |
        v2 x1       | 0 g1 v2 running healthy well @m2 | web-0-g0          | m2 to web-0-g1:80
        v2 x1       | 0 g1 v2 stopped kept @m2         | web-0-g1          | m2 to web-0-g0:80
        v1 x2       | 1 g0 v1 running soaking well @m1 | web-0-g0          |
        v1 x2       | 1 g0 v1 running healthy @m1      | web-0-g0          | m1 to web-1-g0:80
        v1 x2       | 1 g0 v1 running healthy @m2      | web-1-g0          |
        v1 x1       | 1 g0 v1 running healthy @m2      | web-1-g0          | m2 to web-0-g0:80
        v1 x1       | 1 g0 v1 running healthy @m1      | web-0-g0 web-1-g0 | m1 to
        v1 x1       | 1 g0 v1 lost @m1                 | web-0-g0 web-1-g0 |
        v2 x1 alone |                                  | web-0-g0          | replica 0: stop generation 0
        ";
    for [declared, beside, targets, expected] in rows(table) {
        let there = service_fixture(declared, &format!("{SERVES}, {beside}"), targets);
        assert_eq!(
            steps(&spec_with_service(declared, "80"), &there),
            expected,
            "{declared} | {beside} | {targets}"
        );
    }
    let there = service_fixture(
        "v2 x1 alone",
        "0 g0 v1 unfinished healthy @m2, 0 g1 v2 running sick @m2",
        "web-0-g0",
    );
    assert_eq!(
        steps(&spec_with_service("v2 x1 alone", "80"), &there),
        "m2 to web-0-g1:80"
    );
}

#[test]
fn a_promoted_workload_that_was_started_again_gets_no_traffic_during_its_trial() {
    let restarted = "0 g1 v2 running soaking well @m2, record 0 serving g1, doomed 0 g0";
    let there = service_fixture("v2 x1", &format!("{SERVES}, {restarted}"), "web-0-g0");
    assert_eq!(steps(&spec_with_service("v2 x1", "80"), &there), "");
}

#[test]
fn an_old_workload_is_deleted_after_it_has_drained() {
    let spec = spec_with_service("v2 x1", "80");
    let mut there = service_fixture(
        "v2 x1",
        &format!("{SERVES}, 0 g1 v2 running healthy well @m2"),
        "web-0-g1",
    );
    for _ in 0..2 {
        assert_eq!(steps(&spec, &there), "");
        there.rollout_record = decide(&there.inputs(&spec)).rollout_record;
    }
    service_state(&mut there)
        .drained
        .insert("web-0-g0".to_owned());
    assert_eq!(steps(&spec, &there), "replica 0: remove generation 0");
}

#[test]
fn a_port_that_changes_with_the_image_waits_for_the_new_generation() {
    let there = service_fixture("v1 x1", SERVES, "web-0-g0");
    assert_eq!(
        steps(&spec_with_service("v1 x1", "80:90"), &there),
        "m2 to web-0-g0:90"
    );
    assert_eq!(
        steps(&spec_with_service("v2 x1", "80:90"), &there),
        "create on m2"
    );
}

#[test]
fn a_missing_unconfirmed_or_leftover_forward_is_work() {
    let is_work = |spec: &AppSpec, there: &mut Fixture| {
        there.observation.is_misrouted = routes::need_repair(&there.inputs(spec));
        phase::has_work(&there.inputs(spec))
    };
    let (web, mut there) = (
        spec_with_service("v1 x1", "80"),
        service_fixture("v1 x1", SERVES, "web-0-g0"),
    );
    assert!(!is_work(&web, &mut there));
    assert!(is_work(&spec("v1 x1"), &mut there));
    assert!(is_work(&web, &mut service_fixture("v1 x1", SERVES, "")));
    let forwards = Arc::make_mut(&mut service_state(&mut there).network)
        .forwards
        .values_mut();
    forwards
        .flat_map(|one| one.shares.values_mut())
        .for_each(|share| share.is_pending = true);
    assert!(is_work(&web, &mut there));
}

#[test]
fn a_workload_gets_an_address_that_no_other_instance_has() {
    let address = |last| Ipv4Addr::new(10, 0, 0, last);
    let mut there = service_fixture("v1 x3", SERVES, "web-0-g0");
    service_state(&mut there).taken = [3, 5].map(address).into();
    let decision = decide(&there.inputs(&spec_with_service("v1 x3", "80")));
    let chosen = decision.steps.iter().filter_map(|step| match step {
        Step::Create { nic, .. } => nic.as_ref()?.settings["ipv4.address"].parse().ok(),
        _ => None,
    });
    assert_eq!(
        chosen.collect::<BTreeSet<Ipv4Addr>>(),
        [4, 6].map(address).into()
    );

    service_state(&mut there)
        .leases
        .insert("web-0-g0".to_owned(), address(4));
    assert_eq!(
        steps(&spec_with_service("v1 x1", "80"), &there),
        "pin 10.0.0.4"
    );

    let mut there = service_fixture("v1 x1", "0 g0 v1 never @m1", "");
    service_state(&mut there).taken = [2, 3, 4, 5].map(address).into();
    let same = there.observation.nics["web-0-g0"].links[0].clone();
    service_state(&mut there).neighbours = vec![(Some("m1".to_owned()), same)];
    assert_eq!(
        steps(&spec_with_service("v1 x1", "80"), &there),
        "pin 10.0.0.6"
    );
}

#[test]
fn a_new_address_is_inside_the_dhcp_range_of_the_bridge() {
    let mut there = service_fixture("v1 x1 alone", "", "");
    let config = [
        ("ipv4.address", "10.0.0.1/16"),
        ("ipv4.dhcp.ranges", "10.0.7.7-10.0.7.7,10.0.9.1-10.0.9.9"),
    ];
    let bridge = Bridge::read(
        &config
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
    );
    Arc::make_mut(&mut service_state(&mut there).network).bridges =
        [("br".to_owned(), bridge.expect("a bridge"))].into();
    let decision = decide(&there.inputs(&spec("v1 x1 alone")));
    let [Step::Create { nic: Some(nic), .. }] = &decision.steps[..] else {
        panic!("{decision:#?}");
    };
    assert_eq!(nic.settings["ipv4.address"], "10.0.7.7");
}

#[test]
fn of_two_apps_with_one_port_exactly_one_gives_way() {
    let web = spec_with_service("v1 x1", "80");
    let blog = AppSpec {
        name: "blog".to_owned(),
        ..web.clone()
    };
    let gives_way = |published: &[&AppSpec], targets| {
        let mut there = service_fixture("v1 x1", SERVES, targets);
        [&blog, &web].map(|app| {
            !check::check_other_apps(app, published, &service_state(&mut there).network, "p")
                .is_empty()
        })
    };
    assert_eq!(gives_way(&[&web], ""), [true, false]);
    assert_eq!(gives_way(&[&web, &blog], ""), [false, true]);
    assert_eq!(gives_way(&[&web, &blog], "web-0-g0"), [true, false]);
}

#[test]
fn ports_are_read_as_users_write_them() {
    assert_eq!(port("80"), port("80:80/TCP"));
    assert_eq!(
        (
            port("53:54/udp").to_string().as_str(),
            port("53:54/udp").target
        ),
        ("53/udp", 54)
    );
    for text in ["", "0", "65536", "+80", "-1", "80:", "1:2:3", "http"] {
        assert_eq!(text.parse::<Port>(), Err(ParsePortError::Number), "{text}");
    }
    assert_eq!("80-90".parse::<Port>(), Err(ParsePortError::Range));
    assert_eq!("80/sctp".parse::<Port>(), Err(ParsePortError::Protocol));
}

#[test]
fn an_address_goes_to_a_member_with_a_running_replica() {
    for (first, second, expected) in [
        ("running", "running", [Some(1), Some(0)]),
        ("unfinished", "running", [Some(0), None]),
        ("running", "lost", [None, Some(0)]),
        ("unfinished", "unfinished", [Some(0), Some(1)]),
    ] {
        let workloads = format!("0 g0 v1 {first} @m2, 1 g0 v1 {second} @m1");
        let mut there = service_fixture("v1 x2", &workloads, "web-0-g0 web-1-g0");
        let ranks = |there: &Fixture| {
            ["m1", "m2"].map(|member| {
                let duties = crate::address::candidacies(
                    &there.observation,
                    &Observation::default(),
                    &Some(member.to_owned()),
                    DRAIN,
                );
                duties.first().map(|(_, duty)| duty.rank)
            })
        };
        assert_eq!(
            ranks(&there),
            [None; 2],
            "members answer for their own addresses"
        );
        Arc::make_mut(&mut service_state(&mut there).network)
            .hosts
            .clear();
        assert_eq!(ranks(&there), expected, "{workloads}");
    }
}

#[test]
fn a_replica_that_has_moved_takes_no_traffic_from_the_one_that_was_there() {
    let mut there = service_fixture(
        "v1 x2",
        &format!("{SERVES}, 1 g0 v1 running healthy @m1"),
        "web-0-g0 web-1-g0",
    );
    there.observation.workloads[0].member = Some("m1".to_owned());
    assert_eq!(steps(&spec_with_service("v1 x2", "80"), &there), "m2 to");
}

#[test]
fn a_member_takes_an_address_later_while_its_forward_is_being_written() {
    let mut there = service_fixture("v1 x1", SERVES, "web-0-g0");
    let [whole, pending] = [false, true].map(|is_pending| {
        let network = Arc::make_mut(&mut service_state(&mut there).network);
        network.hosts.clear();
        for share in network
            .forwards
            .values_mut()
            .flat_map(|one| one.shares.values_mut())
        {
            share.is_pending = is_pending;
        }
        crate::address::candidacies(
            &there.observation,
            &Observation::default(),
            &Some("m2".to_owned()),
            DRAIN,
        )[0]
        .1
        .rank
    });
    assert!(whole < pending);
}

#[test]
fn an_offline_member_fails_at_once_only_if_an_address_has_no_replica_left() {
    let address = Some(Ipv4Addr::new(192, 0, 2, 220));
    for (address, other, expected) in [
        (address, "lost", true),
        (address, "running", false),
        (None, "lost", false),
    ] {
        let there = service_fixture(
            "v1 x2",
            &format!("0 g0 v1 lost @m1, 1 g0 v1 {other} @m2"),
            "",
        );
        let (mut spec, mut limits) = (
            spec_with_service("v1 x2", "80"),
            crate::rollout::policy::Limits::default(),
        );
        spec.service.as_mut().expect("a service").address = address;
        limits.fail_over_if_unserved(&spec, &there.observation);
        assert_eq!(
            limits.failed.contains("m1"),
            expected,
            "{address:?}, {other}"
        );
    }
}

#[test]
fn a_rollout_spreads_replicas_only_if_the_app_takes_its_address_along() {
    for (address, expected) in [
        (Some(Ipv4Addr::new(192, 0, 2, 220)), "create on m1"),
        (None, "create on m2"),
    ] {
        let there = service_fixture(
            "v2 x2",
            &format!("{SERVES}, 1 g0 v1 running healthy @m2"),
            "web-0-g0",
        );
        let mut spec = spec_with_service("v2 x2", "80");
        spec.service.as_mut().expect("a service").address = address;
        let steps = steps(&spec, &there);
        assert!(steps.starts_with(expected), "{steps}");
    }
}

#[test]
fn an_address_that_nothing_serves_gets_its_forward_while_the_workload_is_created() {
    let is_forwarded_early = |address: Option<Ipv4Addr>, declared: &str| {
        let mut spec = spec_with_service(declared, "80");
        spec.placement = Some(domain_spec::app::Placement::on_member("m1"));
        spec.service.as_mut().expect("a service").address = address;
        let mut there = service_fixture(declared, SERVES, "web-0-g0");
        let forwards = &mut Arc::make_mut(&mut service_state(&mut there).network).forwards;
        let (mut listen, forward) = forwards.pop_first().expect("a forward");
        listen.address = address.unwrap_or(listen.address);
        forwards.insert(listen, forward);
        if declared.contains("x1") {
            // A move has deleted the old workload.
            there.observation.workloads.clear();
            there.observation.nics.clear();
        }
        let steps = steps(&spec, &there);
        assert!(steps.contains("create on m1"), "{steps}");
        steps.contains("m1 to web-")
    };
    let address = Some(Ipv4Addr::new(192, 0, 2, 220));
    assert!(is_forwarded_early(address, "v1 x1 alone"));
    assert!(is_forwarded_early(address, "v1 x1"));
    assert!(!is_forwarded_early(address, "v1 x2"));
    assert!(!is_forwarded_early(None, "v1 x1 alone"));
}

#[test]
fn an_app_that_waits_for_its_member_keeps_its_endpoint() {
    let endpoints = |workloads| {
        routes::endpoints(&service_fixture("v1 x1", workloads, "web-0-g0 web-0-g1").observation)
    };
    assert_eq!(endpoints("0 g0 v1 lost @m2"), ["192.0.2.2:80"]);
    let replaced = "0 g0 v1 lost @m2, 0 g1 v1 running healthy @m1";
    assert_eq!(endpoints(replaced), ["192.0.2.1:80"]);
}

#[test]
fn a_stopped_app_frees_the_ports_of_its_member() {
    let web = spec_with_service("v1 x1 alone", "80");
    let mut there = service_fixture("v1 x1 alone", "0 g0 v1 stopped @m2", "web-0-g0");
    there.rollout_record.is_stopped = true;
    assert_eq!(steps(&web, &there), "m2 to");
}
