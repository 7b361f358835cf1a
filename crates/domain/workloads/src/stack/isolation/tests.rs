//! Tests what an isolated stack refuses, and how its workloads are rendered.

use domain_spec::app::place::Place;
use domain_spec::app::{AppType, Replicas};
use domain_spec::bridge_name;
use domain_spec::image::{Image, ImageReference};

use super::*;
use crate::render::{RenderContext, Target, render};

fn config(pairs: &[(&str, &str)]) -> Config {
    pairs
        .iter()
        .map(|&(key, value)| (key.into(), value.into()))
        .collect()
}

fn app() -> AppSpec {
    let image = Image::local(ImageReference::Alias("v1".to_owned()));
    AppSpec {
        stack: Some("feeds".to_owned()),
        ..AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image)
    }
}

fn facts() -> Facts {
    let nic = config(&[
        ("type", "nic"),
        ("nictype", "bridged"),
        ("parent", "incusbr0"),
    ]);
    Facts {
        project: "default".to_owned(),
        project_config: Some(Config::new()),
        profiles: [("default".to_owned(), [("eth0".to_owned(), nic)].into())].into(),
        dhcp_bridges: ["incusbr0".to_owned()].into(),
        ..Facts::default()
    }
}

#[test]
fn a_workload_gets_the_bridge_and_the_firewall_of_its_stack() {
    let (open, isolated) = (app(), app().with_isolation(true));
    assert_ne!(open.hash(), isolated.hash());
    let mut facts = facts();
    facts.server.api_ports.insert(9443);
    let context = RenderContext {
        target: Target::new(&isolated, &facts),
        ..RenderContext::default()
    };
    let rendered = render(&isolated, &Place::FIRST, 0, &[], None, &context);
    let name = bridge_name::of_stack("default", "feeds");
    assert!(
        bridge_name::is_isolated(&name) && name.len() == 15,
        "{name}"
    );
    assert_eq!(
        rendered.devices["eth0"],
        config(&[("type", "nic"), ("network", &name)])
    );
    let hook = &rendered.config["raw.lxc"];
    assert!(
        hook.contains(&format!("{{ {name} . {name} }}")) && hook.contains("{ 8443, 9443 }"),
        "{hook}"
    );
    assert!(
        render(&open, &Place::FIRST, 0, &[], None, &context)
            .devices
            .is_empty()
    );
}

#[test]
fn the_table_fits_between_the_quotes_of_the_hook() {
    let table = one_line(include_str!("../isolation.nft"));
    assert!(!table.contains(['\'', '"', '$', '`', '\\', '#']), "{table}");
}

#[test]
fn a_network_card_that_gets_around_the_bridge_is_refused() {
    let reasons = |name: &str, nic: &[(&str, &str)]| {
        let mut spec = app();
        spec.workload.devices.insert(name.to_owned(), config(nic));
        let issues = check_app(&spec, "feeds", Some(&facts()));
        String::from_iter(issues.into_iter().map(|issue| issue.detail))
    };
    let bridged = [("type", "nic"), ("network", "incusbr0")];
    assert_eq!(reasons("eth0", &bridged), "");
    assert!(reasons("eth1", &bridged).contains("several network cards: eth0, eth1"));
    let macvlan = [("type", "nic"), ("nictype", "macvlan"), ("parent", "lan")];
    assert!(reasons("eth0", &macvlan).contains("not on a managed bridge"));
    let fixed = [bridged[0], bridged[1], ("ipv4.address", "10.0.0.5")];
    assert!(reasons("eth0", &fixed).contains("`ipv4.address`"));
}

#[test]
fn a_restricted_project_and_an_old_incus_isolate_no_stack() {
    let mut facts = facts();
    facts.project_config = Some(config(&[("restricted", "true")]));
    let count = |isolated| {
        let stack = StackSpec {
            isolated,
            ..StackSpec::default()
        };
        check_stack(&stack, &facts).len()
    };
    assert_eq!((count(true), count(false)), (2, 0));
}

#[test]
fn the_bridge_changes_only_when_a_name_does() {
    let names = Names::from([("db".to_owned(), [10, 0, 0, 5].into())]);
    let change = dns_change(&Config::new(), &names).expect("a change");
    assert_eq!(
        change["raw.dnsmasq"],
        "domain-needed\nhost-record=db,db.incus,10.0.0.5"
    );
    assert_eq!(dns_change(&change, &names), None);
}
