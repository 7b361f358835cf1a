//! Tests of rolling reboots with a unit that has `failover = "auto"`.

use domain_fleet::data::point::PointKind;
use domain_spec::app::AppSpec;
use domain_spec::protection::{Failover, Protection, Standby};
use reconcile::reboot::{self, RebootError};
use simulator::server::{Driver, Fate};
use tokio::time::{sleep, timeout};

use super::switches::begin_slow_round;
use super::{db, protected, with_copy};
use crate::moves::interrupted::at_request;
use crate::moves::with_writes;
use crate::reboots::{power_cycle, reboot_all};
use crate::site::{Site, play, seconds};
use crate::stride;

/// Starts `db` on m1, with a good copy on m2. Nothing but its failover allows a stop.
async fn with_auto_failover() -> Site {
    let site = with_copy(Driver::Zfs).await;
    let protection = Protection {
        standby: Some(Standby {
            member: Some("m2".to_owned()),
            failover: Failover::Auto,
            ..Standby::new(60)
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

/// Waits until the round is about to take `member` down.
async fn until_rebooting(site: &Site, member: &str) {
    let wait = async {
        while site.fleet().await.rebooting() != Some(member) {
            sleep(seconds(5)).await;
        }
    };
    let waited = timeout(seconds(600), wait).await;
    assert!(waited.is_ok(), "{}", site.history().await);
}

#[tokio::test(start_paused = true)]
async fn the_unit_leaves_each_member_before_its_reboot_and_loses_no_write() {
    let site = &with_auto_failover().await;
    let reboot = async |member: &str| {
        let (_, home) = site.running_db().expect("db");
        let copy = site.points(&db(), PointKind::Copy).await.remove(0);
        assert!(home != member && copy.member != home, "{home} {copy:?}");
        power_cycle(site, member, seconds(60)).await;
    };
    let round = with_writes(site, reboot_all(site, &site.person(), reboot)).await;
    round.expect("a round");
    let history = site.history().await;
    assert!(
        history.contains("has moved from m1 to m2 (member m1 reboots)")
            && history.contains("has moved from m2 to m1 (member m2 reboots)")
            && history.matches("has moved").count() == 2,
        "{history}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_unit_with_a_manual_failover_stays() {
    let site = with_copy(Driver::Zfs).await;
    let reboot = async |member: &str| power_cycle(&site, member, seconds(60)).await;
    let round = reboot_all(&site, &site.person(), reboot).await;
    round.expect("a round");
    assert_eq!(site.running_db(), Some(("db-g0".into(), "m1".into())));
}

#[tokio::test(start_paused = true)]
async fn no_member_reboots_without_a_good_copy() {
    let site = with_auto_failover().await;
    site.control.fill_pool("m2");
    sleep(seconds(70)).await;
    let reboot = async |member: &str| panic!("{member} was to reboot");
    let result = reboot_all(&site, &site.person(), reboot).await;
    assert!(
        matches!(&result, Err(RebootError::Failed(why)) if why.contains("copy of app db has failed")),
        "{result:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_reboot_waits_for_a_running_round() {
    let site = with_copy(Driver::Zfs).await;
    begin_slow_round(&site).await;
    let before = site.points(&db(), PointKind::Copy).await;
    let (person, members) = (site.person(), vec!["m1".to_owned()]);
    tokio::select! {
        () = until_rebooting(&site, "m1") => {}
        ended = Box::pin(reboot::run(&person, members, &|_| {})) => panic!("{ended:?}"),
    }
    assert_ne!(site.points(&db(), PointKind::Copy).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_move_of_the_agent_that_fails_starts_the_app_again_and_stops_the_round() {
    let site = with_auto_failover().await;
    let (person, members) = (site.person(), vec!["m1".to_owned()]);
    let stored = at_request(&site, 0, Fate::ResponseLost);
    tokio::select! {
        () = stored.notified() => {}
        ended = Box::pin(reboot::run(&person, members, &|_| {})) => panic!("{ended:?}"),
    }
    let story = async {
        while site.running_db().is_some() {
            sleep(seconds(1) / 10).await;
        }
        site.control.fill_pool("m2");
        sleep(seconds(30)).await;
    };
    with_writes(&site, timeout(seconds(300), story))
        .await
        .expect("a stop");
    assert_eq!(site.member_of("db"), "m1");
    site.expect_reported("app db could not move to m2").await;
}

#[test]
fn the_agent_moves_the_unit_if_the_command_is_killed_at_any_request() {
    let stride = stride(13);
    let count = (0..).step_by(stride).take_while(|at| {
        play(async {
            let site = with_auto_failover().await;
            let story = async {
                let reached = at_request(&site, *at, Fate::ResponseLost);
                let (person, members) = (site.person(), vec!["m1".to_owned()]);
                let is_killed = tokio::select! {
                    () = reached.notified() => true,
                    () = until_rebooting(&site, "m1") => false,
                    ended = Box::pin(reboot::run(&person, members, &|_| {})) => panic!("{ended:?}"),
                };
                until_rebooting(&site, "m1").await;
                is_killed
            };
            let is_killed = with_writes(&site, story).await;
            assert_eq!(site.member_of("db"), "m2", "request {at}");
            is_killed
        })
    });
    assert!(count.count() * stride > 30);
}
