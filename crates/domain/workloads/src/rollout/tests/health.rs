//! Tests how the health after a rollout moves traffic.

use std::net::Ipv4Addr;
use std::sync::Arc;

use domain_fleet::health::{Condition, Subject, Verdict};
use domain_spec::service::DRAIN;

use super::services::{service_fixture, service_state, spec_with_service, steps};
use super::*;
use crate::address::candidacies;

fn judge(there: &mut Fixture, subject: Subject, workloads: &str, verdict: Verdict) {
    for workload in workloads.split_whitespace() {
        let condition = Condition {
            verdict,
            since: NOW,
            reason: String::new(),
            run: String::new(),
        };
        there
            .observation
            .health
            .set(subject, workload, Some(condition));
    }
}

#[test]
fn traffic_leaves_an_unhealthy_replica_only_for_a_healthy_one() {
    for (failing, verdict, expected) in [
        ("web-0-g0", Verdict::Unhealthy, "m2 to web-1-g0:80"),
        ("web-0-g0", Verdict::Starting, "m2 to web-1-g0:80"),
        ("web-0-g0", Verdict::Unknown, ""),
        ("web-0-g0 web-1-g0", Verdict::Unhealthy, ""),
    ] {
        let both = "0 g0 v1 running healthy @m2, 1 g0 v1 running healthy @m2";
        let mut there = service_fixture("v1 x2", both, "web-0-g0");
        judge(&mut there, Subject::Check, failing, verdict);
        let spec = spec_with_service("v1 x2", "80");
        assert_eq!(steps(&spec, &there), expected, "{failing} {verdict:?}");
        let is_degraded = phase::of(&there.inputs(&spec)) == phase::Phase::Degraded;
        assert_eq!(is_degraded, verdict != Verdict::Unknown);
    }
}

#[test]
fn an_address_leaves_an_unhealthy_replica_only_for_a_healthy_one_with_an_agent() {
    for (subject, failing, verdict, agent, stays) in [
        (
            Subject::Check,
            "web-0-g0",
            Verdict::Unhealthy,
            "running",
            false,
        ),
        (
            Subject::Check,
            "web-0-g0",
            Verdict::Unhealthy,
            "unfinished",
            true,
        ),
        (
            Subject::Check,
            "web-0-g0 web-1-g0",
            Verdict::Unhealthy,
            "running",
            true,
        ),
        (
            Subject::Check,
            "web-0-g0",
            Verdict::Unknown,
            "running",
            true,
        ),
        (
            Subject::Endpoint,
            "web-0-g0",
            Verdict::Misrouted,
            "running",
            true,
        ),
        (
            Subject::Endpoint,
            "web-0-g0",
            Verdict::Blocked,
            "running",
            false,
        ),
    ] {
        let both = "0 g0 v1 running healthy @m2, 1 g0 v1 running healthy @m1";
        let mut there = service_fixture("v1 x2", both, "web-0-g0 web-1-g0");
        let hosts = &mut Arc::make_mut(&mut service_state(&mut there).network).hosts;
        hosts
            .values_mut()
            .for_each(|host| *host = Ipv4Addr::LOCALHOST);
        judge(&mut there, subject, failing, verdict);
        let agents = fixture(&format!("0 g0 v1 running @m2, 1 g0 v1 {agent} @m1")).observation;
        let duties = candidacies(&there.observation, &agents, &Some("m2".to_owned()), DRAIN);
        assert_eq!(
            !duties.is_empty(),
            stays,
            "{subject:?} {failing} {verdict:?} {agent}"
        );
    }
}

#[test]
fn a_forward_that_does_not_work_is_written_again_once() {
    let mut there = service_fixture("v1 x1", "0 g0 v1 running healthy @m2", "web-0-g0");
    judge(
        &mut there,
        Subject::Endpoint,
        "web-0-g0",
        Verdict::Misrouted,
    );
    let spec = spec_with_service("v1 x1", "80");
    assert_eq!(steps(&spec, &there), "m2 to web-0-g0:80");
    there.rollout_record = decide(&there.inputs(&spec)).rollout_record;
    assert_eq!(steps(&spec, &there), "");
}

#[test]
fn the_settings_for_the_time_after_a_rollout_start_no_rollout() {
    let mut changed = spec("v1 x1");
    changed.health.interval = Some(5000);
    changed.health.on_failure = domain_spec::app::OnFailure::Restart;
    assert_eq!(changed.hash(), spec("v1 x1").hash());
}

#[test]
fn clients_next_to_an_unhealthy_replica_follow_the_address() {
    for (failing, expected) in [
        ("web-0-g0", "m1 to web-1-g0:80"),
        ("web-0-g0 web-1-g0", "m1 to web-1-g0:80, m2 to web-0-g0:80"),
    ] {
        let both = "0 g0 v1 running healthy @m2, 1 g0 v1 running healthy @m1";
        let mut there = service_fixture("v1 x2", both, "");
        judge(&mut there, Subject::Check, failing, Verdict::Unhealthy);
        let mut spec = spec_with_service("v1 x2", "80");
        spec.service.as_mut().expect("a service").address = Some(Ipv4Addr::new(192, 0, 2, 220));
        assert_eq!(steps(&spec, &there), expected);
    }
}

#[test]
fn agents_that_do_not_hear_each_other_all_hold_an_address() {
    let address = Ipv4Addr::new(192, 0, 2, 220);
    let mut agents = fixture(
        "0 g0 v1 running @m1, 0 g1 v1 running @m1, 1 g0 v1 running @m2, 2 g0 v1 running @m3",
    )
    .observation;
    agents.announced = agents
        .workloads
        .iter()
        .map(|one| (one.name.clone(), address))
        .collect();
    // The agent of m3 has just started, and its list is from before a power cut.
    agents.ready = agents.workloads[..3]
        .iter()
        .map(|one| one.name.clone())
        .collect();
    assert_eq!(
        crate::address::holders(address, &agents),
        ["m1", "m2"].into()
    );
}
