//! Tests `homelabctl shutdown`.

use domain_spec::protection::Standby;
use domain_workloads::power::Action;
use reconcile::app::power;
use reconcile::shutdown;
use simulator::server::{Driver, Fate};
use tokio::time::{sleep, timeout};

use crate::site::{Site, seconds, spec};

/// Starts `web`, and `db` with a standby. After a boot, Incus starts the first and the agent the second.
async fn household() -> Site {
    household_on(Driver::Btrfs).await
}

async fn household_on(driver: Driver) -> Site {
    let (site, mut db) = (Site::on_driver(3, driver).await, spec("db", "v1"));
    site.deploy("agent", "v1").await;
    site.deploy("web", "v1").await;
    db.protection.standby = Some(Standby::new(60));
    site.apply(&db).await.expect("an app");
    sleep(seconds(90)).await;
    site
}

async fn prepare(site: &Site) {
    let faults = Box::pin(shutdown::prepare(&site.person())).await;
    assert_eq!(faults.expect("a shutdown"), [""; 0]);
    assert_eq!(states(site), ["web-g0 v1 off", "db-g0 v1 off"]);
}

async fn power_cycle(site: &Site, members: &[String]) {
    for member in members {
        site.control.shut_down(member);
        sleep(seconds(100)).await;
    }
    members
        .iter()
        .for_each(|member| site.control.bring_back(member));
    sleep(seconds(180)).await;
}

fn states(site: &Site) -> Vec<String> {
    [site.describe("web"), site.describe("db")].concat()
}

async fn expect_back(site: &Site) {
    assert_eq!(states(site), ["web-g0 v1", "db-g0 v1"]);
    site.settles_within(60).await;
    assert_eq!(
        site.fleet().await.app("db").rollout_record.crashes.last,
        None
    );
    site.deploy("web", "v2").await;
}

#[tokio::test(start_paused = true)]
async fn the_apps_stay_off_until_the_boot_and_then_return() {
    let site = household().await;
    site.deploy("idle", "v1").await;
    let stopped = Box::pin(power::run(&site.person(), "idle", Action::Stop)).await;
    stopped.expect("a stop");
    prepare(&site).await;
    site.expect_quiet(900).await;
    site.expect_reported("shutdown --cancel").await;
    let refusal = site.apply(&spec("web", "v2")).await.expect_err("a refusal");
    assert!(
        refusal.describe().contains("shutdown --cancel"),
        "{refusal}"
    );

    power_cycle(&site, &site.control.members()).await;
    expect_back(&site).await;
    assert_eq!(site.describe("idle"), ["idle-g0 v1 off"]);
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_the_end_of_a_freeze() {
    let site = household_on(Driver::Dir).await;
    site.disturb(|_, line| {
        if line.starts_with("POST") && line.contains("/snapshots") {
            Fate::Late(seconds(8))
        } else {
            Fate::Answered
        }
    });
    let is_frozen = async || {
        site.ask("GET /1.0/instances/db-g0", serde_json::Value::Null)
            .await["status"]
            == "Frozen"
    };
    let copying = async {
        while !is_frozen().await {
            sleep(seconds(1)).await;
        }
    };
    timeout(seconds(300), copying).await.expect("a freeze");
    let watching = async {
        sleep(seconds(3)).await;
        assert!(is_frozen().await);
    };
    tokio::join!(prepare(&site), watching);
}

#[tokio::test(start_paused = true)]
async fn a_cancel_starts_the_apps_also_after_a_second_shutdown() {
    let site = household().await;
    prepare(&site).await;
    prepare(&site).await;
    for expected in [true, false] {
        let cancelled = Box::pin(shutdown::cancel(&site.person())).await;
        assert_eq!(cancelled.expect("a cancel"), expected);
    }
    expect_back(&site).await;
}

#[tokio::test(start_paused = true)]
async fn the_boot_of_one_member_brings_back_the_apps_of_all() {
    let site = household().await;
    prepare(&site).await;
    power_cycle(&site, &[site.other_than(&site.member_of("db"))]).await;
    expect_back(&site).await;
}

#[tokio::test(start_paused = true)]
async fn the_apps_return_if_the_command_dies_after_their_stop() {
    let site = household().await;
    site.disturb(|who, line| match who {
        "apply" if line.starts_with("PATCH") => Fate::RequestLost,
        _ => Fate::Answered,
    });
    let _ = timeout(seconds(10), Box::pin(shutdown::prepare(&site.person()))).await;
    assert_eq!(states(&site), ["web-g0 v1 off", "db-g0 v1 off"]);
    site.disturb(|_, _| Fate::Answered);
    power_cycle(&site, &site.control.members()).await;
    expect_back(&site).await;
}

#[tokio::test(start_paused = true)]
async fn the_apps_return_without_an_agent() {
    let site = Site::bare(3).await;
    site.deploy("web", "v1").await;
    site.deploy("db", "v1").await;
    prepare(&site).await;
    site.expect_reported("shutdown --cancel").await;
    power_cycle(&site, &site.control.members()).await;
    assert_eq!(states(&site), ["web-g0 v1", "db-g0 v1"]);
    assert!(!format!("{:?}", site.report().await).contains("shutdown"));
    site.deploy("web", "v2").await;
}

#[tokio::test(start_paused = true)]
async fn the_advice_for_a_damaged_shutdown_brings_the_apps_back() {
    let site = household().await;
    prepare(&site).await;
    let damage = serde_json::json!({ "config": { "user.homelab-ops.shutdown": "{" } });
    site.ask("PATCH /1.0/profiles/shutdown?project=homelab", damage)
        .await;
    site.expect_quiet(120).await;
    power_cycle(&site, &site.control.members()).await;
    let cancelled = Box::pin(shutdown::cancel(&site.person())).await;
    let refusal = cancelled.expect_err("a refusal").describe();
    assert!(refusal.contains("homelabctl status"), "{refusal}");
    site.expect_reported("incus profile delete shutdown").await;
    site.delete_record("shutdown").await;
    sleep(seconds(120)).await;
    expect_back(&site).await;
}
