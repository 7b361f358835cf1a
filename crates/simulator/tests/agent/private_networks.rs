//! Tests the addresses, the names and the hooks of a private network.

use std::sync::mpsc;

use domain_spec::app::{AppSpec, Placement};
use futures_util::future::try_join_all;
use judge::network::{check_names, check_unique};
use reconcile::networking::{hooks, private_network};
use serde_json::Value;
use simulator::server::Fate;
use tokio::time::{Instant, sleep};

use crate::fixtures::networks::{self, NETWORK, hosts, joined};
use crate::fixtures::stacks::OWNER;
use crate::site::{Site, play, seconds, spec};

fn pinned(app: &str, member: &str) -> AppSpec {
    AppSpec {
        placement: Some(Placement::on_member(member)),
        ..joined(spec(app, "v1"))
    }
}

/// Starts three members without agents, with the network and these apps.
async fn with_network(apps: &[AppSpec]) -> Site {
    let site = Site::bare(3).await;
    networks::create(&site.control, &site.person()).await;
    for app in apps {
        site.apply(app).await.expect("an app");
    }
    site
}

async fn db_and_web() -> Site {
    with_network(&[pinned("db", "m1"), joined(spec("web", "v1"))]).await
}

/// Asserts that each app has one workload with an address of its own, which the other apps find.
#[track_caller]
fn expect_names(site: &Site, apps: &[&str]) {
    let hosts = hosts(&site.control, apps);
    let cards = hosts.iter().flat_map(|host| host.cards.values());
    assert_eq!(
        cards.filter_map(|card| card.address).count(),
        apps.len(),
        "{hosts:#?}"
    );
    assert_eq!(check_unique(&hosts).and(check_names(&hosts)), Ok(()));
}

fn bridge(site: &Site) -> String {
    site.control.cards("db-g0").remove(0).network
}

#[test]
fn concurrent_applies_get_different_addresses() {
    play(async {
        let (site, apps) = (with_network(&[]).await, ["db", "web", "wiki", "shop"]);
        let applies = apps.map(|app| site.apply(&joined(spec(app, "v1"))));
        try_join_all(applies).await.expect("all apps");
        expect_names(&site, &apps);
    });
}

#[test]
fn the_name_switches_before_the_old_stateless_workload_stops() {
    play(async {
        let site = db_and_web().await;
        let (control, (sender, samples)) = (site.control.clone(), mpsc::channel());
        site.disturb(move |_, _| {
            let _ = sender.send((Instant::now(), hosts(&control, &["db", "web"])));
            Fate::Answered
        });
        site.apply(&joined(spec("web", "v2")))
            .await
            .expect("an upgrade");

        let mut draining = Vec::new();
        for (at, hosts) in samples.try_iter() {
            let found = Vec::from_iter(hosts[0].resolve("web").into_iter().map(Some));
            let named = hosts
                .iter()
                .find(|host| host.cards.values().any(|card| found == [card.address]));
            let named = named.unwrap_or_else(|| panic!("the name leads nowhere: {hosts:#?}"));
            if named.workload == "web-g1" && hosts[1].workload == "web-g0" {
                draining.push(at);
            }
        }
        let time = draining.last().map(|last| *last - draining[0]);
        assert!(
            time > Some(seconds(5)),
            "Go keeps names for longer than {time:?}"
        );
        expect_names(&site, &["db", "web"]);
    });
}

#[test]
fn names_follow_a_replacement_while_a_member_is_offline() {
    play(async {
        let site = db_and_web().await;
        let away = site.member_of("web");
        assert_ne!(away, "m1");
        site.apply(&pinned("wiki", &away)).await.expect("an app");
        site.deploy("agent", "v1").await;
        site.control.cut_off(&away);
        sleep(seconds(400)).await;
        expect_names(&site, &["db", "web"]);

        site.control.bring_back(&away);
        sleep(seconds(60)).await;
        expect_names(&site, &["db", "web", "wiki"]);
    });
}

#[test]
fn hooks_follow_a_join_without_a_restart() {
    const NEW_ADDRESS: &str = "192.0.2.4";
    play(async {
        let site = db_and_web().await;
        site.deploy("agent", "v1").await;
        site.control.take_power_log();
        site.control.add_member("m4");
        sleep(seconds(90)).await;

        let mut log = site.control.take_power_log();
        log.retain(|event| !event.instance.starts_with("agent"));
        assert!(
            log.iter()
                .all(|event| event.instance.starts_with("homelab-hook-")),
            "{log:#?}"
        );
        for app in ["db", "web"] {
            let last = log
                .iter()
                .rfind(|event| event.member == site.member_of(app));
            assert!(
                last.expect("a run of the hooks")
                    .raw_lxc
                    .contains(NEW_ADDRESS)
            );
            let stored = site
                .ask(&format!("GET /1.0/instances/{app}-g0"), Value::Null)
                .await;
            assert!(
                stored["config"]["raw.lxc"]
                    .to_string()
                    .contains(NEW_ADDRESS)
            );
        }
        assert_eq!(site.instances_of(""), [], "a helper stays");
        let line = format!("GET /1.0/networks/{}?target=m4", bridge(&site));
        assert!(
            site.ask(&line, Value::Null).await["config"]["bridge.external_interfaces"].is_string()
        );
        sleep(seconds(200)).await;
        assert_eq!(site.control.take_power_log(), []);
    });
}

#[test]
fn a_network_that_is_destroyed_while_in_use_goes_with_its_last_app() {
    play(async {
        let site = db_and_web().await;
        let line = format!("GET /1.0/networks/{}", bridge(&site));
        let has_bridge = async || site.control.ask(&line, &Value::Null).await["type"] != "error";
        Box::pin(private_network::destroy(&site.person(), NETWORK, OWNER))
            .await
            .expect("a destroy");
        expect_names(&site, &["db", "web"]);
        site.destroy("db").await.expect("no app");
        assert!(has_bridge().await);
        site.deploy("web", "v1").await;
        assert!(!has_bridge().await);
        networks::create(&site.control, &site.person()).await;
    });
}

#[test]
fn an_app_that_leaves_the_network_loses_its_name() {
    play(async {
        let site = db_and_web().await;
        let addresses = || hosts(&site.control, &["web"])[0].resolve("db").len();
        assert_eq!(addresses(), 1);
        let alone = AppSpec {
            networking: Default::default(),
            ..pinned("db", "m1")
        };
        site.apply(&alone).await.expect("a change");
        assert_eq!(addresses(), 0);
    });
}

#[test]
fn the_agent_deletes_the_hook_runner_of_a_killed_process() {
    play(async {
        let site = db_and_web().await;
        let is_left =
            || String::from_utf8_lossy(&site.control.instances()).contains("homelab-hook-");
        site.deploy("agent", "v1").await;
        // A refused delete leaves the runner behind, as a killed process would.
        site.disturb_all("DELETE /1.0/instances/homelab-hook-", Fate::Refused("busy"));
        let reloaded = hooks::reload(&site.person(), &Some("m1".to_owned())).await;
        reloaded.expect_err("a refused delete");
        site.disturb(|_, _| Fate::Answered);

        sleep(seconds(60)).await;
        assert!(is_left(), "a slow process may still need its runner");
        sleep(seconds(120)).await;
        assert!(!is_left());
    });
}
