//! Tests of apps with a backup and no standby: who starts them after a boot, and their restore during an outage.

use domain_fleet::data::point::Point;
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppSpec;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use reconcile::protection::{backup, restore};
use serde_json::Value;
use simulator::server::Driver;
use tokio::time::sleep;

use super::{back_up, declare, up, with_restic};
use crate::fixtures::ensure_images;
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::protection::db;
use crate::site::{Site, play, seconds, spec};

async fn without_agent(members: usize) -> Site {
    let site = Site::on_driver(members, Driver::Zfs).await;
    site.control.allow_restic();
    ensure_images(&site.cluster.client, &["restic"]).await;
    site
}

async fn try_restore(site: &Site, unit: &Unit, point: &Point) -> Result<(), String> {
    let (person, options) = (site.person(), RestoreOptions::default());
    let restored = Box::pin(restore::run(&person, unit, point, &options, &|_| {})).await;
    restored.map_err(|error| error.describe())
}

async fn is_started_by_agent(site: &Site) -> bool {
    let instance = site.ask("GET /1.0/instances/db-g0", Value::Null).await;
    instance["config"]["boot.autostart"] == "false"
}

async fn cut_power(site: &Site) {
    let members = site.control.members();
    members.iter().for_each(|one| site.control.power_off(one));
    sleep(seconds(60)).await;
    members.iter().for_each(|one| site.control.bring_back(one));
}

#[test]
fn an_app_is_restored_while_its_fenced_member_is_away_and_the_newer_data_becomes_a_rescue() {
    play(async {
        let site = up(&declare(None)).await;
        let (point, home) = (back_up(&site).await, site.member_of("db"));
        site.write(2);
        site.control.power_off(&home);
        sleep(seconds(60)).await;
        let advice = format!("`homelabctl fence-confirm {home}`");
        site.expect_in_status(&format!("{advice}, and then run `homelabctl restore db`"))
            .await;
        let refusal = try_restore(&site, &db(), &point).await;
        assert!(refusal.expect_err("no fence").contains(&advice));
        site.fence(&home).await;
        assert_eq!(try_restore(&site, &db(), &point).await, Ok(()));
        site.write(3);
        site.control.bring_back(&home);
        assert_eq!(site.describe("db"), ["db-g0 v1 off", "db-g1 v1"]);
        sleep(seconds(120)).await;
        assert_eq!(site.describe("db"), ["db-g1 v1"]);
        assert_eq!(site.records(), [1, 3]);
        assert_eq!(site.volumes_like("homelab.rescue."), [(vec![1, 2], home)]);
    });
}

#[test]
fn a_stack_is_restored_while_its_fenced_member_is_away() {
    play(async {
        let (site, unit) = (with_restic().await, Unit::Stack("feeds".to_owned()));
        let stack = apply_protected_stack(&site.cluster, "feeds", declare(None).protection).await;
        let home = stack.expect("a stack").spec.member.expect("a member");
        for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
            site.apply(&app(name, r#type, "v1")).await.expect("an app");
        }
        site.write(1);
        let point = backup::request(&site.person(), &unit, true).await;
        site.write(2);
        site.control.power_off(&home);
        site.fence(&home).await;
        let restored = try_restore(&site, &unit, &point.expect("a backup")).await;
        assert_eq!(restored, Ok(()));
        site.control.bring_back(&home);
        assert_eq!(site.describe("web"), ["web-g0 v1 off", "web-g1 v1"]);
        sleep(seconds(120)).await;
        assert_eq!(site.member_of("web"), site.member_of("db"));
        assert_eq!(site.records(), [1]);
        let rescue = (vec![1, 2], home);
        assert_eq!(
            site.volumes_like("homelab.rescue."),
            [rescue.clone(), rescue]
        );
    });
}

#[test]
fn no_restore_leaves_a_member_that_has_got_the_autostart_back() {
    for removes_agent in [true, false] {
        play(async {
            let site = up(&declare(None)).await;
            let (point, home) = (back_up(&site).await, site.member_of("db"));
            if removes_agent {
                site.destroy("agent").await.expect("a destroy");
            } else {
                site.deploy("db", "v1").await;
                sleep(seconds(40)).await;
            }
            site.control.power_off(&home);
            site.fence(&home).await;
            if removes_agent {
                site.deploy("agent", "v1").await;
            } else {
                let again = site.apply(&declare(None));
                let _ = tokio::time::timeout(seconds(60), again).await;
            }
            sleep(seconds(120)).await;
            let refusal = try_restore(&site, &db(), &point).await;
            let refusal = refusal.expect_err("a refusal");
            assert!(refusal.contains("would start app db again"), "{refusal}");
            site.control.bring_back(&home);
            assert_eq!(site.describe("db"), ["db-g0 v1"]);
        });
    }
}

#[test]
fn the_agent_takes_the_autostart_over_without_a_restart_and_starts_the_app_after_a_boot() {
    play(async {
        let site = without_agent(3).await;
        site.apply(&declare(None)).await.expect("an app");
        assert!(!is_started_by_agent(&site).await);
        let started = async || {
            site.ask("GET /1.0/instances/db-g0", Value::Null).await["last_used_at"].clone()
        };
        let before = started().await;
        site.deploy("agent", "v1").await;
        sleep(seconds(60)).await;
        assert!(is_started_by_agent(&site).await);
        assert_eq!(started().await, before);
        cut_power(&site).await;
        sleep(seconds(120)).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
        site.destroy("agent").await.expect("a destroy");
        cut_power(&site).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
    });
}

#[test]
fn incus_keeps_the_autostart_on_a_single_server_and_if_only_one_agent_may_act() {
    for (members, primary) in [(1, None), (3, Some("m2".to_owned()))] {
        play(async {
            let site = without_agent(members).await;
            let agent = AppSpec {
                primary,
                ..spec("agent", "v1")
            };
            site.apply(&agent).await.expect("agents");
            site.apply(&declare(None)).await.expect("an app");
            sleep(seconds(60)).await;
            assert!(!is_started_by_agent(&site).await, "{members}");
        });
    }
}
