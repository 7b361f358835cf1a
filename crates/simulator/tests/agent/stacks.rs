//! Tests of the agent with the apps of a stack.

use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use incus::file;
use tokio::time::{Instant, sleep};

use crate::fixtures::stacks::{app, apply_stack, apply_stack_with, names_in};
use crate::site::{Site, seconds};

/// Starts a site without agents that has the stack `feeds`, with a database and a stateless app.
async fn feeds() -> Site {
    let site = Site::bare(3).await;
    apply_stack(&site.cluster, "feeds").await.expect("a stack");
    for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
        site.apply(&app(name, r#type, "v1")).await.expect("an app");
    }
    site
}

async fn feeds_with_agents() -> Site {
    let site = feeds().await;
    site.deploy("agent", "v1").await;
    site
}

async fn delete_hosts_file(site: &Site, instance: &str) {
    let delete = file::delete("default", instance, "/etc/hosts");
    let deleted = site.cluster.client.send(delete).await;
    deleted.expect("a hosts file");
}

#[tokio::test(start_paused = true)]
async fn a_lost_hosts_file_is_written_again_unless_the_app_is_on_hold() {
    let site = feeds_with_agents().await;
    let names = names_in(&site.cluster, "web-g0").await;
    assert_eq!(names.len(), 1);
    site.hold("web", None).await;
    delete_hosts_file(&site, "web-g0").await;
    site.expect_quiet(300).await;
    site.unhold().await;
    sleep(seconds(5)).await;
    assert_eq!(names_in(&site.cluster, "web-g0").await, names);

    delete_hosts_file(&site, "db-g0").await;
    sleep(seconds(155)).await;
    assert_eq!(names_in(&site.cluster, "db-g0").await, names);
    site.expect_quiet(300).await;
}

#[tokio::test(start_paused = true)]
async fn a_stateless_app_waits_for_the_member_of_its_stack() {
    let site = feeds_with_agents().await;
    let home = site.instances_of("web")[0].member.clone();
    site.control.power_off(&home);
    sleep(seconds(600)).await;
    assert_eq!(site.describe("web"), ["web-g0 v1 off"]);
    site.control.bring_back(&home);
    site.settles_within(200).await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_rollout_is_not_repeated_in_a_stack_with_volumes() {
    let site = feeds_with_agents().await;
    let broken = app("web", GenericStateless, "ends");
    site.apply(&broken).await.expect_err("a broken image");
    site.expect_quiet(1000).await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn an_app_that_exits_after_a_power_cut_is_started_again_with_growing_pauses() {
    let site = feeds().await;
    let mut worker = app("worker", GenericExclusive, "v1");
    worker.health.min_healthy_time = seconds(5);
    site.apply(&worker).await.expect("an app");
    let home = site.instances_of("worker")[0].member.clone();
    site.control.power_off(&home);
    sleep(seconds(60)).await;
    site.control.bring_back(&home);
    sleep(seconds(30)).await;
    // The worker exits before any agent runs, and again after each restart.
    site.control.crash("worker-g0");
    site.deploy("agent", "v1").await;
    let mut pauses = Vec::new();
    for _ in 0..4 {
        let stopped_at = Instant::now();
        while !site.instances_of("worker")[0].runs {
            assert!(
                stopped_at.elapsed() < seconds(100),
                "it stays off after {pauses:?}"
            );
            sleep(seconds(1) / 2).await;
        }
        pauses.push(stopped_at.elapsed().as_secs());
        site.control.crash("worker-g0");
    }
    assert!(pauses[1] < pauses[2] && pauses[2] < pauses[3], "{pauses:?}");
    site.settles_within(200).await;
    assert_eq!(site.describe("worker"), ["worker-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn a_stop_that_no_agent_saw_long_after_a_boot_keeps_a_database_off() {
    let site = feeds().await;
    site.power("db-g0", "restart").await;
    sleep(seconds(700)).await;
    site.power("db-g0", "stop").await;
    site.deploy("agent", "v1").await;
    site.expect_quiet(700).await;
}

#[tokio::test(start_paused = true)]
async fn status_asks_for_no_apply_while_an_apply_isolates_the_stack() {
    let site = feeds().await;
    site.control.claim_incus_7();
    let provider = site.provider(None);
    apply_stack_with(&provider, "feeds", Default::default(), true)
        .await
        .expect("a change");
    let is_change = async || {
        let mut problems = site.report().await.problems.into_iter();
        problems
            .find(|one| one.summary.starts_with("App web is not isolated"))
            .map(|one| one.is_change)
    };
    let mut db = app("db", GenericExclusive, "v1");
    db.health.min_healthy_time = seconds(60);
    let (applied, meanwhile) = tokio::join!(site.apply(&db), async {
        sleep(seconds(30)).await;
        is_change().await
    });
    applied.expect("an isolated app");
    assert_eq!((meanwhile, is_change().await), (Some(true), Some(false)));
}
