//! Tests of applies in a fleet whose agents are too old. The "old" agents run the current code under the image alias of
//! an old version.

use domain_spec::app::AppSpec;
use domain_spec::app::agent::{VERSION, VERSION_KEY};
use reconcile::error::Error;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use crate::fixtures::ensure_images;
use crate::site::{ApplyOptions, Site, seconds, spec};

const OLD: &str = "homelab-agent/0.3.0";

/// Starts a site with old agents and the app `web`.
async fn with_old_agents() -> Site {
    let site = Site::bare(3).await;
    ensure_images(&site.cluster.client, &[OLD]).await;
    for spec in [spec("web", "v1"), spec("agent", OLD)] {
        site.apply(&spec).await.expect("an app");
    }
    site
}

/// Returns an agent declaration whose rollout takes more than a minute.
fn slow_upgrade() -> AppSpec {
    let mut agent = spec("agent", "v2");
    agent.health.min_healthy_time = seconds(30);
    agent
}

fn refusal(ended: Result<(), Error>) -> String {
    match ended {
        Err(Error::Preflight { issues, .. }) => issues[0].to_string(),
        other => panic!("expected a refusal, got {other:?}"),
    }
}

/// Waits until `web` has its second revision, then asserts that no old agent is left.
async fn expect_upgrade_first(site: &Site) {
    let published = async {
        while site.fleet().await.app("web").revision() < 2 {
            sleep(seconds(1)).await;
        }
    };
    timeout(seconds(600), published).await.expect("a revision");
    let agents = site.instances_of("agent");
    assert!(agents.iter().all(|one| one.image != OLD), "{agents:#?}");
}

/// An apply refuses a change while old agents run. With `-parallelism=1`, a user also gets this refusal
/// if OpenTofu applies the app before it upgrades the agents.
#[tokio::test(start_paused = true)]
async fn without_an_upgrade_the_apply_refuses_soon_and_changes_nothing() {
    let site = with_old_agents().await;
    site.requests();
    for app in ["web", "new"] {
        let began = Instant::now();
        let refusal = refusal(site.apply(&spec(app, "v2")).await);
        assert!(refusal.contains("agent-m1-g0 on m1 (0.3.0)"), "{refusal}");
        assert!(began.elapsed() < seconds(30));
    }
    let mut writes = site.requests();
    writes.retain(|(who, line)| who == "apply" && !line.starts_with("GET"));
    assert_eq!(writes, []);
    site.deploy("agent", "v2").await;
    site.apply(&spec("web", "v2")).await.expect("a rollout");
}

#[tokio::test(start_paused = true)]
async fn an_app_waits_for_an_upgrade_that_begins_after_another_rollout() {
    let site = with_old_agents().await;
    let provider = site.provider(None);
    let apply = |spec: AppSpec| Site::apply_in(provider.clone(), spec, ApplyOptions::default());
    // Only the agent app can roll out. Its first change keeps the old version.
    let mut other = spec("agent", OLD);
    other.health.min_healthy_time = seconds(30);
    let upgrade = async {
        apply(other).await?;
        sleep(seconds(5)).await;
        apply(slow_upgrade()).await
    };
    let (web, upgrade, ()) = tokio::join!(
        apply(spec("web", "v2")),
        upgrade,
        expect_upgrade_first(&site)
    );
    web.and(upgrade).expect("both applies");
}

#[tokio::test(start_paused = true)]
async fn an_app_waits_until_the_agents_have_finished_a_killed_upgrade() {
    let site = with_old_agents().await;
    let killed = timeout(seconds(1), site.apply(&slow_upgrade())).await;
    killed.expect_err("it is killed");
    let (web, ()) = tokio::join!(site.apply(&spec("web", "v2")), expect_upgrade_first(&site));
    web.expect("a rollout");
}

#[tokio::test(start_paused = true)]
async fn a_failed_or_held_upgrade_ends_the_wait() {
    let site = with_old_agents().await;
    let (web, upgrade) = tokio::join!(
        site.apply(&spec("web", "v2")),
        site.apply(&spec("agent", "ends"))
    );
    upgrade.expect_err("a broken image");
    refusal(web);

    site.hold("agent", None).await;
    let killed = timeout(seconds(1), site.apply(&slow_upgrade())).await;
    killed.expect_err("it is killed");
    refusal(site.apply(&spec("web", "v2")).await);
}

#[tokio::test(start_paused = true)]
async fn an_old_agent_on_an_offline_member_holds_up_nothing_and_is_replaced_later() {
    let site = with_old_agents().await;
    let member = site.control.members().remove(2);
    site.control.power_off(&member);
    sleep(seconds(60)).await;
    site.deploy("agent", "v2").await;
    site.apply(&spec("web", "v2")).await.expect("a rollout");
    site.control.bring_back(&member);
    site.settles_within(80).await;
    assert_eq!(
        site.describe("agent")[2..],
        [format!("agent-{member}-g1 v2")]
    );
}

#[tokio::test(start_paused = true)]
async fn an_agent_with_a_custom_image_reports_its_version_in_its_config() {
    let site = Site::with(&[]).await;
    site.apply(&spec("web", "v2")).await.expect("an app");
    let path = "/1.0/instances/agent-m2-g0";
    let agent = site.ask(&format!("GET {path}"), json!(null)).await;
    assert_eq!(agent["config"][VERSION_KEY], VERSION);
    site.ask(
        &format!("PATCH {path}"),
        json!({ "config": { VERSION_KEY: "0.3.0" } }),
    )
    .await;
    let refusal = refusal(site.apply(&spec("new", "v2")).await);
    assert!(
        refusal.contains("older: agent-m2-g0 on m2 (0.3.0)."),
        "{refusal}"
    );
    assert!(refusal.contains("declares its own `image`"), "{refusal}");
}
