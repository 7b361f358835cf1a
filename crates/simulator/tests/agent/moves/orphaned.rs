//! Tests of moves that lose both their old member and their new volume, so that only their copy has the data.

use domain_fleet::moves::Phase;
use domain_protection::moves::RestoreOptions;
use reconcile::protection::{catalog, moves, restore};
use serde_json::Value;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::aborted::{move_until, running, site};
use super::db;
use crate::site::{Site, play, seconds};

async fn lose_m1(site: &Site) {
    site.control.power_off("m1");
    sleep(seconds(25)).await;
    site.ask("DELETE /1.0/cluster/members/m1?force=1", Value::Null)
        .await;
    sleep(seconds(300)).await;
}

/// Aborts the move of `db`, and kills the process when the way back reaches `phase`.
async fn abort_until(site: &Site, phase: Phase) {
    let (person, reached) = (site.person(), Notify::new());
    let planned = Box::pin(moves::plan_abort(&person.cluster, &db())).await;
    let planned = planned.expect("a plan").expect("a move");
    let watch = |activity: moves::Activity<'_>| {
        if activity.phase == Some(phase) {
            reached.notify_one();
        }
    };
    tokio::select! {
        biased;
        () = reached.notified() => {}
        ended = Box::pin(moves::abort(&person, planned, &watch)) => panic!("the abort has ended: {ended:?}"),
    }
}

async fn restore_the_only_point(site: &Site) {
    let (person, unit, options) = (site.person(), db(), RestoreOptions::default());
    let catalog = catalog::read(&site.cluster, &unit, None).await;
    let mut points = catalog.expect("the points").local;
    points.retain(|point| !point.is_retired);
    let [copy] = &points[..] else {
        panic!("not one point: {points:?}");
    };
    Box::pin(restore::run(&person, &unit, copy, &options, &|_| {}))
        .await
        .expect("a restore");
}

#[test]
fn the_copy_of_a_move_can_be_restored_if_the_old_and_the_new_volume_are_lost() {
    for (phase, new) in [
        (Phase::Committed, "homelab.clone."),
        (Phase::Starting, "db-data"),
    ] {
        play(async {
            let site = site(false).await;
            move_until(&site, phase).await;
            let mut volumes = site.control.stored_volumes().into_iter();
            let new = volumes.find(|one| one.name.starts_with(new) && one.member == "m2");
            let name = new.expect("a new volume").name;
            let delete = format!("DELETE /1.0/storage-pools/local/volumes/custom/{name}?target=m2");
            site.ask(&delete, Value::Null).await;
            lose_m1(&site).await;
            assert_eq!(running(&site), None, "{phase:?}");
            site.expect_reported("homelabctl restore db ID").await;
            restore_the_only_point(&site).await;
            assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
        });
    }
}

#[test]
fn the_copy_of_an_aborted_move_can_be_restored_if_the_old_member_is_lost() {
    for phase in [Phase::Committed, Phase::Starting, Phase::CleaningUp] {
        play(async {
            let site = site(false).await;
            move_until(&site, Phase::Committed).await;
            abort_until(&site, phase).await;
            lose_m1(&site).await;
            assert_eq!(running(&site), None, "{phase:?}");
            restore_the_only_point(&site).await;
            assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
        });
    }
}
