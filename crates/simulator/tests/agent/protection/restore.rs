//! Tests of the snapshots before upgrades, and of restores.

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppSpec;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use domain_spec::protection::Protection;
use reconcile::error::Error;
use reconcile::protection::restore;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::db;
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::site::{ApplyOptions, Site, seconds, spec};

pub(super) fn snapshots() -> Protection {
    Protection {
        snapshot_before_upgrade: Some(true),
        ..Protection::default()
    }
}

fn declared(image: &str) -> AppSpec {
    AppSpec {
        protection: snapshots(),
        ..spec("db", image)
    }
}

pub(super) async fn restore(site: &Site, point: &Point) -> Result<(), Error> {
    Box::pin(restore::run(
        &site.person(),
        &db(),
        point,
        &RestoreOptions::default(),
        &|_| {},
    ))
    .await
}

/// Record 1 is from v1, and record 2 from v2. Returns the snapshot between them.
async fn upgraded(members: usize) -> (Site, Point) {
    let site = Site::on_driver(members, Driver::Zfs).await;
    for (image, record) in [("v1", 1), ("v2", 2)] {
        site.apply(&declared(image)).await.expect("an app");
        site.write(record);
    }
    let point = site.points(&db(), PointKind::Upgrade).await.remove(0);
    (site, point)
}

#[tokio::test(start_paused = true)]
async fn a_restore_brings_back_data_and_image_and_can_be_undone() {
    for members in [0, 3] {
        let (site, before) = upgraded(members).await;
        restore(&site, &before).await.expect("a restore");
        assert_eq!(
            (site.describe("db"), site.records()),
            (vec!["db-g2 v1".to_owned()], vec![1])
        );
        let error = site
            .apply(&declared("v2"))
            .await
            .expect_err("the image that was left")
            .describe();
        assert!(
            error.contains("A restore has taken app db back from this image"),
            "{error}"
        );
        restore(&site, &site.points(&db(), PointKind::Rescue).await[0])
            .await
            .expect("the way back");
        site.apply(&declared("v2")).await.expect("an apply");
        assert_eq!(
            (site.describe("db"), site.records()),
            (vec!["db-g3 v2".to_owned()], vec![1, 2])
        );
        // The snapshot is now on a rescue volume.
        restore(&site, &site.points(&db(), PointKind::Upgrade).await[0])
            .await
            .expect("a second restore");
        assert!(
            restore::allow_image(&site.person(), "db")
                .await
                .expect("a permission")
        );
        site.apply(&declared("v2")).await.expect("a second upgrade");
        assert_eq!(site.records(), [1]);
    }
}

#[tokio::test(start_paused = true)]
async fn three_snapshots_stay_and_also_the_one_before_a_failed_upgrade() {
    let (site, _) = upgraded(3).await;
    let count = || site.control.stored_volumes()[0].snapshots.len();
    for record in 3..8 {
        site.apply(&declared("ends"))
            .await
            .expect_err("a broken image");
        site.write(record);
    }
    // The fifth has the previous image.
    assert_eq!(count(), 5);
    let kept = site.points(&db(), PointKind::Upgrade).await.remove(3);
    site.expect_in_status(&format!("run `homelabctl restore db {}`", kept.id))
        .await;
    restore(&site, &kept).await.expect("a restore");
    assert_eq!(site.records(), [1, 2]);
    site.settles_within(1).await;
    for image in ["v3", "v1", "v3", "v1"] {
        site.apply(&declared(image)).await.expect("an upgrade");
    }
    assert_eq!(site.points(&db(), PointKind::Upgrade).await.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_fails_leaves_the_data_and_the_image_as_they_were() {
    let (site, before) = upgraded(3).await;
    site.disturb_all(
        "POST /1.0/storage-pools/local/volumes/custom?",
        Fate::Refused("No space left on device"),
    );
    let error = restore(&site, &before)
        .await
        .expect_err("a full pool")
        .describe();
    assert!(error.contains("No space left"), "{error}");
    assert_eq!(
        (site.describe("db"), site.records()),
        (vec!["db-g1 v2".to_owned()], vec![1, 2])
    );
    site.disturb(|_, _| Fate::Answered);
    let crash = async {
        while site.running_db().is_none_or(|(name, _)| name != "db-g2") {
            sleep(seconds(1) / 10).await;
        }
        sleep(seconds(1)).await;
        site.control.crash("db-g2");
    };
    let (restored, ()) = tokio::join!(restore(&site, &before), crash);
    restored.expect_err("the app has failed");
    site.apply(&declared("v2")).await.expect("an apply");
    assert_eq!(
        (site.describe("db"), site.records()),
        (vec!["db-g3 v2".to_owned()], vec![1, 2])
    );
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_changes_nothing_if_its_snapshot_fails() {
    let (site, _) = upgraded(3).await;
    site.control.fill_pool(&site.member_of("db"));
    let error = site
        .apply(&declared("v3"))
        .await
        .expect_err("a full pool")
        .describe();
    assert!(
        error.contains("before the upgrade has failed") && error.contains("too full"),
        "{error}"
    );
    assert_eq!(site.fleet().await.app("db").revision(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_stack_gets_one_snapshot_for_each_apply_also_if_only_a_stateless_app_changes() {
    let site = Site::bare(3).await;
    apply_protected_stack(&site.cluster, "feeds", snapshots())
        .await
        .expect("a stack");
    for (db, web, expected) in [
        ("v1", "v1", 0),
        ("v2", "v2", 1),
        ("v2", "v3", 2),
        ("v2", "v3", 2),
    ] {
        let cluster = site.provider(None);
        let apply = |spec| Site::apply_in(cluster.clone(), spec, ApplyOptions::default());
        tokio::try_join!(
            apply(app("db", GenericExclusive, db)),
            apply(app("web", GenericStateless, web))
        )
        .expect("an apply");
        assert_eq!(
            site.points(&Unit::Stack("feeds".to_owned()), PointKind::Upgrade)
                .await
                .len(),
            expected
        );
        assert!(
            site.control
                .stored_volumes()
                .iter()
                .all(|volume| volume.snapshots.len() == expected)
        );
    }
}
