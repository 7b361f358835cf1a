//! Tests the agent's backups and restore tests.

mod location;
mod outage;

use domain_fleet::data::point::Point;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppSpec;
use domain_spec::image::{Image, ImageReference};
use domain_spec::protection::Backup;
use domain_workloads::power::Action;
use reconcile::app::power::{self, first_stop};
use reconcile::error::Error;
use reconcile::protection::{backup, catalog, files, restore_test};
use simulator::server::Driver;
use tokio::time::sleep;

use super::db;
use super::restore::restore;
use crate::fixtures::ensure_images;
use crate::site::{Site, seconds, spec};

/// Declares `db` with daily backups, of which the last two stay.
pub(super) fn declare(test_every_seconds: Option<u64>) -> AppSpec {
    let mut spec = spec("db", "v1");
    spec.protection.backup = Some(Backup {
        nas: None,
        repository: "rest:http://backups.example/".to_owned(),
        every_seconds: 86_400,
        keep: [("last".to_owned(), 2)].into(),
        image: Image::local(ImageReference::Alias("restic".to_owned())),
        secrets_version: 1,
        at: None,
        keep_within_seconds: None,
        test_every_seconds,
    });
    spec
}

async fn with_restic() -> Site {
    let site = Site::on_driver(3, Driver::Zfs).await;
    site.control.allow_restic();
    ensure_images(&site.cluster.client, &["restic"]).await;
    site.deploy("agent", "v1").await;
    site
}

pub(super) async fn up(spec: &AppSpec) -> Site {
    let site = with_restic().await;
    site.apply(spec).await.expect("an app");
    site.write(1);
    site
}

pub(super) async fn back_up(site: &Site) -> Point {
    backup::request(&site.person(), &db(), true)
        .await
        .expect("a backup")
}

/// Makes enough backups to displace all earlier ones. Returns how many the repository then has.
async fn displace(site: &Site) -> usize {
    back_up(site).await;
    back_up(site).await;
    site.control.backups().len()
}

#[tokio::test(start_paused = true)]
async fn a_backup_from_before_the_rename_of_a_volume_stays_and_restores() {
    let mut spec = declare(None);
    let site = up(&spec).await;

    let old = back_up(&site).await;
    let volume = spec.volumes.remove("data").expect("a volume");
    spec.volumes.insert("files".to_owned(), volume);
    site.apply(&spec).await.expect("a rename");
    for _ in 0..4 {
        back_up(&site).await;
    }
    restore(&site, &old).await.expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn the_agent_tests_a_backup_beside_the_app_and_leaves_nothing() {
    let site = up(&declare(Some(3600))).await;
    let running = site.running_db();
    back_up(&site).await;
    sleep(seconds(300)).await;
    let fleet = reconcile::store::read_fleet(&site.cluster)
        .await
        .expect("the fleet");
    assert!(fleet.restore_tests.contains_key(&db()), "no test has run");
    assert!(fleet.scratch.is_empty());
    assert_eq!(site.full_report().await.problems, []);
    assert_eq!((site.running_db(), site.records()), (running, vec![1]));
    assert_eq!(
        site.volumes_like("homelab."),
        site.volumes_like("homelab.cache.")
    );
}

#[tokio::test(start_paused = true)]
async fn a_test_of_one_volume_says_nothing_about_the_backup() {
    let site = up(&declare(None)).await;
    let (point, person) = (back_up(&site).await, site.person());
    for (into, results) in [(Some("data".to_owned()), 0), (None, 1)] {
        let options = RestoreOptions {
            into,
            ..RestoreOptions::default()
        };
        let (seen, plan) = Box::pin(restore_test::plan(&person, &db(), &point, &options))
            .await
            .expect("a plan");
        Box::pin(restore_test::run(&person, &seen, &plan, &|_| {}))
            .await
            .expect("a test");
        assert_eq!(site.fleet().await.restore_tests.len(), results);
    }
}

#[tokio::test(start_paused = true)]
async fn a_backup_of_another_fleet_stays_until_it_is_taken_over() {
    let site = up(&declare(None)).await;
    back_up(&site).await;
    site.control
        .add_foreign_backup(site.control.backups().remove(0), seconds(3600));
    assert_eq!(displace(&site).await, 3);
    site.expect_in_status("--take-over").await;

    let mut catalog = catalog::read(&site.cluster, &db(), None)
        .await
        .expect("the points");
    catalog::add_backups(&site.person(), &mut catalog)
        .await
        .expect("the backups");
    let ids = catalog
        .foreign_backups()
        .map(|point| point.id.clone())
        .collect();
    backup::take_over(&site.cluster, &db(), ids)
        .await
        .expect("a takeover");
    assert_eq!(displace(&site).await, 2);
}

#[tokio::test(start_paused = true)]
async fn backups_without_a_fleet_expire_only_if_this_fleet_has_made_them() {
    for (is_own, expected) in [(true, 2), (false, 3)] {
        let site = up(&declare(None)).await;
        back_up(&site).await;
        let before = site.control.backups();
        if !is_own {
            let mut later = before[before.len() - 1].clone();
            later.time += seconds(1);
            site.control.add_foreign_backup(later, seconds(0));
        }
        site.control.untag_backups();
        // With a second fleet, only the backup on record is known to be ours.
        let doubtful = if is_own { 0 } else { before.len() - 1 };
        assert_eq!(displace(&site).await, expected + doubtful);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stale_lock_blocks_no_backup() {
    let site = up(&declare(None)).await;
    back_up(&site).await;
    site.control.leave_stale_lock();
    assert_eq!(displace(&site).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_backup_that_restic_fails_to_delete_is_reported() {
    let site = up(&declare(None)).await;
    site.control.make_repository_append_only();
    for _ in 0..4 {
        back_up(&site).await;
    }
    site.expect_in_status("has not deleted the expired backup")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_prune_waits_for_readers_and_runs_once_a_week() {
    let site = up(&declare(None)).await;
    back_up(&site).await;
    let seen = catalog::read(&site.cluster, &db(), None)
        .await
        .expect("the points")
        .site;
    Box::pin(files::with_restic(
        &site.person(),
        &seen,
        &db(),
        async |_| Ok::<_, Error>(displace(&site).await),
    ))
    .await
    .expect("a read");
    assert_eq!(site.control.prunes(), 0);
    displace(&site).await;
    assert_eq!(site.control.prunes(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_backup_waits_for_a_rollout_that_begins_while_restic_starts() {
    let mut spec = declare(None);
    let site = up(&spec).await;
    back_up(&site).await;
    spec.image = crate::site::spec("db", "v2").image;
    let upgrade = async {
        while site
            .control
            .instances_with("user.homelab-ops.backup-of", "app-db")
            .is_empty()
        {
            sleep(seconds(1) / 100).await;
        }
        site.apply(&spec).await.expect("an upgrade");
    };
    let (point, ()) = tokio::join!(back_up(&site), upgrade);
    assert_eq!(point.images["db"].reference.as_str(), "v2");
    assert!(!site.history().await.contains("has failed"));
}

#[tokio::test(start_paused = true)]
async fn a_restore_test_fails_if_the_backup_has_no_file() {
    let mut spec = declare(None);
    let site = up(&spec).await;
    let volume = spec.volumes.remove("data").expect("a volume");
    spec.volumes.insert("empty".to_owned(), volume);
    site.apply(&spec).await.expect("an empty volume");
    for is_empty in [true, false] {
        let (point, person) = (back_up(&site).await, site.person());
        let (seen, plan) = Box::pin(restore_test::plan(
            &person,
            &db(),
            &point,
            &RestoreOptions::default(),
        ))
        .await
        .expect("a plan");
        Box::pin(restore_test::run(&person, &seen, &plan, &|_| {}))
            .await
            .expect("a test");
        let report = site.full_report().await;
        assert_eq!(plan.verdict().is_err(), is_empty);
        assert_eq!(
            format!("{:?}", report.problems).contains("has no file"),
            is_empty
        );
        for text in [format!("{:?}", plan.verdict()), format!("{report:?}")] {
            assert_eq!(text.contains("has no file"), is_empty, "{text}");
            assert_eq!(text.contains("passed"), !is_empty, "{text}");
        }
        site.write(2);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_backup_waits_for_the_first_start() {
    let site = with_restic().await;
    first_stop::set(&site.cluster, &db()).await.expect("a stop");
    let mut spec = declare(None);
    spec.protection
        .backup
        .as_mut()
        .expect("a backup")
        .every_seconds = 600;
    site.apply(&spec).await.expect("an app");
    sleep(seconds(1800)).await;
    assert_eq!(site.control.backups(), []);
    assert_eq!(site.full_report().await.problems, []);
    first_stop::set(&site.cluster, &db()).await.expect("a stop");
    sleep(seconds(900)).await;
    assert_eq!(site.control.backups(), [], "after a repeated stop");

    Box::pin(power::run(&site.person(), "db", Action::Start))
        .await
        .expect("a start");
    sleep(seconds(120)).await;
    assert_eq!(site.control.backups().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_app_that_has_run_is_still_backed_up_after_stop_new() {
    let mut spec = declare(None);
    spec.protection
        .backup
        .as_mut()
        .expect("a backup")
        .every_seconds = 600;
    let site = up(&spec).await;
    Box::pin(power::run(&site.person(), "db", Action::Stop))
        .await
        .expect("a stop");
    sleep(seconds(120)).await;
    first_stop::set(&site.cluster, &db()).await.expect("a stop");
    let before = site.control.backups();
    sleep(seconds(900)).await;
    assert_ne!(site.control.backups(), before);
}
