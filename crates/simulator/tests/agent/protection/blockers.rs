//! Tests what blocks a restore or a failover, and what doesn't.

use domain_fleet::data::point::PointKind;
use reconcile::error::Error;
use serde_json::json;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::restore::restore;
use super::{db, protected, with_copy};
use crate::site::{ApplyOptions, Site, seconds};

async fn lose_m1(site: &Site) {
    site.control.power_off("m1");
    site.fence("m1").await;
    sleep(seconds(60)).await;
}

/// Returns the refusal of a restore of the newest copy. The restore must not have changed anything.
async fn refusal(site: &Site) -> String {
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    site.requests();
    let error = restore(site, &copy).await.expect_err("a refusal");
    let mut changes = site.changes();
    changes.retain(|(who, line)| who == "apply" && !line.contains("/1.0/profiles"));
    assert_eq!(changes, [], "{}", error.describe());
    error.describe()
}

#[tokio::test(start_paused = true)]
async fn after_ctrl_c_an_app_fails_over_with_its_last_good_image() {
    let site = with_copy(Driver::Zfs).await;
    let how = ApplyOptions::default();
    let stop = how.stop.clone();
    site.disturb(move |who, line| {
        if who == "apply" && line.starts_with("PUT /1.0/instances/db-g0/state") {
            stop.cancel();
        }
        Fate::Answered
    });
    let stopped = site.apply_as(&protected("v2"), how).await;
    assert!(matches!(stopped, Err(Error::Held { .. })), "{stopped:?}");
    lose_m1(&site).await;
    let running = site.instances_of("db").into_iter().find(|one| one.runs);
    let running = running.expect("a failover");
    assert_eq!((&*running.member, &*running.image), ("m2", "v1"));
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn the_hold_of_a_person_delays_a_failover_until_it_ends() {
    let site = with_copy(Driver::Zfs).await;
    site.hold("db", None).await;
    lose_m1(&site).await;
    assert_eq!(site.running_db(), None);
    site.expect_in_status("A later failover would use a copy that is")
        .await;
    site.expect_in_status("The failover of app db waits for the hold")
        .await;
    site.unhold().await;
    sleep(seconds(30)).await;
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn without_an_agent_no_restore_leaves_a_member_that_would_start_the_app_again() {
    let site = with_copy(Driver::Zfs).await;
    site.destroy("agent").await.expect("a destroy");
    lose_m1(&site).await;
    let error = refusal(&site).await;
    assert!(error.contains("would start app db again"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_restore_refuses_a_protected_workload_and_a_second_user_before_it_stops_anything() {
    let site = with_copy(Driver::Zfs).await;
    let protect = json!({ "config": { "security.protection.delete": "true" } });
    site.ask("PATCH /1.0/instances/db-g0", protect).await;
    let disk = json!({ "type": "disk", "pool": "local", "source": "db-data", "path": "/data" });
    let root = json!({ "type": "disk", "pool": "local", "path": "/" });
    let guest = json!({ "name": "guest", "source": { "type": "none" }, "devices": { "data": disk, "root": root } });
    site.ask("POST /1.0/instances?target=m1", guest).await;
    sleep(seconds(5)).await;
    let error = refusal(&site).await;
    for reason in ["db-g0 is protected", "guest uses volume db-data"] {
        assert!(error.contains(reason), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_is_added_during_an_outage_leaves_an_app_that_incus_would_start_again() {
    let site = with_copy(Driver::Zfs).await;
    site.destroy("agent").await.expect("a destroy");
    lose_m1(&site).await;
    site.deploy("agent", "v1").await;
    sleep(seconds(120)).await;
    assert_eq!(site.running_db(), None);
    site.expect_in_status("would start app db again").await;
    site.control.bring_back("m1");
    site.settles_within(200).await;
}
