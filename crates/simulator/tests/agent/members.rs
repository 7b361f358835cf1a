//! Tests of the agent while members fail, return or are evacuated.

use domain_spec::app::Replicas;
use serde_json::json;
use simulator::server::{Control, Fate};
use tokio::time::sleep;

use crate::site::{Site, play, seconds, spec};

async fn with_three_replicas() -> Site {
    let site = Site::with(&["db"]).await;
    let mut web = spec("web", "v1");
    web.replicas = Replicas::Count(3);
    site.apply(&web).await.expect("an app");
    site
}

#[test]
fn stateless_replicas_of_any_failed_member_run_elsewhere_within_two_minutes() {
    for fail in [Control::power_off, Control::cut_off] {
        for index in 0..3 {
            play(async {
                let site = with_three_replicas().await;
                let member = &site.control.members()[index];
                fail(&site.control, member);
                site.expect_quiet(45).await;
                sleep(seconds(75)).await;
                let mut elsewhere = site.instances_of("web");
                elsewhere.retain(|one| one.runs && one.member != *member);
                assert_eq!(elsewhere.len(), 3, "{member}");
                let acting = site.acting().await;
                site.control.bring_back(member);
                site.settles_within(80).await;
                assert_eq!(site.instances_of("web"), elsewhere);
                assert_eq!(site.describe("db"), ["db-g0 v1"]);
                assert!(site.changes().iter().all(|(who, _)| *who == acting.name));
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_waits_for_its_member() {
    let site = Site::with(&["db"]).await;
    site.control.cut_off(&site.instances_of("db")[0].member);
    site.expect_quiet(400).await;
    site.expect_reported("may still be running").await;
}

#[tokio::test(start_paused = true)]
async fn the_status_no_longer_doubts_that_a_workload_is_off_once_its_member_is_fenced() {
    let site = Site::with(&["db"]).await;
    let member = &site.instances_of("db")[0].member;
    site.control.power_off(member);
    site.fence(member).await;
    site.expect_reported("is off with its member").await;
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_of_the_whole_site_replaces_nothing() {
    let site = with_three_replicas().await;
    site.control
        .members()
        .iter()
        .for_each(|member| site.control.power_off(member));
    for member in site.control.members() {
        site.expect_quiet(25).await;
        site.control.bring_back(&member);
    }
    site.expect_quiet(200).await;
    site.settles_within(1).await;
}

#[tokio::test(start_paused = true)]
async fn an_agent_whose_reads_hang_loses_the_role_and_changes_nothing_afterwards() {
    let site = Site::with(&["web"]).await;
    let hung = site.acting().await.name;
    let name = hung.clone();
    site.disturb(move |who, line| {
        if who == name && line.starts_with("GET /1.0/instances?") {
            Fate::Late(seconds(600))
        } else {
            Fate::Answered
        }
    });
    site.delete("web-g0").await;
    site.expect_quiet(60).await;
    site.settles_within(80).await;
    site.disturb(|_, _| Fate::Answered);
    site.delete("web-g1").await;
    site.settles_within(20).await;
    assert!(site.changes().iter().all(|(who, _)| *who != hung));
}

#[tokio::test(start_paused = true)]
async fn stopped_and_deleted_agents_are_replaced_from_another_member() {
    let site = Site::with(&[]).await;
    let first = site.acting().await;
    site.delete(&first.name).await;
    site.settles_within(15).await;
    let second = site.acting().await;
    site.power(&second.name, "stop").await;
    sleep(seconds(3)).await;
    assert_ne!(site.acting().await.name, second.name);
    site.settles_within(640).await;
}

#[tokio::test(start_paused = true)]
async fn only_the_primary_acts_and_a_rollout_waits_for_its_restore() {
    let site = Site::bare(3).await;
    let (mut agent, member) = (spec("agent", "v1"), site.control.members().remove(2));
    agent.primary = Some(member.clone());
    site.apply(&agent).await.expect("agents");
    assert_eq!(site.acting().await.member, member);
    site.publish("web", "v1").await;
    sleep(seconds(1)).await;
    let state = format!("POST /1.0/cluster/members/{member}/state");
    site.ask(&state, json!({ "action": "evacuate" })).await;
    site.expect_quiet(200).await;
    site.expect_reported(&format!("only the one on {member} may"))
        .await;
    site.expect_reported(&format!("homelabctl evacuate {member} --end"))
        .await;
    site.ask(&state, json!({ "action": "restore" })).await;
    site.settles_within(60).await;
}

#[tokio::test(start_paused = true)]
async fn the_agent_changes_nothing_during_an_evacuation_and_its_restore() {
    let site = with_three_replicas().await;
    site.requests();
    for member in site.control.members() {
        for action in ["evacuate", "restore"] {
            site.ask(
                &format!("POST /1.0/cluster/members/{member}/state"),
                json!({ "action": action }),
            )
            .await;
            sleep(seconds(70)).await;
            site.acting().await;
        }
    }
    assert_eq!(site.changes(), []);
    site.settles_within(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_shut_down_gets_ten_minutes_to_reboot() {
    let site = with_three_replicas().await;
    let acting = site.acting().await;
    let agents = site.instances_of("agent");
    let agent = agents
        .iter()
        .find(|one| one.name != acting.name)
        .expect("a follower");
    site.control.shut_down(&agent.member);
    site.expect_quiet(540).await;
    sleep(seconds(150)).await;
    let mut elsewhere = site.instances_of("web");
    elsewhere.retain(|one| one.runs && one.member != agent.member);
    assert_eq!(elsewhere.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn the_replica_of_a_dead_member_that_is_listed_as_evacuated_is_replaced() {
    let site = Site::with(&[]).await;
    let mut web = spec("web", "v1");
    web.replicas = Replicas::Count(3);
    web.workload
        .config
        .insert("cluster.evacuate".to_owned(), "stop".to_owned());
    site.apply(&web).await.expect("an app");
    let member = site.control.members().remove(2);
    let evacuate = format!("POST /1.0/cluster/members/{member}/state");
    site.ask(&evacuate, json!({ "action": "evacuate" })).await;
    site.control.power_off(&member);
    sleep(seconds(150)).await;
    assert_eq!(
        site.instances_of("web")
            .iter()
            .filter(|one| one.runs)
            .count(),
        3
    );
    site.expect_reported("is evacuated, and doesn't answer")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_missed_its_autostart_is_started() {
    let site = Site::with(&["db"]).await;
    site.control.miss_autostart("db-g0");
    site.expect_reported("has not started again since its member went down")
        .await;
    sleep(seconds(70)).await;
    assert_eq!(site.describe("db"), ["db-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_created_elsewhere_if_its_member_refuses_it() {
    let site = Site::with(&["web"]).await;
    let target = format!("target={}", site.instances_of("web")[0].member);
    site.disturb(move |_, line| {
        if line.starts_with("POST /1.0/instances?") && line.contains(&target) {
            Fate::Refused("no space left on device")
        } else {
            Fate::Answered
        }
    });
    site.delete("web-g0").await;
    site.settles_within(80).await;
}

#[tokio::test(start_paused = true)]
async fn status_notes_replicas_that_share_a_member_after_a_failure() {
    let site = with_three_replicas().await;
    let member = site.control.members().remove(2);
    site.control.power_off(&member);
    sleep(seconds(120)).await;
    site.control.bring_back(&member);
    site.settles_within(80).await;
    site.expect_reported("has 2 replicas on the same member")
        .await;
}
