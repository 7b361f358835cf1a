//! Tests of copies that can't be made. The app keeps running, and the good copies stay.

use domain::protection::PointKind;
use serde_json::json;
use simulator::server::Driver;
use tokio::time::sleep;

use super::{db, protected, with_copy};
use crate::site::{Site, seconds};

#[tokio::test(start_paused = true)]
async fn a_full_pool_and_an_offline_standby_are_reported_and_delete_no_copy() {
    let site = with_copy(Driver::Zfs).await;
    let copies = site.points(&db(), PointKind::Copy).await;
    site.control.fill_pool("m2");
    sleep(seconds(100)).await;
    site.expect_in_status("the pool local on m2 is too full")
        .await;
    site.control.power_off("m2");
    sleep(seconds(150)).await;
    site.expect_in_status("the standby m2 is offline").await;
    site.write(2);
    assert_eq!(site.points(&db(), PointKind::Copy).await, copies);
    site.control.free_pool("m2");
    site.control.bring_back("m2");
    sleep(seconds(150)).await;
    assert_eq!(site.full_report().await.problems, []);
    assert_eq!(
        site.volumes_like("homelab.standby."),
        [(vec![1, 2], "m2".to_owned())]
    );
    assert_eq!(
        site.history().await.matches("the copy has failed").count(),
        1
    );
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_has_lost_its_snapshots_never_overwrites_its_copy() {
    let site = with_copy(Driver::Dir).await;
    for point in site.points(&db(), PointKind::Copy).await {
        let path = format!(
            "db-data/snapshots/{}?target=m1",
            point.snapshot.expect("a snapshot")
        );
        site.ask(
            &format!("DELETE /1.0/storage-pools/local/volumes/custom/{path}"),
            json!(null),
        )
        .await;
    }
    site.write(2);
    sleep(seconds(200)).await;
    assert_eq!(
        site.volumes_like("homelab.rescue."),
        [(vec![1], "m2".to_owned())]
    );
    assert_eq!(
        site.volumes_like("homelab.standby."),
        [(vec![1, 2], "m2".to_owned())]
    );
}

#[tokio::test(start_paused = true)]
async fn the_agent_thaws_an_app_whose_apply_was_killed_during_the_snapshot() {
    let site = with_copy(Driver::Dir).await;
    let is_frozen =
        async || site.ask("GET /1.0/instances/db-g0", json!(null)).await["status"] == "Frozen";
    tokio::select! {
        () = async { while !is_frozen().await { sleep(seconds(1) / 10).await } } => {}
        applied = site.apply(&protected("v2")) => panic!("the apply has frozen nothing: {applied:?}"),
    }
    sleep(seconds(15)).await;
    assert!(is_frozen().await);
    assert_eq!(site.report().await.problems, []);
    sleep(seconds(45)).await;
    site.write(2);
    assert_eq!(site.describe("db"), ["db-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn an_apply_refuses_a_standby_without_a_second_member() {
    let site = Site::bare(1).await;
    let error = site
        .apply(&protected("v1"))
        .await
        .expect_err("one member")
        .describe();
    assert!(
        error.contains("The standby needs a second member"),
        "{error}"
    );
}
