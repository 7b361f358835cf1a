//! Tests of restores that lose a clone or their new member, and of the ways out.

use domain_fleet::data::point::PointKind;
use domain_fleet::moves::Phase;
use domain_protection::moves::RestoreOptions;
use reconcile::protection::{moves, restore};
use serde_json::Value;
use simulator::server::Driver;
use tokio::time::{sleep, timeout};

use super::overlaps::{Command, pause_at};
use super::{db, protected, with_copy};
use crate::site::{Site, play, seconds};

/// Writes record 2, and restores the copy on m2, which lacks it, until `phase` begins.
async fn restore_until(site: &Site, phase: Phase) -> Command<'_> {
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    site.write(2);
    pause_at(phase, |watch| {
        Box::pin(async move {
            restore::run(
                &site.person(),
                &db(),
                &copy,
                &RestoreOptions::default(),
                &*watch,
            )
            .await
        })
    })
    .await
}

async fn delete_clone(site: &Site) {
    let mut all = site.control.stored_volumes().into_iter();
    let clone = all.find(|one| one.name.starts_with("homelab.clone."));
    let name = clone.expect("a clone").name;
    let line = format!("DELETE /1.0/storage-pools/local/volumes/custom/{name}?target=m2");
    site.ask(&line, Value::Null).await;
}

async fn abort_as_status_says(site: &Site) {
    site.expect_in_status("homelabctl move db --abort").await;
    let (person, unit) = (site.person(), db());
    let planned = Box::pin(moves::plan_abort(&person.cluster, &unit)).await;
    let planned = planned.expect("a plan").expect("a restore");
    Box::pin(moves::abort(&person, planned, &|_| {}))
        .await
        .expect("an abort");
    assert_eq!((&*site.member_of("db"), site.records()), ("m1", vec![1, 2]));
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_loses_a_clone_before_its_commit_keeps_the_current_data() {
    let site = with_copy(Driver::Zfs).await;
    let restoring = restore_until(&site, Phase::Switching).await;
    delete_clone(&site).await;
    restoring.await.expect_err("a failure");
    assert_eq!(site.records(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_loses_a_clone_after_its_commit_can_be_aborted() {
    let site = with_copy(Driver::Zfs).await;
    drop(restore_until(&site, Phase::Committed).await);
    delete_clone(&site).await;
    sleep(seconds(150)).await;
    abort_as_status_says(&site).await;
}

#[test]
fn a_restore_whose_new_member_is_removed_can_be_aborted() {
    for phase in [Phase::Committed, Phase::Starting] {
        play(async {
            let site = with_copy(Driver::Zfs).await;
            drop(restore_until(&site, phase).await);
            site.control.power_off("m2");
            sleep(seconds(150)).await;
            site.ask("DELETE /1.0/cluster/members/m2?force=1", Value::Null)
                .await;
            sleep(seconds(120)).await;
            assert_eq!(site.running_db(), None, "{phase:?}");
            abort_as_status_says(&site).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn an_apply_ends_a_killed_restore_that_has_inherited_a_lock() {
    let site = &with_copy(Driver::Zfs).await;
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    drop(restore_until(site, Phase::Committed).await);
    delete_clone(site).await;
    let second = pause_at(Phase::Copying, |watch| {
        Box::pin(async move {
            restore::run(
                &site.person(),
                &db(),
                &copy,
                &RestoreOptions::default(),
                &*watch,
            )
            .await
        })
    });
    drop(second.await);
    let applied = timeout(seconds(60), site.apply(&protected("v1"))).await;
    applied.expect("no wait for the agent").expect("an apply");
    assert_eq!(site.records(), [1, 2]);
}
