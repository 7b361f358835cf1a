//! Tests of rolling reboots. The simulated members don't run IncusOS, so the test reboots them as a person would.

use core::time::Duration;

use domain_spec::app::{AppSpec, Replicas};
use reconcile::context::Context;
use reconcile::reboot::{self, RebootError};
use reconcile::snapshot;
use status::model::FleetStatus;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::site::{Site, seconds, spec};

async fn with_web() -> Site {
    let site = Site::with(&["db"]).await;
    site.apply(&AppSpec {
        replicas: Replicas::Count(3),
        ..spec("web", "v1")
    })
    .await
    .expect("an app");
    site
}

/// Reboots all members, and calls `on_request` for each member that the command asks for.
pub(crate) async fn reboot_all(
    site: &Site,
    person: &Context,
    on_request: impl AsyncFn(&str),
) -> Result<(), RebootError> {
    let (sender, mut messages) = mpsc::channel(1000);
    let on_progress = |activity: reconcile::protection::moves::Activity<'_>| {
        drop(sender.try_send(activity.text.to_owned()))
    };
    let obey = async {
        while let Some(text) = messages.recv().await {
            if text.contains("Reboot it now") {
                on_request(text.split(' ').nth(1).expect("a name")).await;
            }
        }
    };
    tokio::select! {
        result = Box::pin(reboot::run(person, site.control.members(), &on_progress)) => result,
        () = obey => unreachable!("the sender outlives the receiver"),
    }
}

pub(crate) async fn power_cycle(site: &Site, member: &str, time: Duration) {
    site.control.power_off(member);
    sleep(time).await;
    site.control.bring_back(member);
}

#[tokio::test(start_paused = true)]
async fn a_round_is_a_running_change_also_between_two_members() {
    let (site, changes) = (Site::with(&[]).await, async |site: &Site| {
        let snapshot = snapshot::read(&site.cluster).await.expect("a snapshot");
        let (view, report) = (snapshot.view("default"), site.report().await);
        FleetStatus::new(&view, &report, String::new(), None).changes
    });
    let person = site.person();
    let round = reboot_all(&site, &person, async |member| {
        power_cycle(&site, member, seconds(30)).await;
    });
    let pause = async {
        loop {
            sleep(seconds(2)).await;
            let fleet = site.fleet().await;
            let mut records = fleet.reboot.iter();
            if fleet.rebooting().is_none() && records.any(|(_, one)| one.previous.is_some()) {
                break;
            }
        }
        assert_eq!(changes(&site).await.len(), 1);
    };
    tokio::join!(round, pause).0.expect("a round");
    assert!(changes(&site).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn members_reboot_in_turns_without_the_acting_agent_and_nothing_is_replaced() {
    let site = with_web().await;
    let before = site
        .instances_of("web")
        .into_iter()
        .map(|one| one.name)
        .collect::<Vec<_>>();
    reboot_all(&site, &site.person(), async |member| {
        site.settles_within(0).await;
        assert_ne!(site.acting().await.member, member);
        power_cycle(&site, member, seconds(200)).await;
    })
    .await
    .expect("a round");
    assert!(
        site.instances_of("web")
            .into_iter()
            .map(|one| one.name)
            .eq(before)
    );
    let history = site.history().await;
    assert!(
        history.matches("has rebooted").count() == 3 && !history.contains("is offline"),
        "{history}"
    );
    assert_eq!(site.fleet().await.reboot, None);
}

#[tokio::test(start_paused = true)]
async fn no_member_reboots_while_an_app_is_down() {
    let site = with_web().await;
    site.power("db-g0", "stop").await;
    let result = reboot_all(&site, &site.person(), async |member| {
        panic!("{member} was to reboot")
    })
    .await;
    assert!(
        matches!(&result, Err(RebootError::Unhealthy(reasons)) if reasons[0].contains("db")),
        "{result:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_that_doesnt_come_back_stops_the_round() {
    let site = with_web().await;
    let result = reboot_all(&site, &site.person(), async |member| {
        assert_ne!(member, "m3");
        match member {
            "m1" => power_cycle(&site, member, seconds(60)).await,
            _ => site.control.power_off(member),
        }
    })
    .await;
    assert!(
        matches!(&result, Err(RebootError::Failed(why)) if why.contains("m2 has not come back")),
        "{result:?}"
    );
    assert!(
        site.history()
            .await
            .contains("the rolling reboot: has stopped")
    );
}

#[tokio::test(start_paused = true)]
async fn after_ctrl_c_the_agent_waits_for_the_rebooting_member_and_reboots_no_other() {
    let site = with_web().await;
    let person = site.person();
    let result = reboot_all(&site, &person, async |member| {
        if member == "m1" {
            power_cycle(&site, member, seconds(60)).await;
        } else {
            site.control.power_off(member);
            person.deadline.stop.cancel();
        }
    })
    .await;
    assert!(matches!(result, Err(RebootError::Cancelled)), "{result:?}");
    sleep(seconds(120)).await;
    site.expect_reported("Member m2 is rebooting").await;
    site.control.bring_back("m2");
    sleep(seconds(180)).await;
    assert_eq!(site.fleet().await.reboot, None);
    assert_eq!(site.history().await.matches("has rebooted").count(), 2);
}

#[tokio::test(start_paused = true)]
async fn after_ctrl_c_a_member_that_stays_up_soon_blocks_nothing() {
    let site = with_web().await;
    let person = site.person();
    let result = reboot_all(&site, &person, async |_| person.deadline.stop.cancel()).await;
    assert!(matches!(result, Err(RebootError::Cancelled)), "{result:?}");
    sleep(seconds(60)).await;
    assert_eq!(site.fleet().await.rebooting(), Some("m1"));
    sleep(seconds(120)).await;
    assert_eq!(site.fleet().await.reboot, None);
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_is_added_much_later_continues_no_killed_round() {
    let site = Site::bare(3).await;
    site.deploy("web", "v1").await;
    let person = site.person();
    let round = reboot_all(&site, &person, async |_| {});
    timeout(seconds(60), round).await.expect_err("a kill");
    assert_eq!(site.fleet().await.rebooting(), Some("m1"));

    sleep(seconds(86_400)).await;
    site.expect_reported("The rolling reboot has stopped").await;
    site.deploy("agent", "v1").await;
    sleep(seconds(300)).await;
    let history = site.history().await;
    assert!(
        history.contains("has stopped (it has not advanced for 20 minutes)"),
        "{history}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_round_whose_record_vanishes_is_no_success() {
    let site = with_web().await;
    let result = reboot_all(&site, &site.person(), async |_| {
        let (last, _) = site.fleet().await.reboot.clone().expect("a round");
        for number in 1..=last {
            let line = format!("DELETE /1.0/profiles/reboot.members.r{number}?project=homelab");
            site.control.ask(&line, &serde_json::Value::Null).await;
        }
    })
    .await;
    let error = result.expect_err("no member has rebooted").to_string();
    assert!(error.ends_with("no reboot of m1, m2, m3"), "{error}");
}
