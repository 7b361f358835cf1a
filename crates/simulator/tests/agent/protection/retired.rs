//! Tests the volumes that moves and destroys retire, and their collector.

use std::time::Duration;

use domain_protection::moves::RestoreOptions;
use domain_spec::app::root_disk::RootDisk;
use reconcile::app::{self, Destroy};
use reconcile::clock;
use reconcile::protection::restore;
use serde_json::Value;
use simulator::server::Fate;

use super::*;
use crate::moves::move_to;
use crate::site::set_clocks;

const HOUR: Duration = seconds(3600);

fn unprotected(image: &str) -> AppSpec {
    AppSpec {
        protection: Protection {
            standby: None,
            ..standby(None)
        },
        ..protected(image)
    }
}

/// Starts agents and `declared`, which writes 1, moves from m1 to m3, and writes 2.
async fn after_move(declared: &[AppSpec]) -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.deploy("agent", "v1").await;
    for spec in declared {
        site.apply(spec).await.expect("an app");
        site.write(1);
    }
    move_to(&site, db(), "m3").await.expect("a move");
    site.write(2);
    site
}

/// Sets the clocks forward, and gives the collector time for a run.
async fn let_pass(time: Duration) {
    set_clocks(clock::now().plus(time));
    sleep(seconds(11 * 60)).await;
}

impl Site {
    /// Returns the member of each retired volume or root disk.
    fn retired(&self) -> Vec<String> {
        let mut all = self.control.stored_volumes();
        all.retain(|one| one.name.contains("retired"));
        let members = BTreeSet::from_iter(all.into_iter().map(|one| one.member));
        members.into_iter().collect()
    }

    async fn restore_old_volume(&self) {
        let points = self.points(&db(), PointKind::Rescue).await;
        let is_old = |point: &&Point| point.is_retired && point.member == "m1";
        let point = points.iter().find(is_old).expect("the old volume");
        let options = RestoreOptions::default();
        Box::pin(restore::run(
            &self.person(),
            &db(),
            point,
            &options,
            &|_| {},
        ))
        .await
        .expect("a restore");
    }

    async fn destroy_with_volumes(&self) -> Result<(), reconcile::error::Error> {
        let destroy = Destroy {
            app: "db".to_owned(),
            owner: Some("owner".to_owned()),
            volumes: Some(unprotected("v1").volumes),
            keeps_unfinished: false,
        };
        Box::pin(app::destroy(&self.person(), destroy))
            .await
            .map(drop)
    }
}

async fn expect_expiry_after_a_day(declared: AppSpec) {
    let site = after_move(&[declared]).await;
    let_pass(23 * HOUR).await;
    assert_eq!(site.retired(), ["m1", "m3"]);
    assert_eq!(site.full_report().await.problems, []);
    let_pass(HOUR).await;
    assert_eq!(
        (site.retired(), site.records()),
        (vec![], vec![1, 2]),
        "{:#?}",
        site.points(&db(), PointKind::Rescue).await
    );
    assert_eq!(site.full_report().await.problems, []);
}

#[tokio::test(start_paused = true)]
async fn the_old_volume_and_the_copy_of_a_move_stay_for_a_day() {
    expect_expiry_after_a_day(unprotected("v1")).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_root_disk_of_a_move_stays_for_a_day() {
    let machine = AppSpec {
        root_disk: Some(RootDisk::default()),
        ..unprotected("v1")
    };
    expect_expiry_after_a_day(machine).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_volume_of_a_move_can_be_restored() {
    let site = after_move(&[unprotected("v1")]).await;
    site.restore_old_volume().await;
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn the_snapshot_before_an_upgrade_stays_for_two_weeks_after_a_move() {
    let site = after_move(&[unprotected("v1"), unprotected("v2")]).await;
    site.control.fill_pool("m1");
    let_pass(13 * 24 * HOUR).await;
    assert_eq!(site.retired(), ["m1"]);
    assert_eq!(site.points(&db(), PointKind::Upgrade).await.len(), 1);
    let_pass(24 * HOUR).await;
    assert_eq!(site.retired(), [""; 0]);
    assert_eq!(site.points(&db(), PointKind::Upgrade).await, []);
}

#[tokio::test(start_paused = true)]
async fn a_full_pool_gets_its_space_early_only_if_a_later_copy_has_the_data() {
    for (declared, expected) in [
        (protected("v1"), &["m3"][..]),
        (unprotected("v1"), &["m1", "m3"]),
    ] {
        let site = after_move(&[declared]).await;
        site.control.fill_pool("m1");
        let_pass(HOUR).await;
        assert_eq!(site.retired(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_back_that_lacks_space_names_the_retired_volume() {
    let site = after_move(&[unprotected("v1")]).await;
    site.control.fill_pool("m1");
    let error = move_to(&site, db(), "m1").await.expect_err("a refusal");
    let advice = "homelabctl delete-rescue homelab.retired.";
    assert!(format!("{error:?}").contains(advice), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn an_old_volume_that_has_lost_its_successor_never_expires() {
    let site = after_move(&[unprotected("v1")]).await;
    site.control.power_off("m3");
    let_pass(48 * HOUR).await;
    assert_eq!(site.retired(), ["m1", "m3"]);
    site.ask("DELETE /1.0/cluster/members/m3?force=1", Value::Null)
        .await;
    let_pass(48 * HOUR).await;
    assert_eq!(site.volumes_like("homelab."), [(vec![1], "m1".to_owned())]);
    site.expect_in_status("has a rescue volume").await;
    site.restore_old_volume().await;
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_new_app_can_restore_what_a_destroy_has_deleted_that_day() {
    let site = with_copy(Driver::Btrfs).await;
    site.write(2);
    site.destroy_with_volumes().await.expect("a destroy");
    site.apply(&unprotected("v1")).await.expect("an app");
    assert_eq!(site.records(), [0; 0]);
    site.restore_old_volume().await;
    assert_eq!(site.records(), [1, 2]);
    let_pass(24 * HOUR).await;
    assert_eq!(site.retired(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_that_fails_before_the_rename_continues() {
    let site = after_move(&[unprotected("v1")]).await;
    let rename = "POST /1.0/storage-pools/local/volumes/custom/db-data?";
    site.disturb_all(rename, Fate::Refused("not now"));
    site.destroy_with_volumes().await.expect_err("a failure");
    site.disturb(|_, _| Fate::Answered);
    site.destroy_with_volumes().await.expect("a destroy");
    assert_eq!(site.volumes_like("db-"), []);
    let_pass(24 * HOUR).await;
    assert_eq!(site.volumes_like("homelab."), []);
}

#[tokio::test(start_paused = true)]
async fn without_an_agent_an_apply_collects_and_the_last_destroy_leaves_nothing() {
    let site = after_move(&[unprotected("v1")]).await;
    site.destroy("agent").await.expect("a destroy");
    let_pass(24 * HOUR).await;
    assert_eq!(site.retired(), ["m1", "m3"]);
    site.deploy("web", "v1").await;
    assert_eq!(site.retired(), [""; 0]);
    site.destroy_with_volumes().await.expect("a destroy");
    assert_eq!(site.retired(), ["m3"]);
    site.destroy("web").await.expect("a destroy");
    assert_eq!(
        (site.volumes_like("homelab."), site.volumes_like("db-")),
        (vec![], vec![])
    );
}
