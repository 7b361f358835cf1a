//! Tests that the app `client`, which uses the network of the app `vpn`, stops before it and starts after it.

use std::net::Ipv4Addr;

use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::AppType::GenericExclusive;
use domain_spec::image::{ImageServer, Protocol};
use domain_workloads::power::Action;
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::time::sleep;

use crate::fixtures::stacks::{app, apply_stack};
use crate::fixtures::{as_oci, upload};
use crate::moves::move_to;
use crate::power;
use crate::site::{Site, play, seconds};

const RESTART: [&str; 4] = ["stop client", "stop vpn", "start vpn", "start client"];

fn vpn(image: &str) -> AppSpec {
    as_oci(app("vpn", GenericExclusive, image))
}

/// Declares the client with an OCI image that the cluster has already.
async fn client(site: &Site, registry: &TcpSocket) -> AppSpec {
    let digest = format!("sha256:{}", "c".repeat(64));
    let properties = [
        ("type", "oci".to_owned()),
        ("id", format!("client@{digest}")),
    ];
    let properties = properties.map(|(key, value)| (key.to_owned(), value));
    upload(&site.cluster.client, "client", &properties.into()).await;
    let mut spec = app("client", GenericExclusive, "client:1");
    let url = format!("http://{}", registry.local_addr().expect("an address"));
    spec.image.server = Some(ImageServer::parse(Protocol::Oci, &url).expect("a server"));
    spec.image.digest = Some(digest);
    spec.workload.devices.clear();
    spec.volumes.clear();
    spec.stack_volumes.clear();
    spec.networking.network_of = Some("vpn".to_owned());
    spec
}

/// Returns the starts and stops of both apps since the last call.
fn power_log(site: &Site) -> Vec<String> {
    let events = site.control.take_power_log().into_iter();
    let lines = events.filter_map(|event| {
        let app = ["vpn", "client"]
            .into_iter()
            .find(|app| event.instance.starts_with(app))?;
        Some(format!(
            "{} {app}",
            if event.is_start { "start" } else { "stop" }
        ))
    });
    lines.collect()
}

/// Runs `test` with both apps, and checks that nothing starts or stops afterwards.
fn with_apps(has_agents: bool, test: impl AsyncFnOnce(&Site)) {
    play(async {
        // This port refuses connections, because the socket doesn't listen.
        let registry = TcpSocket::new_v4().expect("a socket");
        registry
            .bind((Ipv4Addr::LOCALHOST, 0).into())
            .expect("a port");
        let site = Site::bare(3).await;
        site.control.claim_incus_7();
        let profile = json!({ "devices": vpn("v1").workload.devices });
        site.ask("PATCH /1.0/profiles/default", profile).await;
        apply_stack(&site.cluster, "feeds").await.expect("a stack");
        // A move starts the older apps first, so the client is older than its VPN.
        let client = client(&site, &registry).await;
        let alone = AppSpec {
            networking: Default::default(),
            ..client.clone()
        };
        for spec in [alone, vpn("v1"), client] {
            site.apply(&spec).await.expect("an app");
        }
        if has_agents {
            site.deploy("agent", "v1").await;
            sleep(seconds(10)).await;
        }
        power_log(&site);
        Box::pin(test(&site)).await;
        sleep(seconds(100)).await;
        assert_eq!(power_log(&site), [""; 0]);
    });
}

#[test]
fn the_client_is_off_during_an_upgrade_of_its_vpn() {
    for has_agents in [false, true] {
        with_apps(has_agents, async |site| {
            site.apply(&vpn("v2")).await.expect("an upgrade");
            sleep(seconds(10)).await;
            assert_eq!(power_log(site), RESTART);
        });
    }
}

#[test]
fn the_client_never_joins_a_vpn_whose_upgrade_fails() {
    for has_agents in [false, true] {
        with_apps(has_agents, async |site| {
            site.apply(&vpn("ends")).await.expect_err("a broken image");
            sleep(seconds(10)).await;
            let mut log = power_log(site);
            assert!(log.len() > RESTART.len(), "{log:?}");
            let trial = Vec::from_iter(log.drain(2..log.len() - 2));
            assert!(trial.iter().all(|line| line.ends_with("vpn")), "{trial:?}");
            assert_eq!(log, RESTART);
        });
    }
}

#[test]
fn the_client_restarts_after_a_crash_of_its_vpn() {
    with_apps(true, async |site| {
        site.control.crash("vpn-g0");
        sleep(seconds(60)).await;
        let mut log = power_log(site);
        assert_eq!(log.pop().as_deref(), Some("start client"), "{log:?}");
        // The agent repairs both apps at once, so the VPN may start before its client has stopped.
        log.sort();
        assert_eq!(log, ["start vpn", "stop client", "stop vpn"]);
    });
}

#[test]
fn the_client_stays_off_while_its_vpn_is_stopped() {
    for has_agents in [false, true] {
        with_apps(has_agents, async |site| {
            power::run(site, Action::Stop, "vpn").await.expect("a stop");
            sleep(seconds(200)).await;
            assert_eq!(power_log(site), RESTART[..2]);
            power::run(site, Action::Start, "vpn")
                .await
                .expect("a start");
            sleep(seconds(10)).await;
            assert_eq!(power_log(site), RESTART[2..]);
        });
    }
}

#[test]
fn the_client_stops_first_and_starts_last_in_a_move() {
    with_apps(true, async |site| {
        let to = site.other_than(&site.member_of("vpn"));
        move_to(site, Unit::Stack("feeds".to_owned()), &to)
            .await
            .expect("a move");
        assert_eq!(power_log(site), RESTART);
        assert_eq!(site.member_of("client"), to);
    });
}

#[test]
fn the_client_starts_after_its_vpn_at_a_boot() {
    with_apps(true, async |site| {
        let home = site.member_of("vpn");
        site.control.power_off(&home);
        sleep(seconds(60)).await;
        power_log(site);
        site.control.bring_back(&home);
        sleep(seconds(120)).await;
        assert_eq!(power_log(site), RESTART[2..]);
    });
}

#[test]
fn a_start_of_the_client_is_refused_while_its_vpn_is_stopped() {
    with_apps(false, async |site| {
        power::run(site, Action::Stop, "vpn").await.expect("a stop");
        power_log(site);
        for action in [Action::Start, Action::Restart] {
            let refusal = power::run(site, action, "client")
                .await
                .expect_err("no network");
            assert!(refusal.contains("`homelabctl start vpn`"), "{refusal}");
        }
    });
}

#[test]
fn the_client_of_a_destroyed_vpn_stays_off_and_is_reported() {
    with_apps(true, async |site| {
        site.destroy("vpn").await.expect("a destroy");
        assert_eq!(power_log(site), RESTART[..2]);
        site.expect_reported("App client uses the network of app vpn, which is destroyed")
            .await;
    });
}
