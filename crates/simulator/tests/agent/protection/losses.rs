//! Tests what the agent does after a person has deleted a volume.

use domain_fleet::data::point::PointKind;
use serde_json::Value;
use simulator::server::Driver;
use tokio::time::sleep;

use super::restore::restore;
use super::{db, with_copy};
use crate::site::{Site, seconds, spec};

async fn delete_volumes(site: &Site, member: &str) {
    for volume in site
        .control
        .stored_volumes()
        .iter()
        .filter(|one| one.member == member)
    {
        let line = format!(
            "DELETE /1.0/storage-pools/local/volumes/custom/{}?target={member}",
            volume.name
        );
        site.ask(&line, Value::Null).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_volume_is_reported_and_never_replaced_by_an_empty_one() {
    let site = with_copy(Driver::Zfs).await;
    site.hold("db", None).await;
    site.delete("db-g0").await;
    delete_volumes(&site, "m1").await;
    site.unhold().await;
    sleep(seconds(200)).await;
    assert_eq!(site.volumes_like("db-data"), []);
    site.expect_in_status("db-data of app db is gone, but m2 has a copy")
        .await;
    restore(&site, &site.points(&db(), PointKind::Copy).await[0])
        .await
        .expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_copy_is_not_offered_and_is_made_again() {
    let site = with_copy(Driver::Zfs).await;
    delete_volumes(&site, "m2").await;
    assert_eq!(site.points(&db(), PointKind::Copy).await, []);
    sleep(seconds(200)).await;
    restore(&site, &site.points(&db(), PointKind::Copy).await[0])
        .await
        .expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn only_an_apply_that_begins_after_the_loss_creates_an_empty_volume() {
    let site = Site::on_driver(3, Driver::Zfs).await;
    site.deploy("db", "v1").await;
    let mut slow = spec("db", "v2");
    slow.health.min_healthy_time = seconds(60);
    let (member, apply) = (site.member_of("db"), site.apply(&slow));
    let lose = async {
        sleep(seconds(20)).await;
        site.control.power_off(&member);
        site.ask(
            &format!("DELETE /1.0/cluster/members/{member}?force=1"),
            Value::Null,
        )
        .await;
    };
    let (result, ()) = tokio::join!(apply, lose);
    assert_eq!(site.volumes_like("db-data"), [], "{result:?}");
    site.apply(&slow).await.expect("an empty app");
    assert_eq!(site.volumes_like("db-data").len(), 1);
}
