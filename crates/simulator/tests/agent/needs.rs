//! Tests the order that `needs` gives to starts and stops.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use domain_spec::app::Placement;
use domain_spec::protection::{Protection, Standby};
use domain_workloads::power::Action::{self, Restart, Start, Stop};
use domain_workloads::power::sequence::Sequence;
use reconcile::app::power::together::{self, Outcome};
use reconcile::shutdown;
use simulator::server::Fate;
use tokio::time::{Instant, sleep, timeout};

use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::moves::move_to;
use crate::site::{ApplyOptions, Process, Site, seconds, spec};

fn feeds() -> Unit {
    Unit::Stack("feeds".to_owned())
}

fn apply(site: &Site, spec: &AppSpec, needs: &[&str]) -> Process {
    let how = ApplyOptions {
        needs: Some(needs.iter().map(|need| (*need).to_owned()).collect()),
        ..ApplyOptions::default()
    };
    site.apply_as(spec, how)
}

/// Starts the stack `feeds` with `web`, `db` and `cache`, in this order. None of them has `needs`.
async fn by_age(protection: Protection) -> Site {
    let site = Site::with(&[]).await;
    let stack = apply_protected_stack(&site.cluster, "feeds", protection).await;
    stack.expect("a stack");
    site.apply(&web()).await.expect("an app");
    for name in ["db", "cache"] {
        let spec = app(name, GenericExclusive, "v1");
        site.apply(&spec).await.expect("an app");
    }
    site.control.take_power_log();
    site
}

fn web() -> AppSpec {
    app("web", GenericStateless, "v1")
}

/// Like [`by_age`], but `web` needs `db`, against the order of their creation.
async fn with_needs(protection: Protection) -> Site {
    let site = by_age(protection).await;
    apply(&site, &web(), &["db"]).await.expect("an app");
    sleep(seconds(90)).await;
    site
}

/// Returns the starts and stops of `apps` since the last call, such as `-web +web`.
fn events(site: &Site, apps: &[&str]) -> String {
    let log = site.control.take_power_log().into_iter();
    let words = log.filter_map(|event| {
        let app = apps.iter().find(|app| event.instance.starts_with(**app))?;
        Some(format!("{}{app}", if event.is_start { '+' } else { '-' }))
    });
    Vec::from_iter(words).join(" ")
}

async fn try_power(site: &Site, action: Action) -> Vec<(String, Outcome)> {
    let fleet = site.fleet().await;
    let sequence = Sequence::new(&fleet, &[feeds()], &feeds().apps(&fleet), action);
    Box::pin(together::run_all(
        &site.person(),
        &sequence,
        action,
        &|_, _| (),
    ))
    .await
}

async fn power(site: &Site, action: Action) {
    for (app, outcome) in try_power(site, action).await {
        outcome.expect(&app).expect(&app);
    }
}

/// Makes each start and stop take four seconds, and returns how many of them `work` has waited for.
async fn rounds(site: &Site, work: impl Future) -> u64 {
    let count = Arc::new(AtomicU64::new(0));
    let (counter, mut began) = (Arc::clone(&count), None::<Instant>);
    site.disturb(move |who, line| {
        if who != "apply" || !line.starts_with("PUT") || !line.contains("/state") {
            return Fate::Answered;
        }
        if began.is_none_or(|began| began.elapsed() >= seconds(3)) {
            began = Some(Instant::now());
            counter.fetch_add(1, Ordering::Relaxed);
        }
        Fate::Late(seconds(4))
    });
    work.await;
    site.disturb(|_, _| Fate::Answered);
    count.load(Ordering::Relaxed)
}

/// Keeps the checks of `db` from passing, until the returned flag is set.
fn keep_db_unready(site: &Site) -> Arc<AtomicBool> {
    let is_ready = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_ready);
    site.disturb(move |_, line| {
        let is_check = line.starts_with("GET /1.0/instances/db-") && line.contains("/state");
        if is_check && !flag.load(Ordering::Relaxed) {
            Fate::RequestLost
        } else {
            Fate::Answered
        }
    });
    is_ready
}

fn runs(site: &Site, app: &str) -> bool {
    site.instances_of(app).iter().any(|one| one.runs)
}

/// Checks that `web` stays off while `db` runs without passing a check, and starts soon after it passes.
async fn expect_web_to_wait(site: &Site, is_ready: &AtomicBool) {
    let starting = async {
        while !runs(site, "db") {
            sleep(seconds(1)).await;
        }
    };
    timeout(seconds(300), starting).await.expect("db starts");
    sleep(seconds(30)).await;
    assert!(!runs(site, "web"));
    is_ready.store(true, Ordering::Relaxed);
    sleep(seconds(15)).await;
    assert!(runs(site, "web"));
}

async fn reboot(site: &Site, member: &str) {
    site.control.power_off(member);
    sleep(seconds(60)).await;
    site.control.bring_back(member);
}

#[tokio::test(start_paused = true)]
async fn a_change_of_needs_restarts_nothing_and_outlasts_later_revisions() {
    let site = with_needs(Protection::default()).await;
    assert_eq!(events(&site, &["web", "db", "cache"]), "");
    power(&site, Stop).await;
    let changed = app("web", GenericStateless, "v2");
    apply(&site, &changed, &["db"]).await.expect("a change");
    power(&site, Start).await;
    assert_eq!(feeds().apps(&*site.fleet().await), ["db", "web", "cache"]);
    site.control.take_power_log();
    site.apply(&changed).await.expect("an app without needs");
    assert_eq!(feeds().apps(&*site.fleet().await), ["web", "db", "cache"]);
    assert_eq!(events(&site, &["web", "db", "cache"]), "");
}

#[tokio::test(start_paused = true)]
async fn a_circle_and_an_unknown_app_are_refused_before_any_change() {
    let site = with_needs(Protection::default()).await;
    let cache = app("cache", GenericExclusive, "v1");
    apply(&site, &cache, &["web"]).await.expect("a chain");
    let (db, revision) = (app("db", GenericExclusive, "v2"), async || {
        site.fleet().await.app("db").revision()
    });
    let before = revision().await;
    for (need, text) in [
        (
            "cache",
            "App db needs cache, which needs web, which needs db.",
        ),
        ("cahce", "the app cahce, which doesn't exist"),
    ] {
        let refusal = apply(&site, &db, &[need]).await.expect_err("a refusal");
        assert!(format!("{refusal:?}").contains(text), "{refusal:?}");
    }
    assert_eq!(revision().await, before);
    site.destroy("web").await.expect("a destroy");
    let kept = apply(&site, &cache, &["web"]).await;
    kept.expect("a need that was destroyed later");
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_needs_keeps_the_order_by_age() {
    let site = by_age(Protection::default()).await;
    assert_eq!(rounds(&site, power(&site, Stop)).await, 3);
    power(&site, Start).await;
    assert_eq!(
        events(&site, &["web", "db", "cache"]),
        "-cache -db -web +web +db +cache"
    );
}

#[tokio::test(start_paused = true)]
async fn a_client_stops_first_and_starts_last_while_other_apps_dont_wait() {
    let site = with_needs(Protection::default()).await;
    assert_eq!(rounds(&site, power(&site, Stop)).await, 2);
    assert_eq!(rounds(&site, power(&site, Start)).await, 2);
    assert_eq!(events(&site, &["web", "db"]), "-web -db +db +web");
    power(&site, Restart).await;
    assert_eq!(events(&site, &["web", "db"]), "-web -db +db +web");
    assert_eq!(site.describe("web"), ["web-g1 v1"]);
    site.settles_within(10).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_stays_off_if_its_database_fails_to_start() {
    let site = with_needs(Protection::default()).await;
    power(&site, Stop).await;
    keep_db_unready(&site);
    let outcomes = try_power(&site, Start).await.into_iter();
    let outcomes = outcomes.map(|(app, outcome)| (app, outcome.map(|result| result.is_ok())));
    let expected = [("db", Some(false)), ("web", None), ("cache", Some(true))];
    assert_eq!(
        Vec::from_iter(outcomes),
        expected.map(|(app, outcome)| (app.to_owned(), outcome))
    );
    assert!(!runs(&site, "web"));
}

#[tokio::test(start_paused = true)]
async fn the_agent_starts_the_clients_of_a_restart_that_was_killed() {
    let site = with_needs(Protection::default()).await;
    let is_ready = keep_db_unready(&site);
    let killed = timeout(seconds(5), power(&site, Restart)).await;
    assert!(killed.is_err() && !runs(&site, "web"));
    is_ready.store(true, Ordering::Relaxed);
    site.settles_within(200).await;
    assert!(runs(&site, "web") && runs(&site, "db"));
}

#[tokio::test(start_paused = true)]
async fn a_move_follows_the_needs() {
    let site = with_needs(Protection::default()).await;
    let to = site.other_than(&site.member_of("db"));
    let moving = async { move_to(&site, feeds(), &to).await.expect("a move") };
    // Two rounds stop the apps, and two start them. In between, the deletions make sure that the old workloads are off.
    assert_eq!(rounds(&site, moving).await, 5);
    assert_eq!(events(&site, &["web", "db"]), "-web -db +db +web");
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_follows_the_needs_also_between_stacks() {
    let site = with_needs(with_standby()).await;
    let proxy = apply(&site, &spec("proxy", "v1"), &["web"]).await;
    proxy.expect("an app");
    site.control.take_power_log();
    let stopping = async {
        let faults = Box::pin(shutdown::prepare(&site.person())).await;
        assert_eq!(faults.expect("a shutdown"), [""; 0]);
    };
    assert_eq!(rounds(&site, stopping).await, 3);
    let (is_ready, person) = (keep_db_unready(&site), site.person());
    let cancelling = Box::pin(shutdown::cancel(&person));
    let (cancelled, ()) = tokio::join!(cancelling, expect_web_to_wait(&site, &is_ready));
    cancelled.expect("a cancel");
    assert_eq!(
        events(&site, &["proxy", "web", "db"]),
        "-proxy -web -db +db +web +proxy"
    );
}

#[tokio::test(start_paused = true)]
async fn after_a_boot_a_client_waits_until_its_database_passes_a_check() {
    let site = with_needs(Protection::default()).await;
    let is_ready = keep_db_unready(&site);
    reboot(&site, &site.member_of("db")).await;
    expect_web_to_wait(&site, &is_ready).await;
    site.settles_within(60).await;
}

#[tokio::test(start_paused = true)]
async fn after_a_boot_a_client_waits_only_so_long() {
    let site = with_needs(Protection::default()).await;
    keep_db_unready(&site);
    reboot(&site, &site.member_of("db")).await;
    sleep(seconds(180)).await;
    assert!(runs(&site, "web"));
}

#[tokio::test(start_paused = true)]
async fn after_a_boot_a_client_waits_for_the_member_of_its_database() {
    let site = Site::with(&[]).await;
    let (mut db, mut web) = (spec("db", "v1"), spec("db", "v1"));
    web.name = "web".to_owned();
    (db.placement, web.placement) = (
        Some(Placement::on_member("m2")),
        Some(Placement::on_member("m3")),
    );
    site.apply(&db).await.expect("an app");
    apply(&site, &web, &["db"]).await.expect("an app");
    sleep(seconds(60)).await;
    site.control.take_power_log();
    site.control.power_off("m2");
    reboot(&site, "m3").await;
    sleep(seconds(50)).await;
    site.control.bring_back("m2");
    site.settles_within(100).await;
    assert!(events(&site, &["web", "db"]).ends_with("+db +web"));
}

#[tokio::test(start_paused = true)]
async fn incus_starts_a_client_again_once_the_agent_is_gone() {
    let site = with_needs(Protection::default()).await;
    site.destroy("agent").await.expect("a destroy");
    reboot(&site, &site.member_of("db")).await;
    sleep(seconds(30)).await;
    assert!(runs(&site, "web"));
}

fn with_standby() -> Protection {
    Protection {
        standby: Some(Standby::new(60)),
        ..Protection::default()
    }
}

async fn fail_over(site: &Site) {
    let (is_ready, home) = (keep_db_unready(site), site.member_of("db"));
    site.control.power_off(&home);
    site.fence(&home).await;
    expect_web_to_wait(site, &is_ready).await;
}

#[tokio::test(start_paused = true)]
async fn after_a_failover_a_client_waits_for_its_database() {
    fail_over(&with_needs(with_standby()).await).await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_creates_a_client_while_its_database_starts() {
    let site = with_needs(with_standby()).await;
    let (is_ready, home) = (keep_db_unready(&site), site.member_of("db"));
    site.control.power_off(&home);
    site.fence(&home).await;
    sleep(seconds(60)).await;
    let created = site.instances_of("web").into_iter();
    let created = Vec::from_iter(created.filter(|one| one.member != home));
    assert!(runs(&site, "db") && created.len() == 1 && !created[0].runs);
    is_ready.store(true, Ordering::Relaxed);
    sleep(seconds(3)).await;
    assert!(runs(&site, "web"));
}

#[tokio::test(start_paused = true)]
async fn after_a_failover_a_client_waits_for_a_database_outside_its_stack() {
    let (site, mut db) = (Site::with(&[]).await, spec("db", "v1"));
    (db.protection, db.placement) = (with_standby(), Some(Placement::on_member("m2")));
    site.apply(&db).await.expect("an app");
    db.name = "web".to_owned();
    apply(&site, &db, &["db"]).await.expect("an app");
    sleep(seconds(90)).await;
    let units = ["web", "db"].map(|app| Unit::App(app.to_owned()));
    let order = site.fleet().await.order_of_units(units.to_vec());
    assert!(order.items().eq(units.iter().rev()));
    fail_over(&site).await;
}
