//! Tests how long the fleet remembers what a destroyed app has mounted.

use super::*;

const TWO_DAYS: u64 = 2 * 24 * 60 * 60;

#[tokio::test(start_paused = true)]
async fn the_record_of_a_destroyed_app_stays_as_long_as_its_volume() {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    let mut db = protected("v1");
    db.protection = Protection::default();
    site.apply(&db).await.expect("an app");
    site.deploy("web", "v1").await;
    let member = site.member_of("db");
    for app in ["db", "web"] {
        site.destroy(app).await.expect("a destroy");
    }
    sleep(seconds(TWO_DAYS)).await;
    site.deploy("other", "v1").await;
    let apps = async || Vec::from_iter(site.fleet().await.apps.keys().cloned());
    assert_eq!(apps().await, ["db", "other"]);

    let volume = format!("/1.0/storage-pools/local/volumes/custom/db-data?target={member}");
    site.ask(&format!("DELETE {volume}"), serde_json::Value::Null)
        .await;
    site.deploy("other", "v2").await;
    assert_eq!(apps().await, ["other"]);
}
