//! Tests of `rebalance`, and of placement across failure domains.

use domain_spec::agent::AgentSettings;
use domain_spec::app::{AppSpec, Replicas};
use serde_json::json;
use simulator::server::Fate;
use tokio::time::sleep;

use crate::site::{ApplyOptions, Site, play, seconds, spec};

fn counts(site: &Site) -> Vec<usize> {
    let replicas = site.instances_of("web");
    site.control
        .members()
        .iter()
        .map(|member| replicas.iter().filter(|one| one.member == *member).count())
        .collect()
}

async fn put(site: &Site, instance: &str, member: &str) {
    if site
        .instances_of("web")
        .iter()
        .any(|one| one.name == instance && one.member != member)
    {
        site.power(instance, "stop").await;
        site.ask(
            &format!("POST /1.0/instances/{instance}?target={member}"),
            json!({ "migration": true }),
        )
        .await;
        site.power(instance, "start").await;
    }
}

/// Starts a site whose replicas of `web` are on these members.
async fn with_replicas_on(members: &[&str]) -> Site {
    let site = Site::with(&[]).await;
    site.apply(&AppSpec {
        replicas: Replicas::Count(members.len() as u32),
        ..spec("web", "v1")
    })
    .await
    .expect("an app");
    for (ordinal, member) in members.iter().enumerate() {
        put(&site, &format!("web-{ordinal}-g0"), member).await;
    }
    site
}

async fn turn_on_rebalance(site: &Site) {
    let how = ApplyOptions {
        agent_settings: AgentSettings {
            rebalance: true,
            ..AgentSettings::default()
        },
        ..ApplyOptions::default()
    };
    site.apply_as(&spec("agent", "v1"), how)
        .await
        .expect("the agents");
    assert!(
        site.instances_of("agent")
            .iter()
            .all(|one| one.name.ends_with("-g0"))
    );
}

#[tokio::test(start_paused = true)]
async fn replicas_move_one_at_a_time_and_only_with_rebalance() {
    let site = with_replicas_on(&["m1", "m1", "m1", "m1", "m2", "m3"]).await;
    site.expect_quiet(600).await;
    site.expect_reported("has 4 replicas on the same member")
        .await;
    turn_on_rebalance(&site).await;
    for _ in 0..3000 {
        let replicas = site.instances_of("web");
        assert!(replicas.len() <= 7 && replicas.iter().filter(|one| one.runs).count() >= 6);
        sleep(seconds(1) / 10).await;
    }
    assert_eq!(counts(&site), [2, 2, 2]);
    assert!(
        site.history()
            .await
            .contains("(the replicas shared a member)")
    );
    site.expect_quiet(900).await;
}

#[test]
fn spreading_ends_from_every_distribution_of_five_replicas() {
    for (first, second) in
        (0..=5).flat_map(|first| (0..=5 - first).map(move |second| (first, second)))
    {
        play(async {
            let members = [
                vec!["m1"; first],
                vec!["m2"; second],
                vec!["m3"; 5 - first - second],
            ]
            .concat();
            let site = with_replicas_on(&members).await;
            turn_on_rebalance(&site).await;
            sleep(seconds(400)).await;
            assert!(
                counts(&site).iter().all(|count| (1..=2).contains(count)),
                "{members:?}"
            );
            site.expect_quiet(200).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_comes_back_stays_for_an_hour() {
    let site = with_replicas_on(&["m1", "m1"]).await;
    turn_on_rebalance(&site).await;
    sleep(seconds(120)).await;
    put(&site, "web-1-g1", "m1").await;
    site.expect_quiet(3000).await;
    site.expect_reported("at most once an hour").await;
    sleep(seconds(900)).await;
    assert_eq!(counts(&site)[0], 1);
}

#[tokio::test(start_paused = true)]
async fn a_failed_move_leaves_the_replica_and_is_not_repeated_at_once() {
    let site = with_replicas_on(&["m1", "m1"]).await;
    turn_on_rebalance(&site).await;
    site.disturb_all("POST /1.0/instances?", Fate::Refused("no space left"));
    sleep(seconds(200)).await;
    assert!(!site.changes().is_empty());
    site.expect_quiet(1800).await;
    assert_eq!(site.describe("web"), ["web-0-g0 v1", "web-1-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_spread_while_a_member_is_evacuated() {
    let site = with_replicas_on(&["m1", "m1"]).await;
    turn_on_rebalance(&site).await;
    site.ask(
        "POST /1.0/cluster/members/m3/state",
        json!({ "action": "evacuate" }),
    )
    .await;
    site.expect_quiet(900).await;
}

#[tokio::test(start_paused = true)]
async fn half_an_evacuation_is_reported_and_stops_the_spreading() {
    let site = with_replicas_on(&["m1", "m1"]).await;
    let set_origin = async |member: &str| {
        site.ask(
            "PATCH /1.0/instances/web-1-g0",
            json!({ "config": { "volatile.evacuate.origin": member } }),
        )
        .await
    };
    set_origin("m3").await;
    turn_on_rebalance(&site).await;
    site.expect_quiet(600).await;
    site.expect_reported("has left workload web-1-g0 away from m3")
        .await;
    set_origin("").await;
    sleep(seconds(180)).await;
    assert_eq!(counts(&site)[0], 1);
}

#[tokio::test(start_paused = true)]
async fn replicas_go_to_different_failure_domains() {
    let site = Site::bare(3).await;
    for (member, domain) in [("m1", "cellar"), ("m2", "cellar"), ("m3", "attic")] {
        site.ask(
            &format!("PUT /1.0/cluster/members/{member}"),
            json!({ "failure_domain": domain }),
        )
        .await;
    }
    site.apply(&AppSpec {
        replicas: Replicas::Count(2),
        ..spec("web", "v1")
    })
    .await
    .expect("an app");
    assert_eq!(counts(&site), [1, 0, 1]);
}
