//! Tests the probes, the choice of a repair, and its changes.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::health::firewall::Rules::{Loaded, Missing, Unknown};
use domain_protection::network_lease::guard;

use super::probe::{Interface, Probe, Subnets};
use super::*;

fn config(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|&(key, value)| (key.into(), value.into()))
        .collect()
}

/// Returns the seconds at which a new agent does `repair` in its first ten minutes, if it never helps.
fn times_of(repair: Repair, isolation: Rules, incus: Rules) -> Vec<u64> {
    let mut repairs = Repairs::default();
    let is_due = |second: &u64| {
        repairs.next(
            Firewall {
                isolation,
                incus,
                ..Firewall::default()
            },
            true,
            Duration::from_secs(*second),
        ) == Some(repair)
    };
    (0..=600).filter(is_due).collect()
}

#[test]
fn a_repair_that_does_not_help_runs_in_no_loop() {
    assert_eq!(times_of(Repair::RestartAgent, Missing, Missing), [600]);
    assert_eq!(
        times_of(Repair::ReloadIncusRules, Loaded, Missing),
        [0, 20, 60, 140, 300]
    );
}

#[test]
fn after_a_flush_the_isolation_comes_first() {
    for (isolation, incus, may_restart, expected) in [
        (Missing, Missing, true, Some(Repair::RestartAgent)),
        (Missing, Loaded, true, Some(Repair::RestartAgent)),
        (Loaded, Missing, true, Some(Repair::RestartAgent)),
        (Missing, Missing, false, Some(Repair::ReloadIncusRules)),
        (Unknown, Unknown, true, None),
    ] {
        let mut repairs = Repairs::default();
        let mut next = |isolation, incus| {
            let found = Firewall {
                isolation,
                incus,
                ..Firewall::default()
            };
            repairs.observe(found);
            repairs.next(found, may_restart, Duration::ZERO)
        };
        assert_eq!(
            [next(Loaded, Loaded), next(isolation, incus)],
            [None, expected]
        );
    }
}

#[test]
fn the_code_and_the_sender_of_an_answer_show_the_rules() {
    let bridges = [("agents", "10.1.0.1/24"), ("stack", "10.3.0.1/24")].map(|(name, address)| {
        (
            name.to_owned(),
            config(&[("ipv4.address", address), ("ipv4.nat", "true")]),
        )
    });
    let mut subnets = Subnets {
        bridges: bridges.into(),
        lan: Interface::parse("10.2.0.1/24"),
    };
    let [nat, isolation]: [Probe; 2] = [
        subnets.nat_probe("agents"),
        subnets.isolation_probe("agents", "stack"),
    ]
    .map(|one| one.expect("a probe"));
    let [forwarded, _] = subnets.forwarding_probes("agents").expect("probes");
    for (probe, sender, code, target, expected) in [
        (nat, 2, 1, 2, Some(Loaded)),
        (nat, 1, 1, 2, Some(Missing)),
        (nat, 1, 13, 2, Some(Unknown)),
        (nat, 1, 1, 3, None),
        (isolation, 1, 13, 3, Some(Loaded)),
        (isolation, 1, 1, 3, Some(Missing)),
        (isolation, 3, 1, 3, Some(Missing)),
        (isolation, 9, 1, 3, None),
        (forwarded, 1, 1, 1, Some(Loaded)),
        (forwarded, 1, 13, 1, Some(Missing)),
        (forwarded, 1, 1, 2, None),
    ] {
        let parts: [&[u8]; 6] = [
            &[0x45],
            &[0; 11],
            &[10, sender, 0, 1, 10, 1, 0, 2],
            &[3, code],
            &[0; 22],
            &[10, target, 0, 0],
        ];
        assert_eq!(
            probe.judge(&parts.concat()),
            expected,
            "{probe:?} {sender} {code}"
        );
    }
    assert_eq!(nat.judge(&[0x45]), None);
    for lan in ["203.0.113.7/24", "10.2.0.1/31"] {
        subnets.lan = Interface::parse(lan);
        assert!(subnets.nat_probe("agents").is_none(), "{lan}");
    }
}

#[test]
fn the_two_hooks_of_an_agent_leave_each_other_alone() {
    let mut own = config(&[("boot.autorestart", "true")]);
    let bridges = ["homelab-s1", "homelab-s2"].map(str::to_owned).into();
    for changes in [1, 0] {
        let lease = guard::for_agent(&own, "homelab", "br0")
            .expect("a patch")
            .config;
        own.extend(lease.clone());
        let isolation = reload::agent_hook(&own, &bridges, &BTreeSet::new())
            .expect("a patch")
            .config;
        assert_eq!([lease.len(), isolation.len()], [changes; 2]);
        own.extend(isolation);
    }
    assert!(own["raw.lxc"].contains("{ homelab-s1 . homelab-s1, homelab-s2 . homelab-s2 }"));
    assert!(!own["raw.lxc"].contains("$PATH"));
}

#[test]
fn a_reload_keeps_the_settings_of_the_user() {
    assert_eq!(
        reload::bridge_changes(&config(&[("bgp.ipv6.nexthop", "fd00::1")])),
        Some(["0.0.0.0", ""].map(|value| config(&[("bgp.ipv4.nexthop", value)])))
    );
    let nic = |filter| {
        BTreeMap::from([(
            "eth0".to_owned(),
            config(&[
                ("type", "nic"),
                ("network", "br0"),
                ("security.mac_filtering", filter),
            ]),
        )])
    };
    assert_eq!(
        ["true", "on", "false"].map(|filter| reload::nic_change(&nic(filter)).devices),
        [nic("on"), nic("true"), BTreeMap::new()]
    );
}
