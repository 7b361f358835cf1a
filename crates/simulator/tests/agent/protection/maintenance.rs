//! Tests the copies and the status around planned work.

use domain_spec::app::AppType::GenericExclusive;
use domain_spec::service::Service;
use reconcile::shutdown;
use serde_json::json;

use super::switches::begin_slow_round;
use super::*;
use crate::fixtures::stacks::app;
use crate::moves::move_to;

async fn evacuate(site: &Site, member: &str) {
    let line = format!("POST /1.0/cluster/members/{member}/state");
    site.ask(&line, json!({ "action": "evacuate" })).await;
}

async fn member_of_newest_copy(site: &Site) -> String {
    let mut copies = site.points(&db(), PointKind::Copy).await;
    copies.remove(0).member
}

#[tokio::test(start_paused = true)]
async fn the_status_counts_no_copy_on_the_member_to_which_the_app_has_moved() {
    let site = with_copy(Driver::Btrfs).await;
    site.expect_in_status("The copy of app db on m2").await;
    move_to(&site, db(), "m2").await.expect("a move");
    site.expect_in_status("The app db has no good copy yet")
        .await;
    sleep(seconds(30)).await;
    site.expect_in_status("The copy of app db on m1").await;
}

#[tokio::test(start_paused = true)]
async fn the_copies_leave_an_evacuated_standby_that_the_agent_has_chosen() {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.deploy("agent", "v1").await;
    let declared = AppSpec {
        protection: standby(None),
        ..protected("v1")
    };
    site.apply(&declared).await.expect("an app");
    sleep(seconds(70)).await;
    assert_eq!(member_of_newest_copy(&site).await, "m2");
    evacuate(&site, "m2").await;
    sleep(seconds(130)).await;
    assert_eq!(member_of_newest_copy(&site).await, "m3");
}

#[tokio::test(start_paused = true)]
async fn the_copies_stay_on_an_evacuated_standby_that_is_declared() {
    let site = with_copy(Driver::Btrfs).await;
    evacuate(&site, "m2").await;
    sleep(seconds(130)).await;
    assert_eq!(member_of_newest_copy(&site).await, "m2");
}

#[tokio::test(start_paused = true)]
async fn the_status_blames_the_evacuation_for_the_address_of_an_app_that_it_has_stopped() {
    let site = Site::with(&[]).await;
    let mut declared = protected("v1");
    declared.workload.devices = app("db", GenericExclusive, "v1").workload.devices;
    declared.service = Some(Service {
        ports: vec!["80".parse().expect("a port")],
        drain: seconds(1),
        address: Some([198, 51, 100, 80].into()),
    });
    site.apply(&declared).await.expect("an app");
    evacuate(&site, "m1").await;
    sleep(seconds(30)).await;
    site.expect_in_status("The evacuation of m1 has stopped the app")
        .await;
}

#[tokio::test(start_paused = true)]
async fn the_status_shows_no_running_copy_after_a_shutdown_has_ended_it() {
    let site = with_copy(Driver::Btrfs).await;
    begin_slow_round(&site).await;
    site.expect_in_status("The agent is making the copy").await;
    let faults = Box::pin(shutdown::prepare(&site.person())).await;
    faults.expect("a shutdown");
    sleep(seconds(120)).await;
    let report = format!("{:#?}", site.full_report().await);
    assert!(!report.contains("is making the copy"), "{report}");
}
