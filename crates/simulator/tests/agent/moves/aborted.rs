//! Tests of moves that lose their new member after the commit, and of the way back.

use domain_fleet::moves::Phase;
use domain_fleet::observation::Status;
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use reconcile::error::Error;
use reconcile::protection::{catalog, moves, restore};
use reconcile::recovery::{self, Answer};
use serde_json::json;
use simulator::server::Fate;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::interrupted::{at_request, wait_for_the_agent};
use super::{db, pinned, request, volumes};
use crate::fixtures::stacks::{app, apply_stack};
use crate::site::{Site, play, seconds, spec};

/// Starts agents, and `db` on m1 with the record 1.
pub(super) async fn site(is_pinned: bool) -> Site {
    let site = Site::with(&[]).await;
    let declared = if is_pinned {
        pinned("db", "m1")
    } else {
        spec("db", "v1")
    };
    site.apply(&declared).await.expect("an app");
    assert_eq!(site.member_of("db"), "m1");
    assert!(site.control.write("db-g0", [1]));
    site
}

/// Moves `db` to m2, and kills the process when `phase` begins.
pub(super) async fn move_until(site: &Site, phase: Phase) {
    move_unit_until(site, db(), phase).await;
}

async fn move_unit_until(site: &Site, unit: Unit, phase: Phase) {
    let (person, request, reached) = (site.person(), request(unit, "m2"), Notify::new());
    let watch = |activity: moves::Activity<'_>| {
        if activity.phase == Some(phase) {
            reached.notify_one();
        }
    };
    tokio::select! {
        biased;
        () = reached.notified() => {}
        moved = Box::pin(moves::run(&person, &request, &watch)) => panic!("the move has ended: {moved:?}"),
    }
}

async fn lose_m2(site: &Site) {
    site.control.power_off("m2");
    sleep(seconds(150)).await;
    site.ask("DELETE /1.0/cluster/members/m2?force=1", json!(null))
        .await;
    sleep(seconds(120)).await;
}

async fn abort(site: &Site) -> Result<(), Error> {
    abort_unit(site, &db()).await
}

async fn abort_unit(site: &Site, unit: &Unit) -> Result<(), Error> {
    let person = site.person();
    let planned = Box::pin(moves::plan_abort(&person.cluster, unit)).await?;
    Box::pin(moves::abort(&person, planned.expect("a move"), &|_| {})).await
}

/// Returns the member and the records of `db`, if it runs.
pub(super) fn running(site: &Site) -> Option<(String, Vec<u64>)> {
    let workload = site.instances_of("db").into_iter().find(|one| one.runs)?;
    let records = site.control.read(&workload.name).into_iter().flatten();
    Some((workload.member, records.collect()))
}

async fn expect_back_on_m1(site: &Site) {
    assert_eq!(running(site), Some(("m1".to_owned(), vec![1])));
    assert_eq!(site.instances_of("db").len(), 1);
    assert!(site.fleet().await.moves.is_empty());
}

#[test]
fn an_app_whose_new_member_is_removed_never_starts_empty_and_gets_its_data_back() {
    for phase in [Phase::Starting, Phase::Committed] {
        for is_pinned in [false, true] {
            play(async {
                let site = site(is_pinned).await;
                move_until(&site, phase).await;
                lose_m2(&site).await;
                assert_eq!(running(&site), None, "{phase:?}");
                site.expect_reported("homelabctl move db --abort").await;
                abort(&site).await.expect("an abort");
                expect_back_on_m1(&site).await;
                assert_eq!(volumes(&site), ["db-data on m1"]);
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_removed_while_the_app_starts_there_leaves_no_empty_volume() {
    let site = site(false).await;
    move_until(&site, Phase::Starting).await;
    // The first write claims the move. The second unlocks the app, after the check of its volumes.
    let mut writes = 0;
    site.disturb(move |who, line| {
        let is_create = who == "apply" && line.starts_with("POST /1.0/profiles");
        writes += usize::from(is_create);
        match writes {
            2 if is_create => Fate::Held(seconds(28)),
            _ => Fate::Answered,
        }
    });
    let remove = async {
        sleep(seconds(1)).await;
        site.control.power_off("m2");
        sleep(seconds(25)).await;
        site.ask("DELETE /1.0/cluster/members/m2?force=1", json!(null))
            .await;
    };
    let (person, unit) = (site.person(), db());
    let (moved, ()) = tokio::join!(Box::pin(moves::settle(&person, &unit, &|_| {})), remove);
    moved.expect_err("a pause");
    sleep(seconds(120)).await;
    assert_eq!(running(&site), None);
    abort(&site).await.expect("an abort");
    expect_back_on_m1(&site).await;
}

#[tokio::test(start_paused = true)]
async fn an_abort_waits_for_an_offline_member_and_the_move_goes_on_when_it_returns() {
    let site = site(true).await;
    move_until(&site, Phase::Starting).await;
    site.control.power_off("m2");
    sleep(seconds(150)).await;
    let error = abort(&site).await.expect_err("a refusal").describe();
    assert!(error.contains("homelabctl fence-confirm m2"), "{error}");
    site.control.bring_back("m2");
    sleep(seconds(600)).await;
    assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
}

/// Returns a site whose `db` has written the record 2 on m2, in a move that is still unfinished.
async fn started_on_m2() -> Site {
    let site = site(true).await;
    move_until(&site, Phase::Starting).await;
    let (person, unit) = (site.person(), db());
    let write = async {
        while !site.control.write("db-g1", [2]) {
            sleep(seconds(1) / 100).await;
        }
    };
    tokio::select! {
        () = write => {}
        moved = Box::pin(moves::settle(&person, &unit, &|_| {})) => panic!("the move has ended: {moved:?}"),
    }
    site
}

#[tokio::test(start_paused = true)]
async fn an_abort_keeps_the_new_data_as_a_rescue_volume() {
    let site = started_on_m2().await;
    abort(&site).await.expect("an abort");
    expect_back_on_m1(&site).await;
    expect_rescue_on_m2(&site);
    let points = catalog::read(&site.cluster, &db(), None)
        .await
        .expect("the points")
        .local;
    Box::pin(restore::run(
        &site.person(),
        &db(),
        &points[0],
        &RestoreOptions::default(),
        &|_| {},
    ))
    .await
    .expect("a restore");
    assert_eq!(running(&site), Some(("m2".to_owned(), vec![1, 2])));
}

fn expect_rescue_on_m2(site: &Site) {
    let mut others = site.control.stored_volumes();
    others.retain(|one| one.name != "db-data" && !one.name.starts_with("homelab.retired."));
    let [rescue] = &others[..] else {
        panic!("{:?}", volumes(site));
    };
    assert!(rescue.name.starts_with("homelab.rescue.") && rescue.member == "m2");
    assert_eq!(rescue.records, [1, 2].into());
}

#[tokio::test(start_paused = true)]
async fn an_abort_before_the_commit_leaves_the_app_where_it_is() {
    let site = site(true).await;
    move_until(&site, Phase::Switching).await;
    abort(&site).await.expect("an abort");
    sleep(seconds(300)).await;
    expect_back_on_m1(&site).await;
}

#[test]
fn an_abort_that_is_killed_at_any_request_loses_nothing() {
    let story = async |at: usize| {
        let site = started_on_m2().await;
        let reached = at_request(&site, at, Fate::ResponseLost);
        tokio::select! {
            () = reached.notified() => {}
            ended = abort(&site) => return ended.map(|()| false).expect("an abort"),
        }
        wait_for_the_agent(&site).await;
        assert!(
            running(&site).is_some() && site.instances_of("db").len() == 1,
            "request {at}"
        );
        let all = site.control.stored_volumes();
        assert!(
            all.iter().any(|one| one.records == [1, 2].into()),
            "request {at}"
        );
        true
    };
    let stride = crate::stride(5);
    let played = (0..).step_by(stride).take_while(|at| play(story(*at)));
    assert!(played.count() * stride > 15);
}

#[test]
fn a_stack_gets_all_its_volumes_back() {
    for phase in [Phase::Starting, Phase::Committed] {
        play(async {
            let (site, unit) = (Site::with(&[]).await, Unit::Stack("feeds".to_owned()));
            apply_stack(&site.cluster, "feeds").await.expect("a stack");
            for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
                site.apply(&app(name, r#type, "v1")).await.expect("an app");
            }
            assert!(site.control.write("db-g0", [1]));
            let before = (volumes(&site), running(&site));
            move_unit_until(&site, unit.clone(), phase).await;
            lose_m2(&site).await;
            assert_eq!(running(&site), None, "{phase:?}");
            abort_unit(&site, &unit).await.expect("an abort");
            assert_eq!((volumes(&site), running(&site)), before, "{phase:?}");
            site.settles_within(60).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn an_abort_leaves_a_fenced_member_whose_data_becomes_a_rescue_volume_at_its_return() {
    let site = started_on_m2().await;
    site.control.power_off("m2");
    sleep(seconds(150)).await;
    recovery::confirm(&site.person(), "m2", async |_| Answer::Nothing)
        .await
        .expect("a confirmation");
    abort(&site).await.expect("an abort");
    assert_eq!(running(&site), Some(("m1".to_owned(), vec![1])));
    site.control.bring_back("m2");
    sleep(seconds(120)).await;
    expect_back_on_m1(&site).await;
    expect_rescue_on_m2(&site);
}

#[tokio::test(start_paused = true)]
async fn the_clean_up_waits_for_a_new_member_that_is_silent_but_not_yet_offline() {
    let site = site(false).await;
    move_until(&site, Phase::CleaningUp).await;
    let mut seen = moves::site(&site.cluster, &db()).await.expect("a read");
    let (_, record) = seen.fleet.moves[&db()].clone();
    assert_eq!(record.check_clean_up(&seen), Ok(()));
    seen.apps[0].1.workloads[0].status = Status::Unknown;
    assert_eq!(
        record.check_clean_up(&seen),
        Err("member m2 doesn't answer".to_owned())
    );
}

#[tokio::test(start_paused = true)]
async fn the_clean_up_keeps_the_old_volume_if_the_new_member_is_lost() {
    let site = site(false).await;
    move_until(&site, Phase::CleaningUp).await;
    lose_m2(&site).await;
    assert_eq!(running(&site), None);
    site.expect_reported("homelabctl move db --abort").await;
    abort(&site).await.expect("an abort");
    expect_back_on_m1(&site).await;
}

#[tokio::test(start_paused = true)]
async fn without_an_agent_a_moved_app_starts_at_the_boot_of_its_new_member() {
    let site = Site::bare(3).await;
    site.apply(&pinned("db", "m1")).await.expect("an app");
    super::move_to(&site, db(), "m2").await.expect("a move");
    site.control.power_off("m2");
    site.control.bring_back("m2");
    assert_eq!(site.describe("db"), ["db-g1 v1"]);
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_abort_that_is_repeated_still_returns_to_the_old_member() {
    let site = started_on_m2().await;
    let is_back = async {
        while running(&site).is_none_or(|(member, _)| member != "m1") {
            sleep(seconds(1) / 10).await;
        }
    };
    tokio::select! {
        () = is_back => {}
        ended = abort(&site) => panic!("the abort has ended: {ended:?}"),
    }
    abort(&site).await.expect("an abort");
    expect_back_on_m1(&site).await;
}

#[test]
fn a_move_that_loses_its_old_member_keeps_its_copy() {
    play(async {
        let site = site(false).await;
        move_until(&site, Phase::Switching).await;
        site.control.power_off("m1");
        sleep(seconds(150)).await;
        site.ask("DELETE /1.0/cluster/members/m1?force=1", json!(null))
            .await;
        sleep(seconds(900)).await;
        let left = catalog::read(&site.cluster, &db(), None)
            .await
            .expect("the points");
        let point = left.local.first().expect("a rescue point");
        Box::pin(restore::run(
            &site.person(),
            &db(),
            point,
            &RestoreOptions::default(),
            &|_| {},
        ))
        .await
        .expect("a restore");
        assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
    });
}

#[tokio::test(start_paused = true)]
async fn without_an_agent_status_says_that_an_abort_only_finishes_a_clean_up() {
    let site = Site::bare(3).await;
    site.apply(&pinned("db", "m1")).await.expect("an app");
    assert!(site.control.write("db-g0", [1]));
    move_until(&site, Phase::CleaningUp).await;
    let report = format!("{:?}", site.report().await);
    assert!(
        report.contains("--abort` finishes the clean-up"),
        "{report}"
    );
    abort(&site).await.expect("a clean-up");
    assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
    assert_eq!(volumes(&site), ["db-data on m2"]);
}
