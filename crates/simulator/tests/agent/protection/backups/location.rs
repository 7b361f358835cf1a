//! Tests that a missing share and a lost repository fail the backups.

use domain_fleet::unit::Unit;
use reconcile::protection::{backup, catalog};
use serde_json::json;

use super::{back_up, db, declare, up};
use crate::site::Site;

/// Checks that both a backup and the list of backups fail with `cause`.
async fn expect_failure(site: &Site, unit: &Unit, cause: &str) {
    let person = site.person();
    let made = backup::request(&person, unit, false).await.map(drop);
    let mut points = catalog::read(&site.cluster, unit, None)
        .await
        .expect("the points");
    for result in [made, catalog::add_backups(&person, &mut points).await] {
        let error = result.expect_err("a failure").describe();
        assert!(error.contains(cause), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_backup_fails_while_its_share_is_missing() {
    let mut spec = declare(None);
    let nas = json!({ "share": { "protocol": "nfs", "server": "nas.lan", "folder": "/backups" }, "folder": "." });
    spec.protection.backup.as_mut().expect("a backup").nas =
        serde_json::from_value(nas).expect("a share");
    let site = up(&spec).await;
    back_up(&site).await;

    site.control.set_nas_reachable(false);
    expect_failure(&site, &db(), "nas.lan doesn't answer").await;
    site.expect_in_status("nas.lan:/backups").await;

    site.control.set_nas_reachable(true);
    back_up(&site).await;
    assert_eq!(site.full_report().await.problems, []);
}

#[tokio::test(start_paused = true)]
async fn a_new_app_does_not_replace_a_lost_repository_with_an_empty_one() {
    let mut spec = declare(None);
    let site = up(&spec).await;
    back_up(&site).await;
    site.control.lose_repository();

    (spec.name, spec.service) = ("notes".to_owned(), None);
    site.apply(&spec).await.expect("a second app");
    let notes = Unit::of(&spec);
    for unit in [&notes, &db()] {
        expect_failure(&site, unit, "does not exist any more").await;
    }
    assert_eq!(site.control.backups(), []);

    for (unit, starts_again) in [(db(), true), (notes, false)] {
        backup::request(&site.person(), &unit, starts_again)
            .await
            .expect("a backup");
    }
}
