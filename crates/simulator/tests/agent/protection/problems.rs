//! Tests of copies that can't be made. The app keeps running, and the good copies stay.

use domain_automation::agent::report::AppState;
use domain_fleet::data::point::PointKind;
use reconcile::snapshot;
use serde_json::json;
use simulator::server::{Driver, Fate};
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

#[tokio::test(start_paused = true)]
async fn old_snapshots_are_deleted_while_a_standby_that_died_during_a_copy_stays_off() {
    let site = with_copy(Driver::Btrfs).await;
    while site
        .fleet()
        .await
        .data_of(&db())
        .is_none_or(|record| record.pending.is_empty())
    {
        sleep(seconds(1) / 5).await;
    }
    site.control.power_off("m2");
    sleep(seconds(120)).await;
    for image in ["v2", "v3", "v1", "v2", "v3"] {
        site.apply(&protected(image)).await.expect("an upgrade");
    }
    let live = site
        .control
        .stored_volumes()
        .into_iter()
        .find(|one| one.name == "db-data")
        .expect("a volume");
    assert_eq!(
        live.snapshots
            .iter()
            .filter(|one| one.name.contains("upgrade"))
            .count(),
        3
    );
}

#[tokio::test(start_paused = true)]
async fn a_copy_begins_a_new_set_if_btrfs_lacks_the_parent_of_a_snapshot() {
    let site = with_copy(Driver::Btrfs).await;
    let before = site.points(&db(), PointKind::Copy).await.remove(0);
    let mut fate = Some(Fate::Refused("ERROR: cannot find parent subvolume"));
    site.disturb(move |_, line| {
        fate.take_if(|_| line.starts_with("POST /1.0/storage-pools/local/volumes/custom?"))
            .unwrap_or(Fate::Answered)
    });
    sleep(seconds(60)).await;
    assert_ne!(site.points(&db(), PointKind::Copy).await[0].set, before.set);
    assert!(!site.history().await.contains("the copy has failed"));
}

#[tokio::test(start_paused = true)]
async fn after_the_removal_of_its_member_status_names_the_restore_of_an_app() {
    let site = with_copy(Driver::Zfs).await;
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    site.control.power_off("m1");
    sleep(seconds(30)).await;
    site.ask("DELETE /1.0/cluster/members/m1?force=1", json!(null))
        .await;
    site.expect_in_status(&format!("`homelabctl restore db {}`", copy.id))
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_app_on_a_silent_member_is_unknown_until_a_person_confirms_that_it_is_off() {
    let site = Site::with(&["db"]).await;
    let state = async || {
        let snapshot = snapshot::read(&site.cluster).await.expect("a look");
        AppState::of(&snapshot.view("default"), "db", true, 0)
    };
    let home = site.member_of("db");
    site.control.cut_off(&home);
    sleep(seconds(30)).await;
    assert_eq!(state().await, AppState::Unknown);
    site.control.power_off(&home);
    site.fence(&home).await;
    assert_eq!(state().await, AppState::Down);
}

#[tokio::test(start_paused = true)]
async fn a_probe_that_reaches_no_online_member_proves_nothing() {
    use reconcile::recovery::{Answer, reaches_members};
    let site = Site::with(&[]).await;
    site.control.power_off("m3");
    sleep(seconds(30)).await;
    let snapshot = snapshot::read(&site.cluster).await.expect("a look");
    let dead = &snapshot.listing.urls["m3"];
    let only = |is_dead: bool| {
        async move |address: String| {
            if dead.ends_with(&address) == is_dead {
                Answer::Accepted
            } else {
                Answer::Nothing
            }
        }
    };
    assert!(reaches_members(&snapshot, only(false)).await);
    assert!(!reaches_members(&snapshot, only(true)).await);
}

#[tokio::test(start_paused = true)]
async fn an_app_that_an_evacuation_has_stopped_is_not_healthy() {
    let site = Site::with(&["db"]).await;
    let home = site.member_of("db");
    let evacuation = json!({ "action": "evacuate", "mode": "stop" });
    site.ask(
        &format!("POST /1.0/cluster/members/{home}/state"),
        evacuation,
    )
    .await;
    sleep(seconds(30)).await;
    let snapshot = snapshot::read(&site.cluster).await.expect("a look");
    let state = AppState::of(&snapshot.view("default"), "db", false, 0);
    assert_eq!(state, AppState::Stopped);
    site.expect_in_status(&format!("waits for the evacuated member {home}"))
        .await;
}
