//! Tests of the agent when workloads crash, or a person stops, deletes, copies or renames them.

use domain_spec::app::Replicas;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::site::{ApplyOptions, Site, seconds, spec};

#[tokio::test(start_paused = true)]
async fn crashed_and_deleted_workloads_are_back_within_seconds() {
    for members in [1, 3] {
        let site = Site::bare(members).await;
        site.deploy("agent", "v1").await;
        for app in ["web", "db"] {
            site.deploy(app, "v1").await;
            site.control.crash(&format!("{app}-g0"));
            sleep(seconds(2)).await;
            assert_eq!(site.describe(app), [format!("{app}-g0 v1")]);
            sleep(seconds(10)).await;
            site.delete(&format!("{app}-g0")).await;
            sleep(seconds(2)).await;
            assert_eq!(site.describe(app), [format!("{app}-g1 v1")]);
        }
        site.settles_within(10).await;
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_stop_by_a_person_only_a_stateless_workload_returns() {
    let site = Site::with(&["web", "db"]).await;
    site.power("web-g0", "stop").await;
    site.power("db-g0", "stop").await;
    site.expect_quiet(10).await;
    site.expect_reported("web-g0 was stopped by root").await;
    site.expect_reported("stays off until you run `incus start db-g0`")
        .await;
    // The fleet project records the manual stops, so restarted agents still leave the workloads off.
    for agent in site.instances_of("agent") {
        site.power(&agent.name, "restart").await;
    }
    site.expect_quiet(580).await;
    sleep(seconds(20)).await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
    assert_eq!(site.describe("db"), ["db-g0 v1 off"]);
    site.publish("db", "v1").await;
    site.settles_within(10).await;
}

#[tokio::test(start_paused = true)]
async fn a_stopped_agent_restarts_at_once_unless_it_is_on_hold() {
    let site = Site::with(&[]).await;
    let all = site.describe("agent");
    let acting = site.acting().await.name;
    for agent in [&acting, "agent-m1-g0", "agent-m2-g0", "agent-m3-g0"] {
        site.power(agent, "stop").await;
        sleep(seconds(10)).await;
        assert_eq!(site.describe("agent"), all);
        site.settles_within(60).await;
    }
    site.hold("agent", None).await;
    site.power("agent-m3-g0", "stop").await;
    sleep(seconds(60)).await;
    site.expect_reported(
        "with an automatic failover. It stays off until you run `incus start agent-m3-g0`",
    )
    .await;
    site.unhold().await;
    site.settles_within(30).await;
}

#[tokio::test(start_paused = true)]
async fn a_stop_that_no_agent_saw_keeps_only_a_database_off() {
    let site = Site::bare(3).await;
    for app in ["web", "db"] {
        site.deploy(app, "v1").await;
        site.power(&format!("{app}-g0"), "stop").await;
    }
    site.deploy("agent", "v1").await;
    sleep(seconds(15)).await;
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
    site.expect_quiet(700).await;
    site.expect_reported("db-g0 is stopped, and no agent has recorded why")
        .await;
    site.expect_reported("If it has just crashed, the agent restarts it. Otherwise it stays off")
        .await;
}

#[tokio::test(start_paused = true)]
async fn repairing_one_replica_does_not_start_a_manually_stopped_one() {
    let site = Site::with(&[]).await;
    let mut web = spec("web", "v1");
    web.replicas = Replicas::Count(2);
    site.apply(&web).await.expect("an app");
    site.delete("web-0-g0").await;
    sleep(seconds(1)).await;
    site.power("web-1-g0", "stop").await;
    sleep(seconds(60)).await;
    assert_eq!(site.describe("web"), ["web-0-g1 v1", "web-1-g0 v1 off"]);
}

#[tokio::test(start_paused = true)]
async fn a_hold_blocks_the_agent_until_it_expires() {
    let site = Site::with(&["web"]).await;
    site.hold("web", Some(seconds(900))).await;
    site.power("web-g0", "stop").await;
    site.expect_quiet(890).await;
    site.expect_reported("on hold, set by root@laptop").await;
    site.settles_within(60).await;
    assert!(site.fleet().await.holds.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_agent_gives_boot_autorestart_time_to_act_first() {
    let site = Site::with(&[]).await;
    let mut db = spec("db", "v1");
    db.workload
        .config
        .insert("boot.autorestart".to_owned(), "true".to_owned());
    site.apply(&db).await.expect("an app");
    site.control.crash("db-g0");
    site.expect_quiet(25).await;
    site.settles_within(20).await;
}

/// Copies an instance on its member, which has its volumes.
async fn copy(site: &Site, from: &str, to: &str) {
    let original = site
        .ask(&format!("GET /1.0/instances/{from}"), json!(null))
        .await;
    let member = original["location"].as_str().expect("a member");
    site.ask(
        &format!("POST /1.0/instances?target={member}"),
        json!({ "name": to, "source": { "type": "copy", "source": from } }),
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_is_reported_and_never_changed() {
    let site = Site::with(&["web"]).await;
    // Give the copy a name that looks like the name of a real workload.
    copy(&site, "web-g0", "web-0-g0").await;
    site.expect_quiet(150).await;
    site.expect_reported("web-0-g0 is a copy").await;
    site.delete("web-g0").await;
    sleep(seconds(60)).await;
    assert_eq!(site.describe("web"), ["web-0-g0 v1 off", "web-g1 v1"]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_workload_is_not_recreated_while_a_copy_uses_its_volume() {
    let site = Site::with(&["db"]).await;
    copy(&site, "db-g0", "restored").await;
    site.delete("db-g0").await;
    site.expect_quiet(60).await;
    site.expect_reported("The copy restored uses a volume")
        .await;
    site.ask("POST /1.0/instances/restored", json!({ "name": "db-g0" }))
        .await;
    site.power("db-g0", "start").await;
    site.expect_quiet(60).await;
    site.apply(&spec("db", "v2"))
        .await
        .expect_err("the copy is in the way");
    let uuid = site.fleet().await.apps["db"]
        .rollout_record
        .by_name("db-g0")
        .and_then(|(_, made)| made.uuid.clone())
        .expect("a uuid");
    site.expect_reported(&format!("incus config set db-g0 volatile.uuid={uuid}"))
        .await;
    site.ask(
        "PATCH /1.0/instances/db-g0",
        json!({ "config": { "volatile.uuid": uuid } }),
    )
    .await;
    site.settles_within(40).await;
}

#[tokio::test(start_paused = true)]
async fn a_renamed_workload_is_reported_and_gets_no_successor() {
    let site = Site::with(&["web"]).await;
    site.power("web-g0", "stop").await;
    site.ask("POST /1.0/instances/web-g0", json!({ "name": "site" }))
        .await;
    site.expect_quiet(60).await;
    site.expect_reported("incus rename site web-g0").await;
}

#[tokio::test(start_paused = true)]
async fn a_workload_with_old_or_future_keys_is_checked_again_and_stays() {
    let site = Site::with(&["db"]).await;
    for stamp in ["", "2100-01-01T00:00:00Z"] {
        site.ask(
            "PATCH /1.0/instances/db-g0",
            json!({ "config": { "user.homelab-ops.healthy-since": stamp } }),
        )
        .await;
        site.expect_reported("not as declared yet").await;
        site.settles_within(45).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
    }
}

#[tokio::test(start_paused = true)]
async fn two_fleets_in_one_project_leave_each_other_alone() {
    let site = Site::with(&["web"]).await;
    for app in ["agent2", "shop"] {
        let how = ApplyOptions {
            fleet: Some("other"),
            ..ApplyOptions::default()
        };
        site.apply_as(&spec(app, "v1"), how).await.expect("an app");
    }
    site.expect_quiet(120).await;
    site.delete("shop-g0").await;
    sleep(seconds(10)).await;
    assert_eq!(site.describe("shop"), ["shop-g1 v1"]);
    assert!(
        site.changes()
            .iter()
            .all(|(who, _)| who.starts_with("agent2"))
    );
}

#[tokio::test(start_paused = true)]
async fn workloads_without_an_entry_are_reported_and_never_deleted() {
    let site = Site::with(&["web"]).await;
    site.ask(
        "DELETE /1.0/profiles/app.web.r1?project=homelab",
        Value::Null,
    )
    .await;
    site.expect_quiet(200).await;
    site.expect_reported("belong to no app of this fleet: web-g0")
        .await;
}
