//! Tests the decisions that need no history. The simulator tests the names through rollouts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_fleet::facts::Facts;
use domain_fleet::store::Fleet;
use domain_fleet::store::private_network::{Lease, NetworkRecord};
use domain_spec::app::networking::{Lan, Peer};
use domain_spec::app::oci::Config;
use domain_spec::app::{Extension, key};
use domain_spec::private_network::NetworkSpec;

use super::addresses::{Usage, assign};
use super::admit::Surroundings;
use super::check::Claim;
use super::probe::{Heartbeats, Side, deafness, diagnose};
use super::tunnels::{Tunnels, with_members};
use super::uplink::{self, Uplink, Uplinks};

fn bridge(address: &str) -> Uplink {
    Uplink {
        name: "br0".to_owned(),
        is_bridge: true,
        address: address.parse().ok(),
        mtu: 1500,
        has_strict_hwaddr: false,
    }
}

fn only(uplink: Uplink) -> Uplinks {
    [("m1".to_owned(), Some(uplink))].into()
}

#[test]
fn an_address_is_free_only_after_its_workload_is_deleted() {
    let mut record = NetworkRecord {
        cidr: "10.200.0.0/29".parse().expect("a subnet"),
        ..NetworkRecord::default()
    };
    let mut take = |name, existing: &[&str]| {
        let usage = Usage {
            instances: existing.iter().copied().collect(),
            ..Usage::default()
        };
        assign(
            "web",
            &mut record,
            &Lease::of_instance("app", name),
            &Fleet::default(),
            &usage,
        )
        .map(|one| one.octets()[3])
    };
    let all = ["a", "b", "c", "d", "e"];
    assert_eq!(all.map(|name| take(name, &all)), [2, 3, 4, 5, 6].map(Ok));
    assert_eq!(take("c", &all), Ok(4));
    assert!(take("f", &all).is_err_and(|why| why.contains("no free address")));
    assert_eq!(take("f", &["a", "c", "d", "e"]), Ok(3));
    // The address that was handed out last is the last to be used again.
    assert_eq!(take("g", &[]), Ok(4));
}

#[test]
fn a_new_network_fits_the_subnets_and_the_mtu_around_it() {
    let mut facts = Facts {
        project_config: Some(Config::new()),
        ..Facts::default()
    };
    facts
        .server
        .extensions
        .insert(Extension::PORT_FORWARD.name.to_owned());
    let admit = |lan: Uplink, cidr: &str, mtu| {
        let surroundings = Surroundings {
            fleet: &Fleet::default(),
            facts: &facts,
            members: &[],
            urls: &BTreeMap::new(),
            uplinks: only(lan),
        };
        surroundings.admit(&NetworkSpec {
            name: "web".to_owned(),
            cidr: cidr.parse().ok(),
            mtu,
        })
    };
    let first = admit(bridge("192.168.1.2/24"), "", None).expect("a record");
    let second = admit(
        Uplink {
            mtu: 1400,
            ..bridge(&first.cidr.to_string())
        },
        "",
        None,
    )
    .expect("a record");
    assert_ne!(first.cidr, second.cidr);
    assert_eq!([first.mtu, second.mtu], [1450, 1350]);
    let issues = admit(bridge("192.168.1.2/24"), "192.168.0.0/16", Some(1500)).expect_err("issues");
    assert!(
        matches!(&issues[..], [cidr, mtu] if cidr.detail.contains("the LAN") && mtu.detail.contains("1450")),
        "{issues:?}"
    );
}

#[test]
fn a_new_member_changes_only_the_line_of_the_tunnels() {
    let members =
        |count| BTreeSet::from_iter((1..=count).map(|last| Ipv4Addr::new(10, 0, 0, last)));
    let raw = |count| {
        let tunnels = Tunnels {
            mtus: [("00a1b2".to_owned(), 1450)].into(),
            members: members(count),
        };
        (
            "raw.lxc".to_owned(),
            format!("first = 1\n{}\nlast = 2", tunnels.hook()),
        )
    };
    for before in [0, 3] {
        let config = Config::from([raw(before), (key::APP.to_owned(), "web".to_owned())]);
        assert_eq!(with_members(&config, &members(2)), Config::from([raw(2)]));
        assert_eq!(with_members(&config, &members(before)), Config::new());
    }
}

#[test]
fn two_apps_share_a_name_only_on_different_networks() {
    let app = |name: &str, network: &str, alias: &str| {
        let mut app = Peer {
            name: name.to_owned(),
            ..Peer::default()
        };
        app.networking.private_networks.insert(network.to_owned());
        app.networking
            .private_aliases
            .insert(network.to_owned(), [alias.to_owned()].into());
        app
    };
    let broker = app("broker", "iot", "mqtt");
    for (other, is_refused) in [
        (app("b", "iot", "mqtt"), true),
        (app("mqtt", "iot", "b"), true),
        (app("b", "web", "mqtt"), false),
        (broker.clone(), false),
    ] {
        let mut both = Claim::of(&other)
            .into_iter()
            .filter(|one| Claim::of(&broker).contains(one));
        assert_eq!(
            both.any(|one| one.conflict(&other, &broker).is_some()),
            is_refused,
            "{other:?}"
        );
    }
}

#[test]
fn an_uplink_that_cant_carry_the_card_is_refused() {
    let lan = Lan {
        address: "192.168.1.53/24".parse().ok(),
        ..Lan::default()
    };
    let good = bridge("192.168.1.2/24");
    let macvlan = Uplink {
        is_bridge: false,
        ..good.clone()
    };
    assert_eq!(uplink::check("dns", &lan, true, &only(good.clone())), []);
    assert_eq!(
        uplink::check("dns", &lan, false, &only(macvlan.clone())),
        []
    );
    for (bad, words) in [
        (macvlan, "macvlan"),
        (
            Uplink {
                has_strict_hwaddr: true,
                ..good
            },
            "strict_hwaddr",
        ),
        (bridge("192.168.1.53/24"), "itself has"),
        (bridge("192.168.2.2/24"), "192.168.2.0/24"),
    ] {
        assert!(
            uplink::check("dns", &lan, true, &only(bad))[0]
                .detail
                .contains(words),
            "{words}"
        );
    }
}

#[test]
fn a_failed_probe_names_its_cause() {
    let side = |member: &str, address| Side {
        member: member.to_owned(),
        uplink: Some(bridge(address)),
        has_tunnel: true,
        is_outdated: false,
    };
    let near = side("m2", "10.0.0.2/24");
    for (other, words) in [
        (
            Side {
                is_outdated: true,
                ..near.clone()
            },
            "m2 has an outdated list",
        ),
        (
            Side {
                has_tunnel: false,
                ..near.clone()
            },
            "down on m2",
        ),
        (side("m2", "10.0.1.2/24"), "a router"),
        (near, "UDP port 8473 of m2"),
    ] {
        assert!(
            diagnose([&side("m1", "10.0.0.1/24"), &other], [false, true])
                .expect("a fault")
                .cause
                .contains(words),
            "{words}"
        );
    }
}

#[test]
fn a_member_is_deaf_only_if_the_other_one_sends() {
    let after = |counts: [(u64, u64); 2]| {
        deafness(
            Default::default(),
            counts.map(|(sent, received)| Heartbeats { sent, received }),
        )
    };
    assert_eq!(after([(0, 0), (0, 0)]), [None, None]);
    assert_eq!(after([(1, 1), (1, 0)]), [Some(false), None]);
    assert_eq!(after([(5, 5), (5, 0)]), [Some(false), Some(true)]);
}

#[test]
fn a_workload_keeps_its_address_after_its_record_was_lost() {
    let mut record = NetworkRecord {
        cidr: "10.200.0.0/24".parse().expect("a subnet"),
        ..NetworkRecord::default()
    };
    let own = Ipv4Addr::new(10, 200, 0, 77);
    let usage = Usage {
        addresses: [(own, "web-g0")].into(),
        ..Usage::default()
    };
    assert_eq!(
        assign(
            "web",
            &mut record,
            &Lease::of_instance("web", "web-g0"),
            &Fleet::default(),
            &usage
        ),
        Ok(own)
    );
}
