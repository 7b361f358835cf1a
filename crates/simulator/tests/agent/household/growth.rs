//! Counts the requests of each operation on one unit, and the volumes that Incus shows for it, beside few and many others.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_protection::duty::Duty;
use domain_protection::moves::Request;
use domain_spec::app::{AppSpec, AppType};
use domain_spec::protection::Failover;
use reconcile::observe::stored;
use reconcile::protection;
use reconcile::protection::{catalog, moves, restore};
use reconcile::recovery::{self, Answer};
use tokio::time::sleep;

use super::{Household, scale, single};
use crate::fixtures::stacks::{app, apply_stack_with};
use crate::site::{Site, play, seconds};

/// Returns the requests that `operation` has sent, and the number of volumes in the answers.
async fn count(site: &Site, operation: impl Future<Output = ()>) -> (usize, usize) {
    site.requests();
    site.control.take_work();
    operation.await;
    // How often a process polls depends on how long it waits.
    let mut requests = site.requests();
    requests.retain(|(_, line)| !line.contains("/wait") && !line.contains("/profiles/run."));
    (requests.len(), site.control.take_work().volumes)
}

async fn counts(units: u32) -> [(&'static str, (usize, usize)); 4] {
    let Household { site, .. } = &Household::of(units).await;
    let (unit, mut spec) = (&Unit::App("u00".to_owned()), single("u00", "m1", "v1"));
    spec.protection.standby.iter_mut().for_each(|standby| {
        (standby.member, standby.failover) = (Some("m2".to_owned()), Failover::Manual);
    });
    site.apply(&spec).await.expect("a standby");
    sleep(seconds(200)).await;
    // Without the agents, the log has only the requests of this test.
    for agent in site.instances_of("agent") {
        site.power(&agent.name, "freeze").await;
    }
    sleep(seconds(5)).await;

    let copy = async || {
        protection::run(&site.person(), unit, &Duty::Copy)
            .await
            .expect("a copy")
    };
    // From then on, each copy also deletes an old snapshot.
    for _ in 0..3 {
        copy().await;
    }
    let copied = count(site, copy()).await;
    spec.workload
        .config
        .insert("environment.A".to_owned(), "1".to_owned());
    let rolled_out = count(site, async { site.apply(&spec).await.expect("a rollout") }).await;
    let request = Request {
        unit: unit.clone(),
        to: "m3".to_owned(),
        from: None,
        replica: None,
        allow_stop: true,
        reason: "a test".to_owned(),
    };
    let moved = count(site, async {
        moves::run(&site.person(), &request, &|_| {})
            .await
            .expect("a move")
    })
    .await;

    copy().await;
    let points = catalog::read(&site.cluster, unit, None)
        .await
        .expect("points");
    let point = points
        .local
        .iter()
        .rfind(|one| one.kind == PointKind::Copy)
        .expect("a copy");
    site.control.power_off("m3");
    sleep(seconds(25)).await;
    let person = site.person();
    recovery::confirm(&person, "m3", async |_| Answer::Nothing)
        .await
        .expect("a confirmation");
    let fail_over = async {
        restore::run(&person, unit, point, &Default::default(), &|_| {})
            .await
            .expect("a failover");
    };
    let failed_over = count(site, fail_over).await;
    assert!(
        site.instances_of("u00")
            .iter()
            .any(|one| one.runs && one.member == "m2")
    );
    [
        ("copy", copied),
        ("rollout", rolled_out),
        ("move", moved),
        ("failover", failed_over),
    ]
}

#[test]
fn the_work_for_one_unit_is_the_same_beside_few_and_many_others() {
    let units = if scale() == 1 { 12 } else { 60 };
    let (few, many) = (play(counts(3)), play(counts(units)));
    // Each second unit has three volumes, and each volume has a copy.
    let all_volumes = units as usize * 4;
    for ((operation, (requests, volumes)), (_, (more_requests, more_volumes))) in
        few.into_iter().zip(many)
    {
        // Only the list of all volumes shows those of a dead member. A person's restore plans twice, and then keeps one list.
        let lists = if operation == "failover" { 3 } else { 0 };
        assert!(
            more_requests <= requests + 2,
            "{operation}: {requests} requests grew to {more_requests}"
        );
        assert!(
            more_volumes <= volumes + lists * all_volumes,
            "{operation}: {volumes} volumes grew to {more_volumes}"
        );
    }
}

#[test]
fn a_repeated_report_reads_only_the_volumes_that_are_new() {
    play(async {
        let Household { site, .. } = &Household::of(10).await;
        for agent in site.instances_of("agent") {
            site.power(&agent.name, "freeze").await;
        }
        sleep(seconds(5)).await;
        let reporter = site.person().cluster;
        let report = async || {
            let volumes = stored::recent(&reporter, stored::MAX_AGE).await;
            volumes.expect("the volumes")
        };
        let before = report().await;
        site.apply(&single("new", "m1", "v1"))
            .await
            .expect("an app");
        site.control.take_work();
        let after = report().await;
        assert_eq!(after.len(), before.len() + 1);
        assert_eq!(site.control.take_work().volumes, 1);

        site.control.power_off("m3");
        sleep(stored::MAX_AGE * 2).await;
        assert_eq!(report().await, after, "those of an offline member stay");
    });
}

#[test]
fn a_frozen_stack_waits_for_no_list_of_all_instances() {
    play(async {
        let Household { site, units, .. } = &Household::of(2).await;
        for agent in site.instances_of("agent") {
            site.power(&agent.name, "freeze").await;
        }
        sleep(seconds(5)).await;
        site.requests();
        let person = site.person();
        protection::run(&person, &units[1], &Duty::Copy)
            .await
            .expect("a copy");
        let lines = Vec::from_iter(site.requests().into_iter().map(|(_, line)| line));
        let is_freeze = |line: &String| line.starts_with("PUT /1.0/instances/u01");
        let first = lines.iter().position(is_freeze).expect("a freeze");
        let last = lines.iter().rposition(is_freeze).expect("a thaw");
        let frozen = &lines[first..last];
        assert!(frozen.iter().any(|line| line.contains("/snapshots")));
        assert!(
            frozen.iter().all(|line| !line.contains("recursion=1")),
            "{frozen:#?}"
        );
    });
}

#[test]
fn a_rollout_lets_incus_search_the_users_of_no_other_stacks_bridge() {
    play(async {
        let site = Site::on_driver(3, simulator::server::Driver::Btrfs).await;
        site.control.claim_incus_7();
        let spec = |stack: &str, image| AppSpec {
            stack: Some(stack.to_owned()),
            ..app(&format!("{stack}db"), AppType::GenericExclusive, image)
        };
        for stack in ["a", "b", "c"] {
            apply_stack_with(&site.provider(None), stack, Default::default(), true)
                .await
                .expect("a stack");
            site.apply(&spec(stack, "v1")).await.expect("an app");
        }
        site.requests();
        site.apply(&spec("a", "v2")).await.expect("a rollout");
        let searches = |line: &String| {
            let of = |stack| domain_spec::bridge_name::of_stack("default", stack);
            let is_get = |stack| line.starts_with(&format!("GET /1.0/networks/{}?", of(stack)));
            is_get("b") || is_get("c") || line.contains("/networks?") && line.contains("recursion")
        };
        let lines = site.requests().into_iter().map(|(_, line)| line);
        assert_eq!(Vec::from_iter(lines.filter(searches)), [""; 0]);
    });
}
