//! Tests of `workload.devices_everywhere`: m1 and m3 have a GPU, and m2 has none.

use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use domain_spec::app::{AppSpec, Placement};
use domain_spec::protection::{Failover, Standby};
use reconcile::protection::moves;
use simulator::server::Driver;
use tokio::time::sleep;

use crate::lan::add_nic;
use crate::site::{Site, play, seconds, spec};

async fn with_gpus() -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.control.add_gpu("m1");
    site.control.add_gpu("m3");
    site
}

fn with_gpu(name: &str, member: Option<&str>) -> AppSpec {
    let mut spec = spec(name, "v1");
    let gpu = [("type".to_owned(), "gpu".to_owned())];
    spec.workload.devices.insert("gpu".to_owned(), gpu.into());
    spec.devices_everywhere.insert("gpu".to_owned());
    spec.placement = member.map(Placement::on_member);
    spec
}

#[test]
fn apps_start_and_move_only_where_their_device_is() {
    play(async {
        let site = with_gpus().await;
        for name in ["one", "two", "three"] {
            site.apply(&with_gpu(name, None)).await.expect(name);
            assert_ne!(site.member_of(name), "m2");
        }
        let error = site
            .apply(&with_gpu("db", Some("m2")))
            .await
            .expect_err("a refusal");
        assert!(
            error.describe().contains("m2 doesn't have the device gpu"),
            "{error}"
        );
        site.apply(&with_gpu("db", Some("m1")))
            .await
            .expect("an app");
        let move_to = async |to: &str| {
            let request = Request {
                unit: Unit::App("db".to_owned()),
                to: to.to_owned(),
                from: None,
                replica: None,
                allow_stop: true,
                reason: String::new(),
            };
            Box::pin(moves::run(&site.person(), &request, &|_| {})).await
        };
        let error = move_to("m2").await.expect_err("a refusal");
        assert!(
            error.describe().contains("m2 doesn't have the device gpu"),
            "{error}"
        );
        move_to("m3").await.expect("a move");
        assert_eq!(site.member_of("db"), "m3");
    });
}

#[test]
fn an_app_fails_over_to_a_member_that_has_its_device() {
    play(async {
        let site = with_gpus().await;
        site.lan().add_agents_bridge();
        site.deploy("agent", "v1").await;
        let mut spec = with_gpu("db", Some("m1"));
        add_nic(&mut spec);
        spec.protection.standby = Some(Standby {
            failover: Failover::Auto,
            ..Standby::new(60)
        });
        site.apply(&spec).await.expect("an app");
        sleep(seconds(90)).await;
        site.control.power_off("m1");
        sleep(seconds(60)).await;
        let running = site.instances_of("db").into_iter().filter(|one| one.runs);
        assert_eq!(Vec::from_iter(running.map(|one| one.member)), ["m3"]);
    });
}
