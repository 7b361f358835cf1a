//! Tests what `status` says while the first apply runs.

use serde_json::json;
use tokio::time::timeout;

use crate::applies::pause_after_create;
use crate::site::{Site, seconds, spec};

/// Returns the problems that are more than a running change.
async fn failures(site: &Site) -> Vec<String> {
    let problems = site.report().await.problems.into_iter();
    problems
        .filter(|one| !one.is_change)
        .map(|one| one.summary)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn agents_that_are_being_created_are_no_failure() {
    let site = Site::bare(3).await;
    let _apply = pause_after_create(&site, site.apply(&spec("agent", "v1"))).await;
    site.expect_reported("No agent acts").await;
    assert_eq!(failures(&site).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_is_starting_does_not_blame_its_member() {
    let site = Site::bare(1).await;
    let mut db = spec("db", "v1");
    db.health.min_healthy_time = seconds(60);
    timeout(seconds(10), site.apply(&db))
        .await
        .expect_err("a running apply");
    // Incus writes this key before it lists the instance as running.
    site.power("db-g0", "stop").await;
    let starting = json!({ "config": { "volatile.last_state.power": "RUNNING" } });
    site.ask("PATCH /1.0/instances/db-g0", starting).await;
    assert_eq!(failures(&site).await, [""; 0]);
}
