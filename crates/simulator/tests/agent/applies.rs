//! Tests of applies that run, pause or die while an agent is active.

use std::sync::Arc;

use domain_fleet::store::Progress;
use domain_spec::app::{AppSpec, Replicas};
use reconcile::error::{Error, RolloutError};
use serde_json::json;
use simulator::server::Fate;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::site::{ApplyOptions, Process, Site, play, seconds, spec};

/// Runs `process` until it has sent `left` requests for which `counts` is true, then pauses and returns it. Returns
/// `None` if the process ends before that.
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

pub(crate) async fn pause_after_create(site: &Site, process: Process) -> Process {
    pause(site, process, 1, |line| {
        line.starts_with("POST /1.0/instances")
    })
    .await
    .expect("a create")
}

/// Pauses a rollout after each request in turn, and checks that the agent finishes it. To the agent, a paused apply
/// looks like a killed one.
fn at_every_request(app: &str, image: &str) {
    let expected = if image == "ends" { "v1" } else { image };
    let story = async |after| {
        let site = Site::bare(1).await;
        for app in ["agent", app] {
            site.deploy(app, "v1").await;
        }
        let paused = pause(&site, site.apply(&spec(app, image)), after, |_| true).await?;
        sleep(seconds(1)).await;
        if site.fleet().await.app(app).revision() == 1 {
            return Some(());
        }
        let serves =
            || matches!(&site.instances_of(app)[..], [one] if one.runs && one.image == expected);
        sleep(seconds(115)).await;
        assert!(serves(), "killed after {after}: {:?}", site.describe(app));
        let applied = site
            .fleet()
            .await
            .app(app)
            .entry
            .and_then(|entry| entry.applied);
        assert_eq!(
            applied.expect("a mark").declaration.parse(),
            json!(expected),
            "after {after}"
        );
        let before = site.instances_of(app);
        let ended = paused.await;
        let is_real = match &ended {
            Ok(()) => image == expected,
            Err(error) => {
                image != expected
                    && matches!(
                        error,
                        Error::Rollout(RolloutError::AgentFailed { .. })
                            | Error::Rollout(RolloutError::RolloutFailed { .. })
                    )
            }
        };
        assert!(is_real, "paused after {after}: {ended:?}");
        assert_eq!(site.instances_of(app), before, "paused after {after}");
        Some(())
    };
    let requests = (1..)
        .step_by(crate::stride(5))
        .take_while(|after| play(story(*after)).is_some())
        .last()
        .unwrap_or(0);
    assert!(
        requests > 30,
        "expected a whole rollout, but got {requests} requests"
    );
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
fn a_paused_apply_reports_the_agents_rollback() {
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
async fn a_resumed_apply_waits_for_the_agent_unless_the_app_is_on_hold() {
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
        assert_eq!(site.describe("web"), ["web-g1 v2"]);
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
    let how = ApplyOptions::default();
    let stop = how.stop.clone();
    let paused = pause_after_create(&site, site.apply_as(&spec("web", "v2"), how)).await;
    stop.cancel();
    assert!(matches!(paused.await, Err(Error::Held { .. })));
    site.expect_quiet(300).await;
    site.hold("web", None).await;
    site.deploy("web", "v2").await;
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
async fn a_non_blocking_apply_blocks_if_there_is_no_agent() {
    let site = Site::bare(3).await;
    site.publish("web", "v1").await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
    site.deploy("agent", "v1").await;
    site.publish("web", "v2").await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
    site.settles_within(10).await;
    assert_eq!(site.describe("web"), ["web-g1 v2"]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_database_upgrade_is_not_repeated_and_the_old_version_is_repaired() {
    let site = Site::with(&["db"]).await;
    for _ in 0..2 {
        site.deploy_broken("db").await;
    }
    sleep(seconds(40)).await;
    site.expect_quiet(1000).await;
    site.control.crash("db-g0");
    sleep(seconds(10)).await;
    assert_eq!(site.describe("db"), ["db-g0 v1"]);
    site.delete("db-g0").await;
    sleep(seconds(10)).await;
    assert_eq!(site.describe("db"), ["db-g3 v1"]);
    site.expect_reported("no configuration").await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_stateless_rollout_is_repeated_with_growing_pauses_until_a_hold() {
    let site = Site::with(&["web"]).await;
    let serving = site.instances_of("web");
    site.deploy_broken("web").await;
    // The agent retries after one, three and seven minutes.
    sleep(seconds(800)).await;
    assert_eq!(
        site.changes()
            .iter()
            .filter(|(_, line)| line.starts_with("POST"))
            .count(),
        3
    );
    assert_eq!(site.instances_of("web"), serving);
    site.hold("web", None).await;
    site.expect_quiet(300).await;
    site.unhold().await;
    sleep(seconds(10)).await;
    assert_ne!(site.changes(), []);
}

#[tokio::test(start_paused = true)]
async fn the_agent_does_not_retry_rollouts_that_failed_before_it_was_installed() {
    let site = Site::bare(3).await;
    site.deploy("web", "v1").await;
    site.deploy_broken("web").await;
    // Imitate an interrupted apply of homelab's first release, which didn't write the `handover` key.
    drop(pause_after_create(&site, site.apply(&spec("old", "v1"))).await);
    site.ask(
        "PATCH /1.0/profiles/app.old.r1?project=homelab",
        json!({ "config": { "user.homelab-ops.handover": "" } }),
    )
    .await;
    site.deploy("agent", "v1").await;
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
    assert_eq!(site.instances_of("web"), []);
    paused.expect("a tombstone").await.expect("nothing is left");
}

#[tokio::test(start_paused = true)]
async fn a_failing_app_does_not_delay_other_apps() {
    let apps = ["a", "b", "c", "d", "e", "f"];
    let site = Site::with(&apps[1..]).await;
    site.deploy("a", "v2").await;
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
async fn a_repair_after_half_a_rollout_keeps_each_replicas_version() {
    let site = Site::bare(3).await;
    let with = |image| AppSpec {
        replicas: Replicas::Count(2),
        ..spec("web", image)
    };
    site.apply(&with("v1")).await.expect("an app");
    let how = ApplyOptions::default();
    let stop = how.stop.clone();
    let deletes = |line: &str| line.starts_with("DELETE /1.0/instances");
    let paused = pause(&site, site.apply_as(&with("v2"), how), 1, deletes).await;
    stop.cancel();
    paused.expect("a promotion").await.expect_err("Ctrl-C");
    site.deploy("agent", "v1").await;
    site.control.crash("web-0-g1");
    site.delete("web-1-g0").await;
    sleep(seconds(200)).await;
    assert_eq!(site.describe("web"), ["web-0-g1 v2", "web-1-g1 v1"]);
}
