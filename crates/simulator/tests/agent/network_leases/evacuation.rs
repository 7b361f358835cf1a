//! Tests the evacuation of a member whose app has an automatic failover, and no `allow_stop`.

use domain_automation::maintenance::left_by_evacuation;
use reconcile::protection::moves::{away_from, movable};
use serde_json::json;

use super::*;
use crate::fixtures::as_oci;
use crate::moves::with_writes;

async fn leaving(site: &Site) -> Vec<Unit> {
    let units = Box::pin(movable(&site.cluster, "m1")).await;
    units.expect("a look").into_keys().collect()
}

#[tokio::test(start_paused = true)]
async fn an_evacuation_moves_the_app_to_its_standby_if_it_can() {
    let site = with_agents().await;
    site.apply(&as_oci(declared("v1", Failover::Auto)))
        .await
        .expect("an app");
    // The standby is not the least busy member.
    let mut web = spec("web", "v1");
    web.placement = Some(Placement::on_member("m2"));
    site.apply(&web).await.expect("an app");
    site.expect_armed().await;
    for (is_protected, expected) in [("true", vec![]), ("false", vec![db()])] {
        let patch = json!({ "config": { "security.protection.delete": is_protected } });
        site.ask("PATCH /1.0/instances/db-g0", patch).await;
        assert_eq!(leaving(&site).await, expected);
    }
    with_writes(&site, Box::pin(away_from(&site.person(), &db(), "m1")))
        .await
        .expect("a move");
    assert_eq!(site.member_of("db"), "m2");
}

#[tokio::test(start_paused = true)]
async fn a_system_container_stays_on_its_evacuated_member_and_would_not_fail_over() {
    let site = armed().await;
    assert_eq!(leaving(&site).await, []);
    site.ask(
        "POST /1.0/cluster/members/m1/state",
        json!({ "action": "evacuate" }),
    )
    .await;
    let obstacle = site.obstacle_to_failover().await.expect("an obstacle");
    assert!(obstacle.contains("m1 is evacuated"), "{obstacle}");
    let snapshot = snapshot::read_basic(&site.cluster).await.expect("a look");
    let down = left_by_evacuation(&snapshot.view("default"), "m1").expect("an app");
    assert!(down.ends_with(": db."), "{down}");
}
