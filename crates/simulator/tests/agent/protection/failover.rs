//! Tests of failovers with real agents.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_protection::recovery::{Outlook, units_with_copy_on};
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use domain_spec::app::{AppSpec, Placement};
use domain_workloads::power::Action;
use reconcile::app::power;
use reconcile::snapshot;
use serde_json::json;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::{db, protected, standby, with_copy};
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::site::{Site, seconds};

/// Record 1 is in the copy, and record 2 only on m1.
async fn failed_over() -> Site {
    let site = with_copy(Driver::Zfs).await;
    site.write(2);
    site.control.power_off("m1");
    sleep(seconds(180)).await;
    assert_eq!(site.running_db(), None, "a failover needs a confirmation");
    site.fence("m1").await;
    sleep(seconds(10)).await;
    assert_eq!(
        (site.running_db(), site.records()),
        (Some(("db-g1".to_owned(), "m2".to_owned())), vec![1])
    );
    site
}

async fn autostart(site: &Site) -> serde_json::Value {
    site.ask("GET /1.0/instances/db-g0", json!(null)).await["config"]["boot.autostart"].clone()
}

#[tokio::test(start_paused = true)]
async fn a_stop_warns_of_the_replaced_workload_until_its_member_is_back() {
    let site = failed_over().await;
    let stop = async || {
        let skipped = Box::pin(power::run(&site.person(), "db", Action::Stop)).await;
        skipped.expect("a stop").warnings
    };
    let warnings = stop().await;
    assert!(
        matches!(&warnings[..], [only] if only.contains("workload db-g0 on member m1")),
        "{warnings:?}"
    );
    site.control.bring_back("m1");
    sleep(seconds(240)).await;
    assert_eq!(stop().await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_old_data_becomes_a_rescue_volume_even_on_hold_and_the_members_swap_roles() {
    let site = failed_over().await;
    site.write(3);
    site.apply(&protected("v1")).await.expect("an apply");
    site.hold("db", None).await;
    site.control.bring_back("m1");
    sleep(seconds(240)).await;
    assert_eq!(
        (site.describe("db"), site.records()),
        (vec!["db-g1 v1".to_owned()], vec![1, 3])
    );
    assert_eq!(
        site.volumes_like("homelab.rescue."),
        [(vec![1, 2], "m1".to_owned())]
    );
    assert_eq!(
        site.volumes_like("homelab.standby."),
        [(vec![1, 3], "m1".to_owned())]
    );
    site.expect_in_status("The app db has a rescue volume")
        .await;
    let history = site.history().await;
    assert!(history.contains("app db: has failed over from m1 to m2"));
    let mut volumes = site.control.stored_volumes().into_iter();
    let rescue = volumes.find(|one| one.name.starts_with("homelab.rescue."));
    let fleet = site.fleet().await;
    let failover = fleet
        .history
        .values()
        .find(|event| event.text.contains("failed over"));
    let loss = failover
        .and_then(|event| event.reason.clone())
        .expect("a reason");
    assert!(
        loss.contains("Z until m1 failed are lost")
            && loss.ends_with(&rescue.expect("a volume").name),
        "{loss}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_app_that_is_created_again_after_a_failover_takes_the_newest_volume() {
    let site = failed_over().await;
    site.write(3);
    site.destroy("db").await.expect("a destroy");
    site.apply(&AppSpec {
        protection: Default::default(),
        ..protected("v1")
    })
    .await
    .expect("an app");
    site.control.bring_back("m1");
    sleep(seconds(60)).await;
    assert_eq!(
        (site.member_of("db"), site.records()),
        ("m2".to_owned(), vec![1, 3])
    );
}

#[tokio::test(start_paused = true)]
async fn the_agent_starts_the_app_after_a_boot_unless_a_person_has_stopped_it() {
    let site = with_copy(Driver::Btrfs).await;
    let reboot = async || {
        site.control.power_off("m1");
        sleep(seconds(60)).await;
        site.control.bring_back("m1");
        assert_eq!(site.describe("db"), ["db-g0 v1 off"]);
        sleep(seconds(90)).await;
    };
    reboot().await;
    assert_eq!(site.records(), [1]);
    site.power("db-g0", "stop").await;
    sleep(seconds(5)).await;
    reboot().await;
    assert_eq!(site.describe("db"), ["db-g0 v1 off"]);
}

#[tokio::test(start_paused = true)]
async fn incus_gets_the_autostart_back_without_a_standby_or_an_agent() {
    let site = with_copy(Driver::Btrfs).await;
    for (declared, expected) in [
        (
            AppSpec {
                protection: Default::default(),
                ..protected("v1")
            },
            json!(null),
        ),
        (protected("v1"), json!("false")),
    ] {
        site.apply(&declared).await.expect("an apply");
        sleep(seconds(40)).await;
        assert_eq!(autostart(&site).await, expected);
    }
    site.destroy("agent").await.expect("a destroy");
    assert_eq!(autostart(&site).await, json!(null));
    site.expect_in_status("Nothing makes the copy of app db")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_stack_fails_over_with_all_its_volumes_from_one_moment() {
    let site = Site::with(&[]).await;
    apply_protected_stack(&site.cluster, "feeds", standby(None))
        .await
        .expect("a stack");
    for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
        site.apply(&app(name, r#type, "v1")).await.expect("an app");
    }
    for record in 0..700 {
        site.control.write("db-g0", [record]);
        sleep(seconds(1) / 10).await;
    }
    let (home, copy) = (
        site.member_of("db"),
        site.points(&Unit::Stack("feeds".to_owned()), PointKind::Copy)
            .await
            .remove(0),
    );
    site.control.power_off(&home);
    site.fence(&home).await;
    sleep(seconds(120)).await;
    site.control.bring_back(&home);
    sleep(seconds(60)).await;
    assert_eq!(
        [site.member_of("db"), site.member_of("web")],
        [copy.member.clone(), copy.member]
    );
    assert!(site.records().len() > 100);
    assert_eq!(site.volumes_like("homelab.rescue.").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_app_whose_volume_is_lost_never_starts_empty_next_to_its_copy() {
    let site = with_copy(Driver::Btrfs).await;
    site.hold("db", None).await;
    site.delete("db-g0").await;
    site.ask(
        "DELETE /1.0/storage-pools/local/volumes/custom/db-data?target=m1",
        json!(null),
    )
    .await;
    site.unhold().await;
    sleep(seconds(200)).await;
    assert_eq!(site.describe("db"), [""; 0]);
    site.expect_in_status("m2 has a copy of it").await;
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    super::restore::restore(&site, &copy)
        .await
        .expect("a restore");
    assert_eq!(
        (site.member_of("db"), site.records()),
        ("m2".to_owned(), vec![1])
    );
}

#[tokio::test(start_paused = true)]
async fn what_if_names_the_age_of_the_copy_or_why_there_is_no_failover() {
    let site = Site::with(&[]).await;
    let fate = async || {
        let snapshot = snapshot::read(&site.cluster).await.expect("a look");
        let all = Outlook::of(&snapshot.view("default"), "m1").workloads;
        all.into_iter()
            .find(|(app, ..)| app == "db")
            .expect("db")
            .2
            .to_string()
    };
    site.control.fill_pool("m2");
    site.apply(&AppSpec {
        placement: Some(Placement::on_member("m1")),
        ..protected("v1")
    })
    .await
    .expect("an app");
    assert_eq!(fate().await, "waits: it has no good copy yet");
    site.control.free_pool("m2");
    sleep(seconds(90)).await;
    assert!(
        fate()
            .await
            .starts_with("restarts on m2 from a copy that is "),
        "{}",
        fate().await
    );
}

#[tokio::test(start_paused = true)]
async fn what_if_names_the_apps_that_lose_their_standby() {
    let site = with_copy(Driver::Zfs).await;
    let snapshot = snapshot::read(&site.cluster).await.expect("a look");
    let view = snapshot.view("default");
    let units = ["m1", "m2", "m3"].map(|member| {
        Vec::from_iter(units_with_copy_on(
            &view,
            &Outlook::of(&view, member),
            member,
        ))
    });
    assert_eq!(units, [vec![], vec![db()], vec![]]);
}

#[tokio::test(start_paused = true)]
async fn the_forward_of_an_app_that_was_destroyed_after_a_failover_goes_when_the_member_returns() {
    let site = Site::with(&[]).await;
    let mut declared = protected("v1");
    declared.workload.devices = app("db", GenericExclusive, "v1").workload.devices;
    declared.service = Some(domain_spec::service::Service {
        ports: vec!["53/udp".parse().expect("a port")],
        drain: seconds(1),
        address: None,
    });
    site.apply(&declared).await.expect("an app");
    sleep(seconds(10)).await;
    assert_eq!(
        site.points(&db(), PointKind::Copy).await.len(),
        1,
        "the first copy begins at once"
    );
    site.control.power_off("m1");
    site.fence("m1").await;
    sleep(seconds(30)).await;
    site.destroy("db").await.expect("a destroy");
    assert_eq!(site.control.forwards().as_array().map(Vec::len), Some(1));
    site.control.bring_back("m1");
    sleep(seconds(60)).await;
    assert_eq!(
        (site.control.forwards(), site.describe("db")),
        (json!([]), Vec::new())
    );
}

#[tokio::test(start_paused = true)]
async fn an_app_fails_over_although_the_pools_answer_slowly() {
    let site = with_copy(Driver::Zfs).await;
    site.control.power_off("m1");
    site.disturb_all("GET /1.0/storage-pools", Fate::Late(seconds(6)));
    site.fence("m1").await;
    sleep(seconds(600)).await;
    assert_eq!(site.records(), [1]);
    assert!(site.fleet().await.moves.is_empty());
}
