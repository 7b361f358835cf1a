//! Tests that the last holder of data stays after a member is lost, and that no other copy does.

use domain_fleet::data::point::{Point, PointKind};
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppSpec;
use reconcile::protection::restore::plan;
use serde_json::{Value, json};
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::backups::{back_up, declare, up};
use super::restore::restore;
use super::{db, protected, with_copy};
use crate::site::{Site, play, seconds};

fn declared() -> AppSpec {
    let mut spec = protected("v1");
    spec.protection.backup = declare(None).protection.backup;
    spec
}

/// Returns a backup with the record 1. Only the newest copy on m2 also has the record 2.
async fn with_newer_copy() -> (Site, Point) {
    let site = up(&declared()).await;
    let backup = back_up(&site).await;
    sleep(seconds(30)).await;
    site.write(2);
    sleep(seconds(60)).await;
    (site, backup)
}

async fn lose(site: &Site, member: &str) {
    site.control.power_off(member);
    sleep(seconds(25)).await;
    let line = format!("DELETE /1.0/cluster/members/{member}?force=1");
    site.ask(&line, Value::Null).await;
}

/// Waits until new copies have displaced the old ones, and restores the newest rescue point.
async fn rescued_records(site: &Site) -> Vec<u64> {
    sleep(seconds(400)).await;
    site.expect_in_status("has a rescue volume, local/homelab.rescue.")
        .await;
    let rescue = site.points(&db(), PointKind::Rescue).await.remove(0);
    restore(site, &rescue).await.expect("a restore");
    site.records()
}

#[test]
fn the_restore_of_older_data_names_the_newer_copy_and_keeps_it() {
    for kind in [PointKind::Backup, PointKind::Copy] {
        play(async move {
            let (site, backup) = with_newer_copy().await;
            lose(&site, "m1").await;
            let copies = site.points(&db(), PointKind::Copy).await;
            let older = if kind == PointKind::Copy {
                &copies[1]
            } else {
                &backup
            };
            let (seen, planned) = Box::pin(plan(
                &site.person(),
                &db(),
                older,
                &RestoreOptions::default(),
            ))
            .await
            .expect("a plan");
            let text = planned.describe_survivors(&seen).concat();
            assert!(
                text.contains(&format!("newer data: {}", copies[0])),
                "{text}"
            );
            restore(&site, older).await.expect("a restore");
            assert_eq!(site.records(), [1]);
            assert_eq!(rescued_records(&site).await, [1, 2]);
        });
    }
}

#[test]
fn a_refresh_that_arrives_after_a_restore_spares_the_earlier_copies() {
    play(async {
        let (site, backup) = with_newer_copy().await;
        let (sender, mut held) = tokio::sync::mpsc::channel(1);
        let mut is_first = true;
        site.disturb(move |who, line| {
            let is_refresh = who != "apply"
                && line.starts_with("POST /1.0/storage-pools/local/volumes/custom?")
                && line.ends_with("target=m2");
            if is_refresh && std::mem::take(&mut is_first) {
                sender.try_send(()).expect("a receiver");
                Fate::Held(seconds(15))
            } else {
                Fate::Answered
            }
        });
        held.recv().await;
        let copy = site.points(&db(), PointKind::Copy).await.remove(0);
        // The next round would rename the copies, too.
        site.disturb(|who, line| {
            if who != "apply" && line.starts_with("PATCH /1.0/storage-pools/") {
                Fate::RequestLost
            } else {
                Fate::Answered
            }
        });
        restore(&site, &backup).await.expect("a restore");
        sleep(seconds(20)).await;
        site.disturb(|_, _| Fate::Answered);
        sleep(seconds(400)).await;
        assert_eq!(site.volumes_like("homelab.standby.").len(), 1);
        let rescues = site.points(&db(), PointKind::Rescue).await;
        let kept = rescues.iter().find(|point| point.id == copy.id);
        restore(&site, kept.expect("the earlier copy"))
            .await
            .expect("a restore");
        assert_eq!(site.records(), [1, 2]);
    });
}

#[test]
fn a_restore_waits_for_a_standby_that_went_offline_during_a_copy() {
    play(async {
        let (site, backup) = with_newer_copy().await;
        let (sender, mut held) = tokio::sync::mpsc::channel(1);
        site.disturb(move |_, line| {
            let is_refresh = line.starts_with("POST /1.0/storage-pools/local/volumes/custom?")
                && line.ends_with("target=m2");
            if is_refresh && sender.try_send(()).is_ok() {
                Fate::Held(seconds(15))
            } else {
                Fate::Answered
            }
        });
        held.recv().await;
        site.control.power_off("m2");
        site.disturb(|_, _| Fate::Answered);
        sleep(seconds(30)).await;
        let refusal = restore(&site, &backup).await.expect_err("a refusal");
        let text = refusal.describe();
        assert!(text.contains("homelabctl fence-confirm m2"), "{text}");
        site.fence("m2").await;
        restore(&site, &backup).await.expect("a restore");
        assert_eq!(site.records(), [1]);
    });
}

#[test]
fn a_restore_keeps_the_copy_of_a_fenced_member_that_never_returns() {
    play(async {
        let (site, backup) = with_newer_copy().await;
        site.hold("db", None).await;
        site.control.power_off("m1");
        site.fence("m1").await;
        restore(&site, &backup).await.expect("a restore");
        sleep(seconds(400)).await;
        lose(&site, "m1").await;
        assert_eq!(rescued_records(&site).await, [1, 2]);
    });
}

#[test]
fn the_restore_of_the_newest_copy_leaves_no_old_volume() {
    play(async {
        let (site, _) = with_newer_copy().await;
        lose(&site, "m1").await;
        let copy = site.points(&db(), PointKind::Copy).await.remove(0);
        restore(&site, &copy).await.expect("a restore");
        sleep(seconds(400)).await;
        assert_eq!(site.volumes_like("homelab.rescue."), []);
        assert_eq!(site.volumes_like("homelab.standby.").len(), 1);
    });
}

#[test]
fn a_restore_refuses_to_create_a_volume_empty_that_the_standby_has() {
    play(async {
        let (site, backup) = with_newer_copy().await;
        let mut spec = declared();
        let mut volume = spec.volumes["data"].clone();
        volume.path = "/more".to_owned();
        spec.volumes.insert("more".to_owned(), volume);
        site.apply(&spec).await.expect("a second volume");
        sleep(seconds(70)).await;
        lose(&site, "m1").await;
        let error = restore(&site, &backup)
            .await
            .expect_err("a refusal")
            .describe();
        let copy = site.points(&db(), PointKind::Copy).await.remove(0);
        assert!(
            error.contains(&format!("`homelabctl restore db {}` first", copy.id)),
            "{error}"
        );
        for point in [&copy, &backup] {
            restore(&site, point).await.expect("a restore");
        }
    });
}

#[test]
fn status_offers_the_data_from_before_a_failover_whose_new_member_is_lost() {
    play(async {
        let site = with_copy(Driver::Zfs).await;
        site.write(2);
        // The protection delays the clean-up after the failover.
        let protect = async |is_on: &str| {
            let patch = json!({ "config": { "security.protection.delete": is_on } });
            site.ask("PATCH /1.0/instances/db-g0", patch).await;
        };
        protect("true").await;
        site.control.power_off("m1");
        site.fence("m1").await;
        sleep(seconds(60)).await;
        site.control.bring_back("m1");
        sleep(seconds(10)).await;
        lose(&site, "m2").await;
        site.expect_in_status("m1 still has the data from before the failover")
            .await;
        protect("false").await;
        sleep(seconds(200)).await;
        assert_eq!(site.running_db(), None);
        site.expect_in_status("A rescue volume may have data").await;
        assert_eq!(rescued_records(&site).await, [1, 2]);
    });
}
