//! Tests of the checks after a rollout. A frozen workload fails every kind of check.

use domain_spec::app::{OnFailure, Replicas};
use incus::instance::{self, Command};
use tokio::time::{Instant, sleep};

use crate::site::{Site, seconds, spec};

async fn deploy_with_restart(site: &Site, app: &str, replicas: u32) {
    let mut spec = spec(app, "v1");
    (spec.health.on_failure, spec.replicas) = (OnFailure::Restart, Replicas::Count(replicas));
    site.apply(&spec).await.expect(app);
}

/// Waits for the next restart by an agent, and returns the workload.
async fn next_restart(site: &Site) -> String {
    for _ in 0..1000 {
        let changes = site.changes();
        let mut restarted = changes.iter().filter_map(|(_, line)| {
            line.strip_prefix("PUT /1.0/instances/")?
                .split_once("/state")
        });
        if let Some((name, _)) = restarted.next() {
            assert_eq!(restarted.next(), None, "two restarts in one second");
            let name = name.to_owned();
            sleep(seconds(1)).await;
            return name;
        }
        sleep(seconds(1)).await;
    }
    panic!("no restart");
}

#[tokio::test(start_paused = true)]
async fn an_unhealthy_workload_is_only_reported_and_causes_one_write() {
    let site = Site::with(&["web"]).await;
    site.power("web-g0", "freeze").await;
    site.requests();
    sleep(seconds(600)).await;
    let mut writes = site.requests();
    writes.retain(|(_, line)| !line.starts_with("GET") && line.contains("/instances"));
    assert!(
        matches!(&writes[..], [(agent, line)] if line.contains(agent)),
        "{writes:?}"
    );
    site.expect_reported("is unhealthy: its running check fails")
        .await;
    site.power("web-g0", "unfreeze").await;
    site.settles_within(16).await;
}

#[tokio::test(start_paused = true)]
async fn restarts_have_growing_pauses_and_wait_for_the_end_of_a_hold() {
    let site = Site::with(&[]).await;
    deploy_with_restart(&site, "web", 1).await;
    site.hold("web", None).await;
    site.power("web-g0", "freeze").await;
    site.expect_quiet(300).await;
    site.unhold().await;
    let mut waits = Vec::new();
    for _ in 0..5 {
        let since = Instant::now();
        assert_eq!(next_restart(&site).await, "web-g0");
        waits.push(since.elapsed());
        site.power("web-g0", "freeze").await;
    }
    assert!(waits.is_sorted_by(|one, next| one < next), "{waits:?}");
    site.expect_reported("restarted workload web-g0 5 times")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_command_that_hangs_does_not_delay_a_restart() {
    let site = Site::with(&[]).await;
    deploy_with_restart(&site, "web", 1).await;
    let command = Command {
        command: vec!["hang".to_owned()],
        ..Command::default()
    };
    let exec = instance::exec(&site.cluster.project, "web-g0", &command);
    site.cluster.client.send(exec).await.expect("an operation");
    site.power("web-g0", "freeze").await;
    site.changes();
    assert_eq!(next_restart(&site).await, "web-g0");
}

#[tokio::test(start_paused = true)]
async fn a_database_is_restarted_before_its_clients_and_they_take_turns() {
    let site = Site::with(&[]).await;
    for (app, replicas) in [("api", 3), ("db", 1), ("web", 3)] {
        deploy_with_restart(&site, app, replicas).await;
        site.hold(app, None).await;
        for workload in site.instances_of(app) {
            site.power(&workload.name, "freeze").await;
        }
    }
    sleep(seconds(60)).await;
    site.requests();
    site.unhold().await;
    assert_eq!(next_restart(&site).await, "db-g0");
    for _ in 0..6 {
        let since = Instant::now();
        next_restart(&site).await;
        assert!(since.elapsed() >= seconds(14), "{:?}", since.elapsed());
    }
    site.settles_within(16).await;
}
