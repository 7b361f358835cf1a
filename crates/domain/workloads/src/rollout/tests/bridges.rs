//! Tests apps that have a bridge of their own.

use std::net::Ipv4Addr;
use std::sync::Arc;

use domain_fleet::observation::network::Bridge;
use domain_spec::bridge_name;

use super::services::{service_fixture, service_state, spec_with_service, steps};
use super::*;
use crate::service::bridge::{AgentAddress, Neighbour};

fn with_address(declared: &str) -> AppSpec {
    let mut spec = spec_with_service(declared, "80");
    spec.service.as_mut().expect("a service").address = Some(Ipv4Addr::new(192, 0, 2, 220));
    spec
}

#[test]
fn a_workload_on_the_former_bridge_keeps_its_former_endpoint() {
    let mut there = service_fixture("v1 x1", "0 g0 v1 running healthy @m2", "web-0-g0");
    let own = Bridge::read(&[("ipv4.address".to_owned(), "10.9.0.1/24".to_owned())].into());
    let network = Arc::make_mut(&mut service_state(&mut there).network);
    network
        .bridges
        .insert(bridge_name::of("p/web"), own.expect("a bridge"));
    let mut spec = with_address("v1 x1");
    assert_eq!(steps(&spec, &there), "m2 to, m2 to web-0-g0:80");
    spec.has_own_bridge = true;
    assert_eq!(steps(&spec, &there), "create on m2");
}

#[test]
fn an_app_chooses_its_bridge_once_and_keeps_it_with_its_address() {
    let (plain, shared) = (spec_with_service("v1 x1", "80"), with_address("v1 x1"));
    let own = AppSpec {
        has_own_bridge: true,
        ..shared.clone()
    };
    assert_eq!(
        [None, Some(&plain), Some(&shared)].map(|before| shared.gains_address(before)),
        [true, true, false]
    );
    assert_eq!(shared.hash(), plain.hash());
    assert!(shared.declares_same(&own) && shared.with_bridge_of(&own).hash() == own.hash());
    assert!(!plain.with_bridge_of(&own).has_own_bridge);
}

#[test]
fn only_apps_on_one_bridge_and_outside_a_stack_block_each_other() {
    let app = |name: &str, has_service, has_own_bridge, stack: Option<&str>| Neighbour {
        name: name.to_owned(),
        has_service,
        has_own_bridge,
        stack: stack.map(str::to_owned),
    };
    let web = app("web", true, false, Some("shop"));
    for (other, is_blocked) in [
        (app("proxy", true, false, None), true),
        (app("worker", false, false, None), true),
        (app("proxy", true, true, None), false),
        (app("worker", false, false, Some("shop")), false),
        (web.clone(), false),
    ] {
        assert_eq!(
            web.first_blocked([&other]).is_some(),
            is_blocked,
            "{other:?}"
        );
    }
}

#[test]
fn two_generations_of_an_agent_have_different_addresses() {
    let config = [("ipv4.address".to_owned(), "10.9.0.1/24".to_owned())].into();
    let last =
        |generation| AgentAddress::new(&config, generation).map(|own| own.address.octets()[3]);
    assert_eq!([0, 1, 249, 250].map(last), [2, 3, 251, 2].map(Some));
}
