//! Tests the forwards and the block volumes of virtual machines.

use std::sync::Arc;

use domain_spec::app::Kind;

use super::services::{service_fixture, service_state, spec_with_service, steps};
use super::*;
use crate::address::migration::arrival;

#[test]
fn the_old_machine_gives_up_its_block_volume_before_the_new_one_is_created() {
    let mut spec = spec("v2 x1 alone");
    spec.workload.kind = Kind::Vm;
    let disk = [("type", "disk"), ("pool", "local"), ("source", "data")];
    let disk = disk.map(|(key, value)| (key.to_owned(), value.to_owned()));
    spec.workload.devices.insert("data".to_owned(), disk.into());
    let there = fixture_with("alone", "0 g0 v1 unfinished healthy @m1");
    assert_eq!(
        summarize(&decide(&there.inputs(&spec))),
        "replica 0: detach the volumes of generation 0; replica 0: create generation 1; again"
    );
}

#[test]
fn the_forward_on_the_new_member_stays_only_while_the_machine_migrates() {
    let mut spec = AppSpec {
        live_migration: true,
        ..spec_with_service("v1 x1", "80")
    };
    let mut there = service_fixture("v1 x1", "0 g0 v1 running healthy @m2", "web-0-g0");
    there.observation.workloads[0].spec = spec.hash();
    let forwards = &mut Arc::make_mut(&mut service_state(&mut there).network).forwards;
    let (mut listen, forward) = forwards.pop_first().expect("a forward");
    listen.address = [192, 0, 2, 220].into();
    spec.service.as_mut().expect("a service").address = Some(listen.address);
    forwards.insert(listen, forward.clone());

    let agents = Observation::default();
    let at = |member: &str| arrival(&spec, &there.observation, &agents, &Some(member.to_owned()));
    assert_eq!(at("m2"), None);
    let arrival = at("m1").expect("an arrival");
    assert_eq!(arrival.rules, forward.shares["p/web"].rules);

    let network = Arc::make_mut(&mut service_state(&mut there).network);
    network.forwards.insert(arrival.listen, forward);
    assert_eq!(steps(&spec, &there), "m1 to");
    there.observation.pending.insert(arrival.workload);
    assert_eq!(steps(&spec, &there), "");
}
