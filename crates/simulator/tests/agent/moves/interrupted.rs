//! Tests of moves that are killed, paused or cut off at each of their requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use domain_fleet::unit::Unit;
use domain_spec::app::AppType;
use reconcile::stack::{self, Wanted};
use simulator::server::Fate;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::{db, move_to, pinned, volumes, with_db_on_m1, with_writes};
use crate::fixtures::stacks::{app, apply_stack};
use crate::site::{Site, play, seconds};
use crate::stride;

/// Lets the person's request number `at` have this fate, and notifies the returned value then.
pub(crate) fn at_request(site: &Site, at: usize, fate: Fate) -> Arc<Notify> {
    let (reached, count) = (Arc::new(Notify::new()), AtomicUsize::new(0));
    let notify = Arc::clone(&reached);
    site.disturb(move |who, line| {
        if who == "apply" && !line.starts_with("GET") && count.fetch_add(1, Ordering::Relaxed) == at
        {
            notify.notify_one();
            return fate;
        }
        Fate::Answered
    });
    reached
}

/// Plays `story` for each request of a move that changes something, until the story returns false.
fn for_each_request(usual_stride: usize, story: impl AsyncFn(&Site, usize) -> bool) {
    let stride = stride(usual_stride);
    let count = (0..).step_by(stride).take_while(|at| {
        play(async {
            let site = with_db_on_m1().await;
            let is_reached = with_writes(&site, story(&site, *at)).await;
            assert_eq!(
                volumes(&site),
                [format!("db-data on {}", site.member_of("db"))],
                "request {at}"
            );
            is_reached
        })
    });
    assert!(count.count() * stride > 30);
}

pub(crate) async fn wait_for_the_agent(site: &Site) {
    for _ in 0..60 {
        if site.fleet().await.moves.is_empty() {
            return site.settles_within(60).await;
        }
        sleep(seconds(10)).await;
    }
    panic!("{:?}", site.fleet().await.moves);
}

#[test]
fn the_agent_finishes_a_move_that_was_killed_at_any_request() {
    for_each_request(5, async |site, at| {
        let reached = at_request(site, at, Fate::ResponseLost);
        let is_killed = tokio::select! {
            () = reached.notified() => true,
            moved = move_to(site, db(), "m2") => moved.map(|()| false).expect("a move"),
        };
        sleep(seconds(1)).await;
        wait_for_the_agent(site).await;
        assert_eq!(site.member_of("db"), "m2", "request {at}");
        is_killed
    });
}

#[test]
fn the_next_apply_finishes_a_move_whose_last_request_arrives_late() {
    for_each_request(7, async |site, at| {
        let reached = at_request(site, at, Fate::Held(seconds(1)));
        let is_killed = tokio::select! {
            () = reached.notified() => true,
            moved = site.apply(&pinned("db", "m2")) => moved.map(|()| false).expect("a move"),
        };
        // A late request may also overtake the apply, as one of another person would.
        if site.apply(&pinned("db", "m2")).await.is_err() {
            site.apply(&pinned("db", "m2"))
                .await
                .unwrap_or_else(|error| panic!("request {at}: {}", error.describe()));
        }
        wait_for_the_agent(site).await;
        assert_eq!(site.member_of("db"), "m2", "request {at}");
        is_killed
    });
}

#[test]
fn no_write_is_lost_if_the_new_member_is_cut_off_at_any_request() {
    for_each_request(7, async |site, at| {
        let reached = at_request(site, at, Fate::Answered);
        let mut moving = Box::pin(move_to(site, db(), "m2"));
        tokio::select! {
            () = reached.notified() => site.control.cut_off("m2"),
            moved = &mut moving => return moved.map(|()| false).expect("a move"),
        }
        let repair = async {
            sleep(seconds(120)).await;
            site.control.bring_back("m2");
        };
        let _ = tokio::join!(moving, repair);
        wait_for_the_agent(site).await;
        true
    });
}

#[tokio::test(start_paused = true)]
async fn another_configuration_leaves_the_move_of_a_stack_alone() {
    let (site, feeds) = (Site::bare(3).await, Unit::Stack("feeds".to_owned()));
    let published = apply_stack(&site.cluster, "feeds").await.expect("a stack");
    site.apply(&app("db", AppType::GenericExclusive, "v1"))
        .await
        .expect("an app");
    let to = site.other_than(&site.member_of("db"));
    let locked = async {
        while !site.fleet().await.locked.contains(&feeds) {
            sleep(seconds(1) / 100).await;
        }
    };
    tokio::select! {
        () = locked => {}
        moved = move_to(&site, feeds.clone(), &to) => panic!("{moved:?}"),
    }
    sleep(seconds(120)).await;
    let before = site.fleet().await.moves.clone();
    for is_new in [true, false] {
        let wanted = Wanted {
            spec: published.spec.clone(),
            backup_secrets: Default::default(),
            owner: "another".to_owned(),
            is_new,
            declaration: Default::default(),
        };
        let failed = Box::pin(stack::apply(&site.person(), &wanted)).await;
        let error = failed.expect_err("a refusal").error.to_string();
        assert!(error.contains("another configuration"), "{error}");
        assert_eq!(site.fleet().await.moves, before);
    }
}
