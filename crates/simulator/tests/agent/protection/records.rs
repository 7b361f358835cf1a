//! Tests of records that a later release, or a computer with a wrong clock, has written.

use domain_automation::agent::report;
use domain_fleet::data::DataRecord;
use domain_fleet::data::point::PointKind;
use domain_fleet::store::hold::Hold;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::rollout_record::RolloutRecord;
use reconcile::snapshot;
use serde_json::{Value, json};
use simulator::server::Driver;
use tokio::time::sleep;

use super::restore::restore;
use super::{db, protected, with_copy};
use crate::site::{Site, play, seconds};

/// Returns the number and the stored form of the record of `db`.
async fn data_record(site: &Site) -> (u64, Value) {
    let number = site.fleet().await.data[&db()].0;
    let line = format!("GET /1.0/profiles/data.app-db.r{number}?project=homelab");
    let profile = site.ask(&line, Value::Null).await;
    let text = profile["config"][DataRecord::KEY].as_str().expect("a key");
    (number, serde_json::from_str(text).expect("JSON"))
}

async fn edit_data_record(site: &Site, edit: impl FnOnce(&mut Value)) {
    let (number, mut record) = data_record(site).await;
    edit(&mut record);
    let profile = format!("data.app-db.r{}", number + 1);
    site.store_record(&profile, DataRecord::KEY, &record).await;
}

#[test]
fn an_unreadable_record_blocks_only_its_unit_and_status_names_it() {
    for profile in [
        "move.app-db.r900",
        "data.app-db.r900",
        "work.db.r900",
        "failed-upgrades.db",
        "repository.app-db",
        "scratch.later",
    ] {
        play(async {
            let site = with_copy(Driver::Zfs).await;
            let (kind, _) = profile.split_once('.').expect("a kind");
            let later = json!({ "unit": db(), "phase": "later", "pending": { "later": "x" }, "points": 1, "adopted": 1 });
            site.store_record(profile, &format!("user.homelab-ops.{kind}"), &later)
                .await;
            site.delete("db-g0").await;
            site.expect_quiet(120).await;
            site.expect_in_status(profile).await;
            for command in [site.apply(&protected("v2")), site.destroy("db")] {
                let error = command.await.expect_err("a refusal").describe();
                assert!(error.contains(profile), "{error}");
            }
            site.deploy("web", "v1").await;
            site.delete_record(profile).await;
            site.settles_within(120).await;
            assert_eq!(site.records(), [1]);
        });
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_hold_still_keeps_the_agent_away_from_its_app() {
    let site = Site::with(&["web"]).await;
    let later = json!({ "app": "web", "by": { "later": 1 } });
    site.store_record("act.later", Hold::KEY, &later).await;
    site.delete("web-g0").await;
    site.expect_quiet(60).await;
    site.expect_in_status("act.later").await;
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_hold_of_all_apps_keeps_the_agent_away_from_each() {
    let site = Site::with(&["web"]).await;
    let later = json!({ "by": { "later": 1 } });
    site.store_record("act.later", Hold::KEY, &later).await;
    site.delete("web-g0").await;
    site.expect_quiet(60).await;
    site.expect_in_status("act.later").await;
}

#[tokio::test(start_paused = true)]
async fn the_status_of_one_app_names_a_record_that_blocks_all() {
    let site = Site::with(&["web"]).await;
    site.store_record("act.later", Hold::KEY, &json!([])).await;
    site.delete("web-g0").await;
    let read = snapshot::read(&site.cluster).await.expect("a snapshot");
    let problems = report::for_fleet(&read.view("default"), Some("web")).problems;
    assert_eq!(problems.len(), 2, "{problems:#?}");
    for problem in problems {
        assert!(problem.help.contains("act.later"), "{problem:#?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollout_keeps_the_fields_of_a_later_release() {
    let site = Site::with(&["web"]).await;
    let web = site.fleet().await.app("web");
    let mut record = json!(web.rollout_record);
    record["later"] = json!([1]);
    site.store_record(
        &format!("work.web.r{}", web.record_number + 1),
        RolloutRecord::KEY,
        &record,
    )
    .await;
    site.deploy("web", "v2").await;
    let after = site.fleet().await.app("web");
    assert!(after.record_number > web.record_number + 1);
    assert_eq!(json!(after.rollout_record)["later"], json!([1]));
}

#[tokio::test(start_paused = true)]
async fn a_rewritten_record_keeps_the_fields_of_a_later_release() {
    let site = with_copy(Driver::Zfs).await;
    edit_data_record(&site, |record| {
        record["later"] = json!([1]);
        record["backup"]["later"] = json!(2);
    })
    .await;
    let (before, _) = data_record(&site).await;
    sleep(seconds(70)).await;
    let (after, record) = data_record(&site).await;
    assert!(after > before);
    assert_eq!(
        [&record["later"], &record["backup"]["later"]],
        [&json!([1]), &json!(2)]
    );
}

#[tokio::test(start_paused = true)]
async fn an_app_fails_over_after_a_restore_from_a_computer_with_a_fast_clock() {
    let site = with_copy(Driver::Zfs).await;
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    restore(&site, &copy).await.expect("a restore");
    sleep(seconds(20)).await;
    edit_data_record(&site, |record| {
        record["switched_at"] = json!(record["switched_at"].as_i64().expect("a time") + 3_600_000);
    })
    .await;
    site.write(2);
    sleep(seconds(70)).await;
    site.control.power_off("m2");
    site.fence("m2").await;
    sleep(seconds(60)).await;
    assert_eq!(site.records(), [1, 2]);
}
