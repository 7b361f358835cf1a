//! Tests of operations that overlap: two moves, or a reboot and another operation.

use domain_fleet::data::point::PointKind;
use domain_fleet::moves::Phase;
use domain_protection::moves::Request;
use futures_util::future::LocalBoxFuture;
use reconcile::error::Error;
use reconcile::protection::moves::{self, Activity};
use reconcile::reboot;
use simulator::server::{Driver, Fate};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::restore::restore;
use super::{db, protected, with_copy};
use crate::site::{Site, seconds};

type Watch = Box<dyn Fn(Activity<'_>) + Sync>;
pub(super) type Command<'a> = LocalBoxFuture<'a, Result<(), Error>>;

pub(super) fn move_db<'a>(site: &'a Site, to: &str, watch: Watch) -> Command<'a> {
    let request = Request {
        unit: db(),
        to: to.to_owned(),
        from: None,
        replica: None,
        allow_stop: true,
        reason: "a test".to_owned(),
    };
    Box::pin(async move { moves::run(&site.person(), &request, &*watch).await })
}

/// Runs a command until `phase` begins, and returns the paused process.
pub(super) async fn pause_at<'a>(
    phase: Phase,
    start: impl FnOnce(Watch) -> Command<'a>,
) -> Command<'a> {
    let reached = std::sync::Arc::new(Notify::new());
    let notify = reached.clone();
    let mut command = start(Box::new(move |activity| {
        if activity.phase == Some(phase) {
            notify.notify_one();
        }
    }));
    tokio::select! {
        biased;
        () = reached.notified() => command,
        ended = &mut command => panic!("the command has ended: {ended:?}"),
    }
}

/// Runs a command until it sends a request that contains `text`, and returns the paused process.
async fn pause_at_request<'a>(
    site: &Site,
    (text, fate): (&'static str, Fate),
    mut command: Command<'a>,
) -> Command<'a> {
    let (sender, reached) = tokio::sync::oneshot::channel();
    let mut sender = Some(sender);
    site.disturb(move |who, line| {
        let sent = sender.take_if(|_| who == "apply" && line.contains(text));
        sent.map_or(Fate::Answered, |sender| {
            let _ = sender.send(());
            fate
        })
    });
    tokio::select! {
        biased;
        _ = reached => command,
        ended = &mut command => panic!("the command has ended: {ended:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_that_was_paused_in_its_dry_run_doesnt_replace_a_running_one() {
    let site = with_copy(Driver::Zfs).await;
    let second = move_db(&site, "m3", Box::new(|_| {}));
    let second = pause_at_request(&site, ("/resources", Fate::Answered), second).await;
    let first = pause_at(Phase::Committed, |watch| move_db(&site, "m2", watch)).await;
    second.await.expect_err("the second move loses");
    first.await.expect("the first move goes on");
    assert_eq!((&*site.member_of("db"), site.records()), ("m2", vec![1]));
}

#[tokio::test(start_paused = true)]
async fn a_late_record_doesnt_revive_a_move_that_has_ended() {
    let site = with_copy(Driver::Zfs).await;
    let late = pause_at(Phase::Copying, |watch| move_db(&site, "m2", watch)).await;
    let held = ("POST /1.0/profiles", Fate::Held(seconds(300)));
    drop(pause_at_request(&site, held, late).await);
    sleep(seconds(305)).await;
    assert_eq!(site.fleet().await.moves, [].into());
}

#[tokio::test(start_paused = true)]
async fn the_agent_unlocks_an_app_whose_lock_arrives_after_the_end_of_its_move() {
    let site = with_copy(Driver::Zfs).await;
    let late = pause_at(Phase::Switching, |watch| move_db(&site, "m2", watch)).await;
    let held = ("POST /1.0/profiles", Fate::Held(seconds(60)));
    drop(pause_at_request(&site, held, late).await);
    let stay = move_db(&site, "m1", Box::new(|_| {}));
    stay.await.expect("a rollback");
    sleep(seconds(120)).await;
    site.settles_within(200).await;
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_command_takes_over_a_move_that_has_gone_on_since_it_was_read() {
    let site = with_copy(Driver::Zfs).await;
    let first = pause_at(Phase::Copying, |watch| move_db(&site, "m2", watch)).await;
    let second = move_db(&site, "m3", Box::new(|_| {}));
    let second = pause_at_request(&site, ("POST /1.0/profiles", Fate::RequestLost), second).await;
    drop(pause_at_request(&site, ("/db-g0/state", Fate::Answered), first).await);
    second.await.expect("a move");
    assert_eq!((&*site.member_of("db"), site.records()), ("m3", vec![1]));
}

/// Begins a reboot of m1, and leaves the round to the agent while m1 still answers.
async fn begin_reboot(site: &Site) {
    let (person, members) = (site.person(), vec!["m1".to_owned()]);
    let round = Box::pin(reboot::run(&person, members, &|_| {}));
    timeout(seconds(40), round).await.expect_err("a wait");
    assert_eq!(site.fleet().await.rebooting(), Some("m1"));
}

#[tokio::test(start_paused = true)]
async fn no_move_restore_or_copy_begins_on_a_member_that_is_about_to_reboot() {
    let site = with_copy(Driver::Zfs).await;
    begin_reboot(&site).await;
    let copies = site.points(&db(), PointKind::Copy).await;
    let moved = move_db(&site, "m3", Box::new(|_| {})).await;
    for result in [moved, restore(&site, &copies[0]).await] {
        let error = format!("{:?}", result.expect_err("a refusal"));
        assert!(error.contains("the reboot of member m1"), "{error}");
    }
    sleep(seconds(70)).await;
    assert_eq!(site.points(&db(), PointKind::Copy).await, copies);
    site.expect_in_status("The copy of app db waits for the reboot of member m1")
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_apply_waits_until_the_member_has_rebooted() {
    let site = with_copy(Driver::Zfs).await;
    begin_reboot(&site).await;
    let reboot = async {
        sleep(seconds(30)).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
        site.control.power_off("m1");
        sleep(seconds(60)).await;
        site.control.bring_back("m1");
    };
    let (applied, ()) = tokio::join!(site.apply(&protected("v2")), reboot);
    applied.expect("an apply");
    assert_eq!(site.describe("db"), ["db-g1 v2"]);
}
