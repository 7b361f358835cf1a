//! Tests of what makes a switch to the standby fast: frequent copies, and their loan to a move.

use domain_fleet::data::point::PointKind;
use domain_fleet::moves::Phase;
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use domain_spec::protection::{Protection, Standby};
use domain_spec::value::moment::Moment;
use reconcile::clock;
use reconcile::protection::collector;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::overlaps::{move_db, pause_at};
use super::{db, protected, standby, with_copy};
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::moves::interrupted::{at_request, wait_for_the_agent};
use crate::moves::{move_to, with_writes};
use crate::site::{Site, play, seconds};
use crate::stride;

async fn with_frequent_copies(driver: Driver) -> Site {
    let site = with_copy(driver).await;
    let protection = Protection {
        standby: Some(Standby {
            member: Some("m2".to_owned()),
            ..Standby::new(10)
        }),
        ..Protection::default()
    };
    let spec = AppSpec {
        protection,
        ..protected("v1")
    };
    site.apply(&spec).await.expect("an apply");
    site
}

/// Runs `change`, and returns whether a move has made copies of its own meanwhile.
async fn sends_everything(site: &Site, change: impl Future<Output = ()>) -> bool {
    let mut has_copied = false;
    let watch = async {
        loop {
            has_copied |= !site.volumes_like("homelab.copy.").is_empty();
            sleep(seconds(1) / 10).await;
        }
    };
    tokio::select! {
        biased;
        () = watch => {}
        () = with_writes(site, change) => {}
    }
    has_copied
}

/// Slows the agent's storage requests down, and waits until a round runs.
pub(super) async fn begin_slow_round(site: &Site) {
    site.disturb(|who, line| {
        if who != "apply" && line.contains("/storage-pools/") {
            Fate::Late(seconds(3))
        } else {
            Fate::Answered
        }
    });
    for _ in 0..200 {
        if site.fleet().await.running_round(&db()).is_some() {
            return;
        }
        sleep(seconds(1) / 2).await;
    }
    panic!("no round has begun");
}

#[tokio::test(start_paused = true)]
async fn frequent_copies_are_at_most_15_seconds_old_and_one_has_reached_the_disk() {
    let site = with_frequent_copies(Driver::Zfs).await;
    sleep(seconds(90)).await;
    for _ in 0..200 {
        let fleet = site.fleet().await;
        let copies = fleet
            .data_of(&db())
            .expect("a record")
            .newest(PointKind::Copy);
        let ages = Vec::from_iter(copies.map(|copy| clock::now().since(copy.at)));
        assert!(ages[0] < seconds(15) && ages.len() <= 4, "{ages:?}");
        assert!(ages.iter().any(|age| *age > seconds(60)), "{ages:?}");
        sleep(seconds(1) / 2).await;
    }
    assert_eq!(site.volumes_like("homelab.standby.").len(), 1);
}

#[test]
fn only_a_move_to_the_standby_continues_its_copy() {
    let cases = [
        (Driver::Zfs, "m2", false),
        (Driver::Btrfs, "m2", false),
        (Driver::Dir, "m2", false),
        (Driver::Zfs, "m3", true),
    ];
    for (driver, to, expected) in cases {
        play(async {
            let site = with_copy(driver).await;
            let moving = async { move_to(&site, db(), to).await.expect("a move") };
            assert_eq!(sends_everything(&site, moving).await, expected, "{to}");
            site.write(1000);
            sleep(seconds(200)).await;
            let collecting = collector::run(&site.person(), Moment(i64::MAX)).await;
            collecting.expect("a run of the collector");
            let copies = site.volumes_like("homelab.");
            assert!(
                matches!(&copies[..], [(records, member)] if records.contains(&1000) && member != to),
                "{copies:?}"
            );
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_stack_continues_the_copies_of_all_its_volumes() {
    let (site, feeds) = (Site::with(&[]).await, Unit::Stack("feeds".to_owned()));
    let stack = apply_protected_stack(&site.cluster, "feeds", standby(None));
    stack.await.expect("a stack");
    for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
        site.apply(&app(name, r#type, "v1")).await.expect("an app");
    }
    sleep(seconds(30)).await;
    let to = site.points(&feeds, PointKind::Copy).await.remove(0).member;
    let moving = async { move_to(&site, feeds.clone(), &to).await.expect("a move") };
    assert!(!sends_everything(&site, moving).await);
}

#[tokio::test(start_paused = true)]
async fn a_move_waits_for_a_running_round() {
    let site = with_frequent_copies(Driver::Zfs).await;
    begin_slow_round(&site).await;
    let moving = async { move_to(&site, db(), "m2").await.expect("a move") };
    assert!(!sends_everything(&site, moving).await);
}

#[tokio::test(start_paused = true)]
async fn a_move_doesnt_continue_copies_whose_refresh_may_still_run() {
    let site = with_copy(Driver::Zfs).await;
    let killed = pause_at(Phase::Switching, |watch| move_db(&site, "m2", watch));
    drop(killed.await);
    // The agent can record no round, so the set stays as the killed move has left it.
    site.disturb(|who, line| {
        if who != "apply" && line.starts_with("POST /1.0/profiles") {
            Fate::RequestLost
        } else {
            Fate::Answered
        }
    });
    let moving = async { move_to(&site, db(), "m2").await.expect("a move") };
    assert!(sends_everything(&site, moving).await);
}

#[test]
fn a_move_to_the_standby_that_is_killed_at_any_request_keeps_a_good_copy_and_every_write() {
    let stride = stride(11);
    let count = (0..).step_by(stride).take_while(|at| {
        play(async {
            let site = with_copy(Driver::Zfs).await;
            let story = async {
                let reached = at_request(&site, *at, Fate::ResponseLost);
                let is_killed = tokio::select! {
                    () = reached.notified() => true,
                    moved = move_to(&site, db(), "m2") => moved.map(|()| false).expect("a move"),
                };
                sleep(seconds(1)).await;
                let copies = site.points(&db(), PointKind::Copy).await;
                assert!(!copies.is_empty(), "request {at}");
                wait_for_the_agent(&site).await;
                is_killed
            };
            let is_killed = with_writes(&site, story).await;
            assert_eq!(site.member_of("db"), "m2", "request {at}");
            is_killed
        })
    });
    assert!(count.count() * stride > 30);
}
