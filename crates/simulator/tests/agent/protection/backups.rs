//! Tests the agent's backups and restore tests.

use domain::app::spec::AppSpec;
use domain::image::{Image, ImageReference};
use domain::protection::Backup;
use reconcile::protection::backup;
use simulator::server::Driver;
use tokio::time::sleep;

use super::db;
use super::restore::restore;
use crate::fixtures::ensure_images;
use crate::site::{Site, seconds, spec};

/// Declares `db` with daily backups, of which the last two stay.
fn declare(test_every_seconds: Option<u64>) -> AppSpec {
    let mut spec = spec("db", "v1");
    spec.protection.backup = Some(Backup {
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

async fn up(spec: &AppSpec) -> Site {
    let site = Site::on_driver(3, Driver::Zfs).await;
    site.control.allow_restic();
    ensure_images(&site.cluster.client, &["restic"]).await;
    site.deploy("agent", "v1").await;
    site.apply(spec).await.expect("an app");
    site.write(1);
    site
}

#[tokio::test(start_paused = true)]
async fn a_backup_from_before_the_rename_of_a_volume_stays_and_restores() {
    let mut spec = declare(None);
    let site = up(&spec).await;
    let back_up = async || {
        backup::request(&site.person(), &db(), true)
            .await
            .expect("a backup")
    };
    let old = back_up().await;
    let volume = spec.volumes.remove("data").expect("a volume");
    spec.volumes.insert("files".to_owned(), volume);
    site.apply(&spec).await.expect("a rename");
    for _ in 0..4 {
        back_up().await;
    }
    restore(&site, &old).await.expect("a restore");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn the_agent_tests_a_backup_beside_the_app_and_leaves_nothing() {
    let site = up(&declare(Some(3600))).await;
    let running = site.running_db();
    backup::request(&site.person(), &db(), false)
        .await
        .expect("a backup");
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
