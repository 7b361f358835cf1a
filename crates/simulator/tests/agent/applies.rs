//! Applies and the agent side by side.

use std::sync::Arc;

use domain::app::spec::{AppSpec, Replicas};
use domain::store::Progress;
use reconcile::error::Error;
use serde_json::json;
use simulator::server::Fate;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::site::{How, Process, Site, play, seconds, spec};

/// Runs a process until it has sent so many requests that `counts` chooses. Returns it paused, or nothing if it has ended.
async fn pause(
    site: &Site,
    mut process: Process,
    mut left: u32,
    counts: fn(&str) -> bool,
) -> Option<Process> {
    let due = Arc::new(Notify::new());
    let signal = Arc::clone(&due);
    site.disturb(move |who, line| {
        if who == "apply" && counts(line) && left > 0 {
            left -= 1;
            if left == 0 {
                signal.notify_one();
            }
        }
        Fate::Answered
    });
    tokio::select! {
        biased;
        () = due.notified() => Some(process),
        _ = &mut process => None,
    }
}

async fn pause_after_create(site: &Site, process: Process) -> Process {
    pause(site, process, 1, |line| {
        line.starts_with("POST /1.0/instances")
    })
    .await
    .expect("a create")
}

/// Until it wakes, a paused apply is the same as a killed one.
fn at_every_request(app: &str, image: &str) {
    let expected = if image == "ends" { "v1" } else { image };
    let story = async |after| {
        let site = Site::bare(1).await;
        for app in ["agent", app] {
            site.apply(&spec(app, "v1")).await.expect("an app");
        }
        let paused = pause(&site, site.apply(&spec(app, image)), after, |_| true).await?;
        sleep(seconds(1)).await;
        if site.fleet().await.app(app).revision() == 1 {
            return Some(());
        }
        let serves = || matches!(&site.of(app)[..], [one] if one.runs && one.image == expected);
        sleep(seconds(115)).await;
        assert!(serves(), "killed after {after}: {:?}", site.shows(app));
        let applied = site
            .fleet()
            .await
            .app(app)
            .entry
            .and_then(|entry| entry.applied);
        assert_eq!(
            applied.expect("a mark").declaration,
            json!(expected),
            "after {after}"
        );
        let before = site.of(app);
        let ended = paused.await;
        let is_real = match &ended {
            Ok(()) => image == expected,
            Err(error) => {
                image != expected
                    && matches!(
                        error,
                        Error::AgentFailed { .. } | Error::RolloutFailed { .. }
                    )
            }
        };
        assert!(is_real, "paused after {after}: {ended:?}");
        assert_eq!(site.of(app), before, "paused after {after}");
        Some(())
    };
    let requests = (1..)
        .take_while(|after| play(story(*after)).is_some())
        .count();
    assert!(requests > 30, "{requests} requests are no rollout");
}

#[test]
fn the_agent_finishes_a_rollout_that_is_killed_or_paused_at_any_request() {
    at_every_request("web", "v2");
}

#[test]
fn the_agent_finishes_a_database_upgrade_that_is_killed_or_paused_at_any_request() {
    at_every_request("db", "v2");
}

#[test]
fn a_paused_apply_reports_that_the_agent_had_to_go_back() {
    at_every_request("db", "ends");
}

#[tokio::test(start_paused = true)]
async fn the_agent_leaves_a_long_apply_alone() {
    let site = Site::with(&["web"]).await;
    let mut web = spec("web", "v2");
    web.health.min_healthy_time = seconds(200);
    site.requests();
    site.apply(&web).await.expect("a rollout");
    assert_eq!(site.changes(), []);
    assert!(site.fleet().await.runs.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_apply_that_wakes_follows_the_agent_and_takes_a_held_app_back() {
    for is_held in [false, true] {
        let site = Site::with(&["web"]).await;
        let mut web = spec("web", "v2");
        web.health.min_healthy_time = seconds(40);
        let paused = pause_after_create(&site, site.apply(&web)).await;
        sleep(seconds(100)).await;
        assert_eq!(
            site.fleet().await.app("web").progress(),
            Progress::WithAgent
        );
        if is_held {
            site.hold("web", None).await;
        }
        paused.await.expect("the result of the rollout");
        assert_eq!(site.shows("web"), ["web-g1 v2"]);
        assert_eq!(
            site.changes()
                .iter()
                .any(|(_, line)| line.starts_with("DELETE")),
            !is_held
        );
    }
}

#[tokio::test(start_paused = true)]
async fn ctrl_c_holds_an_app_until_the_next_apply() {
    let site = Site::with(&["web"]).await;
    let how = How::default();
    let stop = how.stop.clone();
    let paused = pause_after_create(&site, site.apply_as(&spec("web", "v2"), how)).await;
    stop.cancel();
    assert!(matches!(paused.await, Err(Error::Held { .. })));
    site.expect_quiet(300).await;
    site.hold("web", None).await;
    site.apply(&spec("web", "v2")).await.expect("a rollout");
    let holds: Vec<bool> = site
        .fleet()
        .await
        .holds
        .values()
        .map(|hold| hold.interrupted)
        .collect();
    assert_eq!(holds, [false]);
}

#[tokio::test(start_paused = true)]
async fn an_apply_that_need_not_wait_waits_only_without_an_agent() {
    let how = || How {
        returns_at_once: true,
        ..How::default()
    };
    let site = Site::bare(3).await;
    site.apply_as(&spec("web", "v1"), how())
        .await
        .expect("a rollout");
    assert_eq!(site.shows("web"), ["web-g0 v1"]);
    site.apply(&spec("agent", "v1")).await.expect("agents");
    site.apply_as(&spec("web", "v2"), how())
        .await
        .expect("a revision");
    assert_eq!(site.shows("web"), ["web-g0 v1"]);
    site.settles_within(10).await;
    assert_eq!(site.shows("web"), ["web-g1 v2"]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_database_upgrade_is_not_repeated_and_the_old_version_is_repaired() {
    let site = Site::with(&["db"]).await;
    for _ in 0..2 {
        site.apply(&spec("db", "ends"))
            .await
            .expect_err("a broken image");
    }
    sleep(seconds(40)).await;
    site.expect_quiet(1000).await;
    site.control.crash("db-g0");
    sleep(seconds(10)).await;
    assert_eq!(site.shows("db"), ["db-g0 v1"]);
    site.delete("db-g0").await;
    sleep(seconds(10)).await;
    assert_eq!(site.shows("db"), ["db-g3 v1"]);
    site.expect_reported("no configuration").await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_stateless_rollout_is_repeated_with_growing_pauses_until_a_hold() {
    let site = Site::with(&["web"]).await;
    let serving = site.of("web");
    site.apply(&spec("web", "ends"))
        .await
        .expect_err("a broken image");
    // After one, three and seven minutes.
    sleep(seconds(800)).await;
    assert_eq!(
        site.changes()
            .iter()
            .filter(|(_, line)| line.starts_with("POST"))
            .count(),
        3
    );
    assert_eq!(site.of("web"), serving);
    site.hold("web", None).await;
    site.expect_quiet(300).await;
    site.unhold().await;
    sleep(seconds(10)).await;
    assert_ne!(site.changes(), []);
}

#[tokio::test(start_paused = true)]
async fn changes_that_failed_before_the_agent_came_stay_as_they_are() {
    let site = Site::bare(3).await;
    site.apply(&spec("web", "v1")).await.expect("an app");
    site.apply(&spec("web", "ends"))
        .await
        .expect_err("a broken image");
    // The first release wrote no run id.
    drop(pause_after_create(&site, site.apply(&spec("old", "v1"))).await);
    site.ask(
        "PATCH /1.0/profiles/app.old.r1?project=homelab",
        json!({ "config": { "user.homelab-ops.handover": "" } }),
    )
    .await;
    site.apply(&spec("agent", "v1")).await.expect("agents");
    site.expect_quiet(600).await;
}

#[tokio::test(start_paused = true)]
async fn the_agent_finishes_an_interrupted_destroy() {
    let site = Site::with(&["web"]).await;
    let paused = pause(&site, site.destroy("web"), 1, |line| {
        line.starts_with("POST")
    })
    .await;
    sleep(seconds(100)).await;
    assert_eq!(site.of("web"), []);
    paused.expect("a tombstone").await.expect("nothing is left");
}

#[tokio::test(start_paused = true)]
async fn one_failing_app_holds_up_no_other() {
    let apps = ["a", "b", "c", "d", "e", "f"];
    let site = Site::with(&apps[1..]).await;
    site.apply(&spec("a", "v2")).await.expect("an app");
    let image = site
        .fleet()
        .await
        .app("a")
        .spec()
        .and_then(|spec| spec.image.digest.clone());
    site.ask(
        &format!("DELETE /1.0/images/{}", image.expect("a digest")),
        json!({}),
    )
    .await;
    for app in apps {
        site.delete(&format!("{app}-g0")).await;
    }
    sleep(seconds(20)).await;
    let problems = site.report().await.problems;
    assert!(
        matches!(&problems[..], [one] if one.next_attempt.is_some() && one.reason.is_some()),
        "{problems:#?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_repair_after_half_a_rollout_takes_no_replica_back() {
    let site = Site::bare(3).await;
    let with = |image| AppSpec {
        replicas: Replicas::Count(2),
        ..spec("web", image)
    };
    site.apply(&with("v1")).await.expect("an app");
    let how = How::default();
    let stop = how.stop.clone();
    let deletes = |line: &str| line.starts_with("DELETE /1.0/instances");
    let paused = pause(&site, site.apply_as(&with("v2"), how), 1, deletes).await;
    stop.cancel();
    paused.expect("a promotion").await.expect_err("Ctrl-C");
    site.apply(&spec("agent", "v1")).await.expect("agents");
    site.control.crash("web-0-g1");
    site.delete("web-1-g0").await;
    sleep(seconds(200)).await;
    assert_eq!(site.shows("web"), ["web-0-g1 v2", "web-1-g1 v1"]);
}
