//! Tests of the agent's request count, and of its behaviour when responses are late or lost.

use reconcile::clock;
use serde_json::json;
use simulator::server::Fate;
use tokio::time::sleep;

use crate::site::{Site, play, seconds};

#[tokio::test(start_paused = true)]
async fn an_idle_agent_reads_three_lists_per_tick_and_only_one_writes() {
    let site = Site::with(&["web", "db"]).await;
    sleep(seconds(45)).await;
    site.requests();
    sleep(seconds(600)).await;
    let (requests, acting) = (site.requests(), site.acting().await);
    for agent in site.instances_of("agent") {
        let own = requests.iter().filter(|(who, _)| *who == agent.name);
        let (reads, writes): (Vec<_>, Vec<_>) = own.partition(|(_, line)| line.starts_with("GET"));
        // The acting agent also looks for retired volumes, every five minutes.
        assert_eq!(
            (reads.len(), writes.len()),
            if agent == acting {
                (60 + 15, 20)
            } else {
                (60, 0)
            },
            "{agent:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_cannot_read_or_check_its_role_changes_nothing() {
    for hides_names in [false, true] {
        let site = Site::with(&["web"]).await;
        site.disturb(move |_, line| {
            if line.starts_with("GET /1.0/profiles?") && line.contains("recursion=1") != hides_names
            {
                Fate::RequestLost
            } else {
                Fate::Answered
            }
        });
        site.delete("web-g0").await;
        site.expect_quiet(130).await;
        if !hides_names {
            site.expect_reported("has not read the cluster for").await;
        }
        site.disturb(|_, _| Fate::Answered);
        site.settles_within(120).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_loses_its_role_within_a_step_sends_no_further_change() {
    let site = Site::with(&["db"]).await;
    let first = site.acting().await.name;
    let (name, mut has_created) = (first.clone(), false);
    // Fail the agent's list requests after it has created the workload, so that it can't observe any change.
    // The agent must still notice that it has lost its role, and must not start the workload.
    site.disturb(move |who, line| match who == name {
        true if line.starts_with("POST /1.0/instances") => {
            has_created = true;
            Fate::Late(seconds(3))
        }
        true if has_created && line.contains("recursion=1") => Fate::RequestLost,
        _ => Fate::Answered,
    });
    site.delete("db-g0").await;
    sleep(seconds(2)).await;
    site.hold("db", None).await;
    let next = format!("lead.r{}", site.fleet().await.lead_revision + 1);
    site.ask(
        "POST /1.0/profiles?project=homelab",
        json!({ "name": next }),
    )
    .await;
    site.expect_quiet(60).await;
    assert_eq!(site.describe("db"), ["db-g1 v1 off"]);
}

#[tokio::test(start_paused = true)]
async fn a_create_with_a_late_or_lost_answer_gives_one_workload() {
    for fate in [Fate::Late(seconds(60)), Fate::ResponseLost] {
        let site = Site::with(&["web"]).await;
        site.disturb_all("POST /1.0/instances", fate);
        site.delete("web-g0").await;
        site.settles_within(120).await;
        assert_eq!(site.describe("web"), ["web-g1 v1"]);
    }
}

#[test]
fn an_agent_that_is_killed_at_any_write_is_continued_by_another() {
    let story = async |at: u32, fate| {
        let site = Site::with(&["db"]).await;
        let (acting, control, mut count) = (site.acting().await.name, site.control.clone(), 0);
        let name = acting.clone();
        site.disturb(move |who, line| {
            if who != name {
                return Fate::Answered;
            }
            count += u32::from(count >= at || !line.starts_with("GET"));
            if count == at {
                control.crash(who);
                return fate;
            }
            if count < at {
                Fate::Answered
            } else {
                Fate::RequestLost
            }
        });
        site.publish("db", "v2").await;
        sleep(seconds(20)).await;
        assert_eq!(site.describe("db"), ["db-g1 v2"], "{at} {fate:?}");
        site.acting().await.name != acting
    };
    for fate in [Fate::RequestLost, Fate::ResponseLost] {
        let writes = (1..).take_while(|at| play(story(*at, fate))).count();
        assert!(
            writes > 8,
            "expected a whole rollout, but got {writes} writes"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_jumps_is_reported_and_changes_nothing() {
    let site = Site::with(&["web", "db"]).await;
    let (acting, now) = (site.acting().await, clock::now());
    clock::set(now.plus(seconds(7200)));
    site.expect_quiet(100).await;
    clock::set(now.plus(seconds(100)));
    site.expect_reported("ahead of this computer").await;
    site.expect_quiet(200).await;
    assert_eq!(site.acting().await, acting);
}

#[tokio::test(start_paused = true)]
async fn an_empty_fleet_project_deletes_nothing() {
    let site = Site::with(&["web", "db"]).await;
    let profiles = site
        .ask("GET /1.0/profiles?project=homelab", json!({}))
        .await;
    let paths = profiles
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|path| path.as_str());
    for path in paths.filter(|path| !path.contains("/default")) {
        site.ask(&format!("DELETE {path}"), json!({})).await;
    }
    site.expect_quiet(200).await;
}

#[tokio::test(start_paused = true)]
async fn workloads_are_found_by_their_keys_after_the_work_record_is_lost() {
    let site = Site::with(&["web"]).await;
    while let number @ 1.. = site.fleet().await.app("web").record_number {
        site.ask(
            &format!("DELETE /1.0/profiles/work.web.r{number}?project=homelab"),
            json!({}),
        )
        .await;
    }
    site.control.crash("web-g0");
    site.settles_within(10).await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
}

#[tokio::test(start_paused = true)]
async fn a_database_that_runs_again_after_its_stop_is_stopped_before_it_loses_its_volume() {
    let site = Site::with(&["db"]).await;
    site.disturb_all("PUT /1.0/instances/db-g0/state", Fate::Late(seconds(4)));
    site.publish("db", "v2").await;
    sleep(seconds(2)).await;
    // Imitate a delayed restart request, which starts `db-g0` after the rollout has stopped it.
    site.power("db-g0", "start").await;
    site.settles_within(60).await;
    let changes = site.changes();
    let stops = changes
        .iter()
        .take_while(|(_, line)| line.contains("db-g0/state"));
    assert_eq!(stops.count(), 2, "{changes:#?}");
    assert_eq!(site.describe("db"), ["db-g1 v2"]);
}

#[tokio::test(start_paused = true)]
async fn an_agent_whose_reads_are_slow_backs_off_whatever_events_arrive() {
    let site = Site::with(&["web"]).await;
    let acting = site.acting().await.name;
    site.disturb_all("GET /1.0/instances?", Fate::Late(seconds(8)));
    site.requests();
    for _ in 0..150 {
        site.hold("web", None).await;
        sleep(seconds(2)).await;
    }
    let mut reads = site.requests();
    reads.retain(|(who, line)| *who == acting && line.starts_with("GET /1.0/instances?"));
    assert!((15..=25).contains(&reads.len()), "{}", reads.len());
    site.disturb(|_, _| Fate::Answered);
    site.settles_within(40).await;
}
