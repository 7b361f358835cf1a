//! Tests which snapshots and images an upgrade leaves for the way back.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_spec::app::AppType::GenericExclusive;
use domain_spec::app::Volume;
use reconcile::protection::catalog;
use reconcile::store;
use serde_json::Value;
use simulator::server::Driver;
use tokio::time::sleep;

use super::restore::{restore, snapshots};
use super::{db, protected, with_copy};
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::site::{Site, seconds, spec};

#[tokio::test(start_paused = true)]
async fn a_new_image_gets_a_snapshot_unless_the_app_declines() {
    let site = Site::with(&["db"]).await;
    let mut counts = Vec::new();
    for (image, setting) in [("v1", None), ("v2", None), ("v1", Some(false))] {
        let mut spec = spec("db", image);
        spec.protection.snapshot_before_upgrade = setting;
        let config = &mut spec.workload.config;
        config.insert("environment.LEVEL".to_owned(), "debug".to_owned());
        let applied = Site::apply_in(site.provider(None), spec, Default::default());
        applied.await.expect("a change");
        counts.push(site.points(&db(), PointKind::Upgrade).await.len());
    }
    assert_eq!(counts, [0, 1, 1]);
}

#[tokio::test(start_paused = true)]
async fn later_changes_never_displace_the_snapshot_before_a_failed_upgrade() {
    let site = with_copy(Driver::Zfs).await;
    site.apply(&protected("ends")).await.expect_err("a failure");
    site.write(2);
    for number in 0..5 {
        let mut spec = protected("v1");
        spec.workload
            .config
            .insert("environment.NUMBER".to_owned(), number.to_string());
        site.apply(&spec).await.expect("a change");
    }
    let oldest = site.points(&db(), PointKind::Upgrade).await.pop();
    restore(&site, &oldest.expect("a snapshot"))
        .await
        .expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn small_changes_never_displace_the_snapshot_with_the_previous_image() {
    let site = with_copy(Driver::Zfs).await;
    site.apply(&protected("v2")).await.expect("an upgrade");
    site.write(2);
    for number in 0..5 {
        let mut spec = protected("v2");
        let config = &mut spec.workload.config;
        config.insert("environment.NUMBER".to_owned(), number.to_string());
        let applied = Site::apply_in(site.provider(None), spec, Default::default());
        applied.await.expect("a change");
    }
    let mut points = site.points(&db(), PointKind::Upgrade).await;
    assert_eq!(points.len(), 4);
    restore(&site, &points.pop().expect("a snapshot"))
        .await
        .expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn the_standby_gets_each_new_image_once() {
    let site = with_copy(Driver::Zfs).await;
    site.apply(&protected("v2")).await.expect("an upgrade");
    sleep(seconds(200)).await;
    let mut creates = site.changes();
    creates.retain(|(_, line)| line.starts_with("DELETE /1.0/instances/homelab-preload-"));
    assert_eq!(creates.len(), 2, "{creates:?}");
}

#[tokio::test(start_paused = true)]
async fn an_app_that_joins_a_stack_gets_a_snapshot_that_expires_like_the_others() {
    let site = Site::on_driver(1, Driver::Zfs).await;
    site.deploy("db", "v1").await;
    apply_protected_stack(&site.cluster, "feeds", snapshots())
        .await
        .expect("a stack");
    let mut counts = Vec::new();
    for image in ["v2", "v1", "v2", "v1"] {
        let next_run = site.provider(None);
        Site::apply_in(
            next_run,
            app("db", GenericExclusive, image),
            Default::default(),
        )
        .await
        .expect("an upgrade");
        let mut points = site
            .points(&Unit::Stack("feeds".to_owned()), PointKind::Upgrade)
            .await;
        points.retain(|point| point.volumes.iter().any(|one| one.name == "db-data"));
        counts.push(points.len());
    }
    assert_eq!(counts, [1, 2, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn the_lock_of_a_move_gives_no_app_back_to_its_old_stack() {
    let site = Site::on_driver(1, Driver::Zfs).await;
    apply_protected_stack(&site.cluster, "feeds", snapshots())
        .await
        .expect("a stack");
    let inside = app("db", GenericExclusive, "v1");
    site.apply(&inside).await.expect("an app");
    site.deploy("db", "v1").await;
    let read = async || store::read_fleet(&site.cluster).await.expect("a fleet");
    let entry = read().await.app("db").entry.expect("an entry");
    store::publish(&site.cluster, "db", &entry.locked_app())
        .await
        .expect("a lock");
    assert_eq!(read().await.apps_of("feeds").count(), 0);
}

impl Site {
    /// Deletes the workload of `db`, and a volume.
    async fn lose(&self, volume: &str) {
        let (workload, member) = self.running_db().expect("a workload");
        self.delete(&workload).await;
        let path = format!("/1.0/storage-pools/local/volumes/custom/{volume}?target={member}");
        self.ask(&format!("DELETE {path}"), Value::Null).await;
    }

    /// Returns whether `status` recommends a restore after a failed upgrade.
    async fn recommends_restore(&self) -> bool {
        let report = format!("{:#?}", self.full_report().await);
        assert!(report.contains("app db has failed"), "{report}");
        report.contains("homelabctl restore")
    }
}

#[tokio::test(start_paused = true)]
async fn after_an_empty_start_no_snapshot_that_lacks_the_volume_is_recommended() {
    for has_second_volume in [true, false] {
        let site = Site::on_driver(3, Driver::Btrfs).await;
        let declared = |image| {
            let mut spec = spec("db", image);
            let second = ("more".to_owned(), Volume::local("/more"));
            spec.volumes.extend(has_second_volume.then_some(second));
            spec
        };
        site.apply(&declared("v1")).await.expect("an app");
        site.apply(&declared("ends")).await.expect_err("a failure");
        assert!(site.recommends_restore().await);
        site.apply(&declared("v1")).await.expect("the old image");
        site.lose("db-data").await;
        site.apply(&declared("ends")).await.expect_err("a failure");
        assert!(!site.recommends_restore().await, "{has_second_volume}");
        let points = catalog::read(&site.cluster, &db(), None).await;
        let points = points.expect("the points");
        points.choose(None).expect_err("no default");
        site.apply(&declared("v1")).await.expect("the old image");
        site.apply(&declared("ends")).await.expect_err("a failure");
        assert!(site.recommends_restore().await);
    }
}

#[tokio::test(start_paused = true)]
async fn no_snapshot_is_recommended_whose_shared_volume_was_created_again() {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    let stack = || apply_protected_stack(&site.cluster, "feeds", Default::default());
    let declared = |image| app("db", GenericExclusive, image);
    stack().await.expect("a stack");
    site.apply(&declared("v1")).await.expect("an app");
    site.apply(&declared("ends")).await.expect_err("a failure");
    assert!(site.recommends_restore().await);
    site.lose("stack.feeds.files").await;
    stack().await.expect("an empty volume");
    assert!(!site.recommends_restore().await);
}
