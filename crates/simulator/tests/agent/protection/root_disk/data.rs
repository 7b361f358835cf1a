//! Tests of moves, failovers, backups and destroys of a kept root disk.

use domain_spec::app::AppSpec;
use domain_spec::value::moment::Moment;
use domain_workloads::power::Action;
use reconcile::app::power;
use reconcile::protection::collector;
use serde_json::{Value, json};
use simulator::server::Fate;
use tokio::time::sleep;

use super::{machine, with_machine};
use crate::moves::interrupted::at_request;
use crate::moves::move_to;
use crate::protection::restore::restore;
use crate::protection::{backups, db, standby};
use crate::site::{Site, play, seconds};
use crate::stride;

async fn with_standby() -> (Site, AppSpec) {
    let spec = AppSpec {
        protection: standby(Some("m2")),
        ..machine()
    };
    let site = with_machine(&spec).await;
    site.deploy("agent", "v1").await;
    sleep(seconds(70)).await;
    (site, spec)
}

#[test]
fn a_move_that_is_killed_at_any_request_keeps_the_disk_and_its_identity() {
    let identity = |one: Value| {
        ["volatile.uuid", "volatile.cloud-init.instance-id"].map(|key| one["config"][key].clone())
    };
    let story = async |at| {
        let site = with_machine(&machine()).await;
        let before = identity(site.machine().await);
        let reached = at_request(&site, at, Fate::Answered);
        let is_killed = tokio::select! {
            () = reached.notified() => true,
            _ = move_to(&site, db(), "m2") => false,
        };
        sleep(seconds(60)).await;
        move_to(&site, db(), "m2").await.expect("the next move");
        let collecting = collector::run(&site.person(), Moment(i64::MAX)).await;
        collecting.expect("a run of the collector");
        assert_eq!(
            (site.records(), site.root_disks().len()),
            (vec![1], 1),
            "request {at}"
        );
        let now = site.machine().await;
        assert_eq!(now["location"], "m2");
        assert_eq!(identity(now), before, "request {at}");
        is_killed
    };
    let count = (0..)
        .step_by(stride(4))
        .take_while(|at| play(story(*at)))
        .count();
    assert!(count * stride(4) > 30);
}

#[tokio::test(start_paused = true)]
async fn a_failover_keeps_the_old_disk_as_a_rescue_that_never_boots() {
    let (site, _) = with_standby().await;
    site.write(2);
    site.control.power_off("m1");
    site.fence("m1").await;
    sleep(seconds(150)).await;
    assert_eq!(site.records(), [1]);

    site.control.bring_back("m1");
    sleep(seconds(150)).await;
    assert_eq!(
        site.volumes_like("homelab-rescue-"),
        [(vec![1, 2], "m1".to_owned())]
    );
    let rescue = site
        .root_disks()
        .into_iter()
        .find(|name| name.contains("rescue"))
        .expect("a rescue");
    let start = site
        .control
        .ask(
            &format!("PUT /1.0/instances/{rescue}/state"),
            &json!({ "action": "start" }),
        )
        .await;
    assert_eq!(start["type"], "error");
}

/// Returns a site in the middle of a long copy, which has locked the machine.
async fn with_long_copy() -> (Site, AppSpec) {
    let (site, spec) = with_standby().await;
    // Each snapshot adds a quarter of a second to the next copy.
    for number in 0..200 {
        let name = json!({ "name": format!("snap{number}") });
        site.ask("POST /1.0/instances/db-g0/snapshots", name).await;
    }
    let try_lock = async || {
        site.control
            .ask("PATCH /1.0/instances/db-g0", &json!({}))
            .await
    };
    while try_lock().await["type"] != "error" {
        sleep(seconds(1) / 10).await;
    }
    sleep(seconds(5)).await;
    assert_eq!(try_lock().await["type"], "error");
    (site, spec)
}

#[tokio::test(start_paused = true)]
async fn a_change_waits_for_a_copy_that_has_locked_the_machine() {
    let (site, mut spec) = with_long_copy().await;
    spec.workload
        .environment
        .insert("MODE".to_owned(), "1".to_owned());
    site.apply(&spec).await.expect("a change");
    assert_eq!(site.fleet().await.app("db").rollout_record.kills, []);
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_a_copy_that_has_locked_the_machine() {
    let (site, _) = with_long_copy().await;
    Box::pin(power::run(&site.person(), "db", Action::Stop))
        .await
        .expect("a stop");
    assert_eq!(site.fleet().await.app("db").rollout_record.kills, []);
}

#[tokio::test(start_paused = true)]
async fn a_lost_machine_never_starts_empty_and_returns_from_its_backup() {
    let spec = AppSpec {
        protection: backups::declare(None).protection,
        ..machine()
    };
    let site = backups::up(&spec).await;
    site.write(1);
    let backup = backups::back_up(&site).await;
    site.ask(
        "PATCH /1.0/instances/db-g0",
        json!({ "config": { "security.protection.delete": "" } }),
    )
    .await;
    site.delete("db-g0").await;
    sleep(seconds(300)).await;
    site.apply(&spec).await.expect_err("a lost disk");
    assert_eq!(site.running_db(), None);
    site.expect_in_status("Volume db-root_disk of app db is gone, but it has a backup")
        .await;

    restore(&site, &backup).await.expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_keeps_the_disk_even_without_the_delete_protection() {
    let site = with_machine(&machine()).await;
    site.ask(
        "PATCH /1.0/instances/db-g0",
        json!({ "config": { "security.protection.delete": "" } }),
    )
    .await;
    site.destroy("db").await.expect("a destroy");
    site.expect_in_status("No app uses the volume local/db-root_disk")
        .await;
    assert_eq!(
        site.volumes_like("homelab-disk-"),
        [(vec![1], "m1".to_owned())]
    );
}

#[test]
fn a_user_can_delete_the_disk_after_a_destroy_that_was_killed_at_any_request() {
    let story = async |at| {
        let site = with_machine(&machine()).await;
        let reached = at_request(&site, at, Fate::Answered);
        let is_killed = tokio::select! {
            () = reached.notified() => true,
            _ = site.destroy("db") => false,
        };
        sleep(seconds(60)).await;
        site.destroy("db").await.expect("the next destroy");
        let request = format!("DELETE /1.0/instances/{}", site.root_disks()[0]);
        site.control.ask(&request, &Value::Null).await;
        sleep(seconds(5)).await;
        assert_eq!(site.root_disks(), [""; 0], "request {at}");
        is_killed
    };
    assert!((0..).take_while(|at| play(story(*at))).count() > 10);
}
