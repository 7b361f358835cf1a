//! Tests of automatic updates. The alias `stable` stands for a tag that moves.

use domain_fleet::data::point::PointKind;
use domain_fleet::store::lookup::LookupRecord;
use domain_fleet::unit::Unit;
use domain_spec::agent::AgentSettings;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::Track;
use domain_spec::protection::Standby;
use reconcile::protection::catalog;
use reconcile::recovery::{self, Answer};
use reconcile::update::allow_rejected;
use serde_json::{Value, json};
use simulator::server::Fate;
use tokio::time::sleep;

use crate::fixtures::as_oci;
use crate::fixtures::stacks::{app, apply_protected_stack, apply_stack};
use crate::site::{ApplyOptions, Site, seconds, spec};

const INTERVAL: u64 = 60;

fn auto(name: &str) -> AppSpec {
    let mut spec = as_oci(spec(name, "stable"));
    spec.image.track = Track::Auto;
    spec.protection.snapshot_before_upgrade = (name == "db").then_some(true);
    spec
}

async fn fingerprint(site: &Site, alias: &str) -> String {
    let found = site
        .ask(&format!("GET /1.0/images/aliases/{alias}"), Value::Null)
        .await;
    found["target"].as_str().expect("a target").to_owned()
}

async fn move_tag(site: &Site, image: &str) {
    site.control
        .ask("DELETE /1.0/images/aliases/stable", &Value::Null)
        .await;
    site.ask(
        "POST /1.0/images/aliases",
        json!({ "name": "stable", "target": fingerprint(site, image).await }),
    )
    .await;
}

/// Starts agents with `settings`, and `app` with the image `v1`.
async fn with(app: &AppSpec, settings: AgentSettings) -> Site {
    let site = Site::bare(3).await;
    let agent_settings = AgentSettings {
        image_check_interval: Some(seconds(INTERVAL)),
        ..settings
    };
    site.apply_as(
        &spec("agent", "v1"),
        ApplyOptions {
            agent_settings,
            ..ApplyOptions::default()
        },
    )
    .await
    .expect("the agents");
    move_tag(&site, "v1").await;
    site.apply(app).await.expect("an app");
    site
}

/// Checks that the app is as declared, and that all its instances come from `image`.
async fn expect_image(site: &Site, app: &str, image: &str) {
    site.settles_within(1).await;
    let expected = fingerprint(site, image).await;
    assert!(!site.instances_of(app).is_empty());
    for instance in site.instances_of(app) {
        let found = site
            .ask(
                &format!("GET /1.0/instances/{}", instance.name),
                Value::Null,
            )
            .await;
        assert_eq!(
            found["config"]["volatile.base_image"],
            expected,
            "{app} doesn't have {image}: {}",
            site.history().await
        );
    }
}

async fn move_and_wait(site: &Site, image: &str) {
    move_tag(site, image).await;
    sleep(seconds(INTERVAL + 60)).await;
}

#[tokio::test(start_paused = true)]
async fn a_good_image_is_rolled_out_and_a_broken_one_is_tried_once() {
    let site = with(
        &AppSpec {
            replicas: Replicas::Count(2),
            ..auto("web")
        },
        AgentSettings::default(),
    )
    .await;
    move_and_wait(&site, "v2").await;
    expect_image(&site, "web", "v2").await;
    move_and_wait(&site, "ends").await;
    expect_image(&site, "web", "v2").await;
    site.expect_reported("homelabctl allow-image web").await;
    site.requests();
    for image in ["ends", "v2", "ends"] {
        move_and_wait(&site, image).await;
    }
    site.apply(&AppSpec {
        replicas: Replicas::Count(2),
        ..auto("web")
    })
    .await
    .expect("an apply");
    assert_eq!(site.changes(), []);
    expect_image(&site, "web", "v2").await;
    let history = site.history().await;
    assert_eq!(
        ["was updated to", "keeps its image"].map(|text| history.matches(text).count()),
        [1, 1],
        "{history}"
    );

    assert!(
        allow_rejected(&site.person(), "web")
            .await
            .expect("a permission")
    );
    sleep(seconds(90)).await;
    assert_eq!(site.history().await.matches("keeps its image").count(), 2);
}

#[tokio::test(start_paused = true)]
async fn min_age_begins_again_when_the_tag_moves() {
    let mut web = auto("web");
    web.image.min_age_seconds = Some(200);
    let site = with(&web, AgentSettings::default()).await;
    for image in ["v2", "v3"] {
        move_and_wait(&site, image).await;
        expect_image(&site, "web", "v1").await;
    }
    site.expect_reported("`min_age`").await;
    sleep(seconds(240)).await;
    expect_image(&site, "web", "v3").await;
}

#[tokio::test(start_paused = true)]
async fn an_update_waits_for_the_window_and_for_the_end_of_a_hold() {
    // The clock starts at 08:00.
    let window = json!({ "days": [0, 1, 2, 3, 4, 5, 6], "from": 8 * 60 + 4, "to": 9 * 60, "timezone": "UTC" });
    let site = with(
        &auto("web"),
        AgentSettings {
            maintenance: serde_json::from_value(window).expect("a window"),
            ..AgentSettings::default()
        },
    )
    .await;
    move_and_wait(&site, "v2").await;
    site.expect_reported("during its next `maintenance`").await;
    site.hold("web", None).await;
    site.expect_quiet(200).await;
    site.unhold().await;
    sleep(seconds(60)).await;
    expect_image(&site, "web", "v2").await;
}

#[tokio::test(start_paused = true)]
async fn each_update_of_a_database_has_a_snapshot_and_none_happens_without() {
    let site = with(&auto("db"), AgentSettings::default()).await;
    let unprotected = AppSpec {
        protection: Default::default(),
        ..auto("db")
    };
    let error = site
        .apply(&unprotected)
        .await
        .expect_err("no snapshot")
        .describe();
    assert!(error.contains("need `snapshot_before_upgrade`"), "{error}");
    for image in ["v2", "ends"] {
        move_and_wait(&site, image).await;
        expect_image(&site, "db", "v2").await;
    }
    let points = catalog::read(&site.cluster, &Unit::App("db".to_owned()), None)
        .await
        .expect("the points")
        .local;
    assert_eq!(
        points
            .iter()
            .filter(|point| point.kind == PointKind::Upgrade)
            .count(),
        2
    );
    site.expect_reported("homelabctl restore db").await;

    site.control.fill_pool(&site.member_of("db"));
    move_and_wait(&site, "v3").await;
    expect_image(&site, "db", "v2").await;
    site.expect_reported("too full").await;
}

#[tokio::test(start_paused = true)]
async fn an_earlier_lookup_does_not_undo_an_apply() {
    let site = with(&auto("web"), AgentSettings::default()).await;
    while site.fleet().await.lookups == LookupRecord::default() {
        sleep(seconds(1)).await;
    }
    move_tag(&site, "v2").await;
    let mut web = auto("web");
    web.image.digest = Some(fingerprint(&site, "v2").await);
    site.apply(&web).await.expect("an apply");
    site.expect_quiet(3 * INTERVAL).await;
}

#[tokio::test(start_paused = true)]
async fn a_broken_image_fails_once_whichever_write_of_the_update_is_lost() {
    for lost in 0..8 {
        let site = with(&auto("web"), AgentSettings::default()).await;
        sleep(seconds(5)).await;
        let mut count = 0;
        site.disturb(move |who, line| {
            let is_write = who != "apply"
                && (line.starts_with("PUT /1.0/profiles/update.")
                    || line.starts_with("POST /1.0/profiles"));
            count += usize::from(is_write);
            if is_write && count == lost + 1 {
                Fate::Refused("the database is locked")
            } else {
                Fate::Answered
            }
        });
        move_and_wait(&site, "ends").await;
        sleep(seconds(INTERVAL)).await;
        expect_image(&site, "web", "v1").await;
        // A lost write may end an attempt before the image has failed. The agent then makes another one.
        let history = site.history().await;
        assert_eq!(
            history.matches("has failed (it ended by itself)").count(),
            1,
            "write {lost}: {history}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_apps_of_a_stack_need_its_snapshot_and_get_one_each() {
    let site = with(&auto("other"), AgentSettings::default()).await;
    let in_stack = |name, r#type| {
        let mut spec = as_oci(app(name, r#type, "stable"));
        spec.image.track = Track::Auto;
        spec
    };
    let apps = [
        in_stack("db", AppType::GenericExclusive),
        in_stack("web", AppType::GenericStateless),
    ];
    apply_stack(&site.cluster, "feeds").await.expect("a stack");
    let error = site
        .apply(&apps[1])
        .await
        .expect_err("no snapshot")
        .describe();
    assert!(error.contains("need `snapshot_before_upgrade`"), "{error}");
    apply_protected_stack(&site.cluster, "feeds", auto("db").protection)
        .await
        .expect("a stack");
    for spec in &apps {
        site.apply(spec).await.expect("an app");
    }
    move_and_wait(&site, "v2").await;
    for spec in &apps {
        expect_image(&site, &spec.name, "v2").await;
    }
    let points = catalog::read(&site.cluster, &Unit::Stack("feeds".to_owned()), None)
        .await
        .expect("the points")
        .local;
    assert_eq!(
        points
            .iter()
            .filter(|point| point.kind == PointKind::Upgrade)
            .count(),
        2
    );
}

#[tokio::test(start_paused = true)]
async fn a_failover_during_an_update_starts_the_last_good_image() {
    let mut db = auto("db");
    db.protection.standby = Some(Standby::new(60));
    let site = with(&db, AgentSettings::default()).await;
    let home = site.member_of("db");
    sleep(seconds(20)).await;
    move_tag(&site, "ends").await;
    while !site.fleet().await.is_updating("db") {
        sleep(seconds(1) / 5).await;
    }
    site.control.power_off(&home);
    sleep(seconds(25)).await;
    recovery::confirm(&site.person(), &home, async |_| Answer::Nothing)
        .await
        .expect("a confirmation");
    sleep(seconds(240)).await;
    assert!(
        site.instances_of("db").iter().any(|one| one.runs),
        "{}",
        site.history().await
    );
}

#[tokio::test(start_paused = true)]
async fn the_agent_skips_an_update_that_would_erase_a_root_disk() {
    let mut system_container = auto("db");
    system_container.workload.config.clear();
    let site = with(&system_container, AgentSettings::default()).await;
    move_and_wait(&site, "v2").await;
    expect_image(&site, "db", "v1").await;
    site.expect_reported("It would erase the root disk of db-g0")
        .await;
}
