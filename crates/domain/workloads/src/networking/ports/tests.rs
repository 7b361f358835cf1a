//! Tests which cards the hooks close, and whom they admit. A scenario tests the rules themselves.

use std::collections::BTreeMap;

use domain_fleet::observation::port_owner::PortOwner;
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, AppType, Replicas};

use super::*;
use crate::render::{RenderContext, Rendered, Target, render};

fn card(network: &str, more: &[(&str, &str)]) -> BTreeMap<String, String> {
    let settings = [("type", "nic"), ("network", network)];
    let settings = settings.iter().chain(more);
    BTreeMap::from_iter(settings.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())))
}

/// Returns a running workload whose card has the host name `NAME0`, and a MAC address that ends in `number`.
fn instance(name: &str, stack: &str, has_hook: bool, number: u8) -> ClusterInstance {
    let mac = format!("10:66:6a:00:00:{number:02x}");
    ClusterInstance {
        name: name.to_owned(),
        project: "default".to_owned(),
        devices: [("eth0".to_owned(), card("incusbr0", &[("hwaddr", &mac)]))].into(),
        port_owner: Some(PortOwner {
            stack: Some(stack.to_owned()),
            has_hook,
            host_names: [("eth0".to_owned(), format!("{name}0"))].into(),
            ..PortOwner::default()
        }),
        ..ClusterInstance::default()
    }
}

fn facts() -> Facts {
    let foreign = ClusterInstance {
        port_owner: None,
        ..instance("foreign", "shop", false, 4)
    };
    let default = [("eth0".to_owned(), card("incusbr0", &[]))].into();
    Facts {
        project: "default".to_owned(),
        profiles: [("default".to_owned(), default)].into(),
        dhcp_bridges: ["incusbr0".to_owned()].into(),
        instances: vec![
            instance("new", "shop", true, 1),
            instance("old", "shop", false, 2),
            instance("other", "blog", false, 3),
            foreign,
        ],
        ..Facts::default()
    }
}

fn rendered(edit: impl FnOnce(&mut AppSpec)) -> Rendered {
    let image = "redis:7".parse().expect("a reference");
    let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
    spec.stack = Some("shop".to_owned());
    edit(&mut spec);
    let context = RenderContext {
        target: Target::new(&spec, &facts()),
        ..RenderContext::default()
    };
    render(&spec, &Place::FIRST, 0, &[], None, &context)
}

fn hook(rendered: &Rendered) -> Option<&str> {
    let mut lines = rendered.config.get(raw_lxc::KEY)?.lines();
    lines.find(|line| Mark::PORTS.is_on(line))
}

/// Returns the value that a hook gives a variable before its scripts.
fn variable<'a>(hook: &'a str, name: &str) -> &'a str {
    let (_, rest) = hook.split_once(&format!("; {name}=")).expect(name);
    rest.split_once(';').expect(name).0.trim_matches('"')
}

#[test]
fn a_new_workload_admits_the_workloads_of_its_stack_that_have_no_hook() {
    let rendered = rendered(|_| {});
    let (hook, id) = (
        hook(&rendered).expect("a hook"),
        stack_id("default", "shop"),
    );
    assert_eq!(variable(hook, "closed"), "incusbr0");
    assert_eq!(variable(hook, "peers"), format!("10:66:6a:00:00:02/{id}"));
}

#[test]
fn the_group_says_whether_an_app_has_a_stack_and_reaches_all_ports() {
    let id = stack_id("default", "shop");
    for (has_stack, reaches_all_ports, expected) in [
        (true, false, format!("68{id}")),
        (true, true, format!("69{id}")),
        (false, true, "69000000".to_owned()),
        (false, false, "6a000000".to_owned()),
    ] {
        let rendered = rendered(|spec| {
            spec.stack.take_if(|_| !has_stack);
            spec.networking.reaches_all_ports = reaches_all_ports;
        });
        let group = variable(hook(&rendered).expect("a hook"), "group");
        let group: u32 = group.parse().expect("a number");
        assert_eq!(format!("{group:x}"), expected);
        let owner = PortOwner::of(&rendered.config).expect("a workload");
        assert_eq!(
            (owner.has_hook, owner.reaches_all_ports),
            (true, reaches_all_ports)
        );
    }
}

#[test]
fn a_card_on_the_lan_and_an_isolated_stack_stay_as_they_are() {
    let on_lan = rendered(|spec| {
        spec.workload.devices = [("eth0".to_owned(), card("br0", &[]))].into();
    });
    assert_eq!(hook(&on_lan), None);
    assert_eq!(hook(&rendered(|spec| spec.is_isolated = true)), None);
}

#[test]
fn the_agent_closes_the_workloads_of_its_member_and_no_other_instance() {
    let hook = hook_of_member(&None, &facts()).expect("a hook").to_string();
    let [shop, blog] = ["shop", "blog"].map(|stack| group("default", Some(stack), false));
    let expected = format!("new0/{shop} old0/{shop} other0/{blog}");
    assert_eq!(variable(&hook, "ports"), expected);
    assert_eq!(variable(&hook, "peers").split(' ').count(), 2);
    assert!(hook_of_member(&Some("m2".to_owned()), &facts()).is_none());
}
