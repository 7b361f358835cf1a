//! Tests `homelabctl stop`, `start` and `restart`.

use domain_spec::app::Replicas;
use domain_workloads::power::Action;
use domain_workloads::power::Action::{Restart, Start, Stop};
use reconcile::app::power;
use simulator::server::Fate;
use tokio::time::sleep;

use crate::site::{Site, play, seconds, spec};

pub(crate) async fn run(site: &Site, action: Action, app: &str) -> Result<(), String> {
    Box::pin(power::run(&site.person(), app, action))
        .await
        .map(drop)
        .map_err(|error| error.describe())
}

#[tokio::test(start_paused = true)]
async fn a_stopped_app_stays_off_and_gets_its_changes_at_the_start() {
    let site = Site::with(&["web", "db"]).await;
    for app in ["web", "db"] {
        run(&site, Stop, app).await.expect("a stop");
        site.deploy(app, "v2").await;
        site.power(&format!("{app}-g0"), "start").await;
        sleep(seconds(700)).await;
        assert_eq!(site.describe(app), [format!("{app}-g0 v1 off")]);
        assert_eq!(site.report().await.problems, []);
        assert!(
            run(&site, Restart, app)
                .await
                .is_err_and(|error| error.contains("homelabctl start"))
        );
        run(&site, Start, app).await.expect("a start");
        assert_eq!(site.describe(app), [format!("{app}-g1 v2")]);
    }
    assert!(site.history().await.contains("v1 becomes"));
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_upgrade_the_commands_use_the_last_good_image() {
    let site = Site::with(&["web", "db"]).await;
    for app in ["web", "db"] {
        site.deploy_broken(app).await;
        run(&site, Stop, app).await.expect("a stop");
        run(&site, Start, app).await.expect("a start");
        assert_eq!(site.describe(app), [format!("{app}-g0 v1")]);
    }
    site.settles_within(10).await;
}

#[tokio::test(start_paused = true)]
async fn exclusive_replicas_restart_in_place_and_in_turns() {
    let (site, mut db) = (Site::with(&[]).await, spec("db", "v1"));
    db.name = "pair".to_owned();
    db.replicas = Replicas::Count(2);
    site.apply(&db).await.expect("an apply");
    let starts = || {
        Vec::from_iter(
            site.control
                .instances_with("user.homelab-ops.app", "pair")
                .into_iter()
                .filter_map(|one| reconcile::clock::parse(&one.started_at)),
        )
    };
    let before = starts();
    run(&site, Restart, "pair").await.expect("a restart");
    let after = starts();
    // The second replica waits for the trial of the first, which takes a second without a check.
    assert!(
        after[0] > before[0] && after[1].since(after[0]).as_secs() >= 1,
        "{before:?} {after:?}"
    );
    assert_eq!(site.describe("pair"), ["pair-0-g0 v1", "pair-1-g0 v1"]);
    assert_eq!(
        site.fleet().await.app("pair").rollout_record.crashes.last,
        None
    );
}

#[tokio::test(start_paused = true)]
async fn a_running_rollout_is_a_change_and_refuses_a_stop() {
    let site = Site::with(&["web"]).await;
    site.publish("web", "v2").await;
    let report = site.report().await;
    assert_eq!(
        (report.summary(None).as_str(), report.problems.len()),
        ("The fleet is changing.", 1)
    );
    assert!(
        run(&site, Stop, "web")
            .await
            .is_err_and(|error| error.contains("not finished"))
    );
}

#[test]
fn a_command_names_a_workload_whose_member_returns_too_late() {
    for action in [Stop, Start, Restart] {
        play(async {
            let (site, mut web) = (Site::bare(3).await, spec("web", "v1"));
            web.replicas = Replicas::PerNode;
            site.apply(&web).await.expect("an app");
            if action == Start {
                run(&site, Stop, "web").await.expect("a stop");
            }
            site.control.cut_off("m3");
            sleep(seconds(30)).await;
            // This request ends the rollout.
            site.disturb_all("PATCH /1.0/profiles/app.web", Fate::Late(seconds(5)));
            let come_back = async {
                let is_end = |(_, line): &(_, String)| line.starts_with("PATCH /1.0/profiles/app.");
                site.requests();
                while !site.requests().iter().any(is_end) {
                    sleep(seconds(1)).await;
                }
                site.control.bring_back("m3");
            };
            let person = site.person();
            let ((), skipped) =
                tokio::join!(come_back, Box::pin(power::run(&person, "web", action)));
            let warnings = skipped.expect("a result").warnings;
            assert!(
                matches!(&warnings[..], [warning] if warning.contains("m3")),
                "{action:?}: {warnings:?}"
            );
        });
    }
}
