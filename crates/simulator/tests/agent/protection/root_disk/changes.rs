//! Tests of changes in place.

use domain_fleet::data::point::PointKind;
use domain_spec::app::root_disk::RootDisk;
use domain_spec::app::{AppSpec, Check, Kind};
use domain_workloads::power::Action;
use reconcile::app::power;
use serde_json::json;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::{machine, with_machine};
use crate::moves::interrupted::at_request;
use crate::moves::machines::add_disk_image;
use crate::protection::db;
use crate::site::{Site, play, seconds, spec};

fn with_memory(mut spec: AppSpec) -> AppSpec {
    spec.workload
        .config
        .insert("limits.memory".to_owned(), "2GiB".to_owned());
    spec
}

fn with_variable(name: &str) -> AppSpec {
    let mut spec = machine();
    spec.workload
        .environment
        .insert(name.to_owned(), "1".to_owned());
    spec
}

fn disposable() -> AppSpec {
    AppSpec {
        root_disk: None,
        ..machine()
    }
}

fn expect_first_machine(site: &Site) {
    assert_eq!(
        (site.describe("db"), site.records()),
        (vec!["db-g0 v1".to_owned()], vec![1])
    );
}

#[tokio::test(start_paused = true)]
async fn a_change_restarts_the_machine_only_if_it_must() {
    let new_image = AppSpec {
        image: spec("db", "v2").image,
        ..machine()
    };
    for (before, after, restarts, snapshots) in [
        (machine(), with_memory(machine()), false, 1),
        (with_memory(machine()), machine(), false, 1),
        (machine(), with_variable("MODE"), true, 1),
        (machine(), new_image, false, 0),
        (disposable(), machine(), false, 0),
        (disposable(), with_variable("MODE"), true, 1),
    ] {
        let site = with_machine(&before).await;
        let start = site.machine().await["last_used_at"].take();
        site.apply(&after).await.expect("a change");
        expect_first_machine(&site);
        let now = site.machine().await;
        assert_eq!(now["last_used_at"] != start, restarts, "{after:?}");
        assert_eq!(
            now["config"]["limits.memory"],
            json!(after.workload.config.get("limits.memory"))
        );
        assert_eq!(
            now["config"]["environment.MODE"],
            json!(after.workload.environment.get("MODE"))
        );
        assert_eq!(now["config"]["security.protection.delete"], "true");
        assert_eq!(
            site.points(&db(), PointKind::Upgrade).await.len(),
            snapshots,
            "{after:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_change_gives_the_settings_back_and_keeps_the_larger_disk() {
    let site = with_machine(&machine()).await;
    let broken = AppSpec {
        root_disk: Some(RootDisk { size: Some(4096) }),
        ..with_variable("SIMULATOR_ENDS")
    };
    site.apply(&broken).await.expect_err("a machine that exits");
    sleep(seconds(5)).await;
    expect_first_machine(&site);
    site.apply(&with_memory(machine()))
        .await
        .expect("another change");
    assert_eq!(site.machine().await["devices"]["root"]["size"], "4096");
}

#[tokio::test(start_paused = true)]
async fn a_wrong_health_check_restarts_nothing() {
    let site = with_machine(&machine()).await;
    let before = site.machine().await;
    let mut wrong = machine();
    wrong.health.check = Check::HeartbeatFile {
        path: "/missing".to_owned(),
    };
    site.apply(&wrong).await.expect_err("a failed check");
    assert_eq!(site.machine().await, before);
}

#[tokio::test(start_paused = true)]
async fn a_first_image_that_fails_leaves_no_disk() {
    let site = Site::bare(3).await;
    site.apply(&AppSpec {
        image: spec("db", "ends").image,
        ..machine()
    })
    .await
    .expect_err("a bad image");
    site.apply(&machine()).await.expect("a good image");
    assert_eq!(site.root_disks(), ["db-g1"]);
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_keep_is_refused() {
    let site = with_machine(&machine()).await;
    let error = site
        .apply(&disposable())
        .await
        .expect_err("a refusal")
        .describe();
    assert!(
        error.contains("would leave its kept root disk behind"),
        "{error}"
    );
    expect_first_machine(&site);
}

#[test]
fn a_change_that_is_killed_at_any_request_keeps_the_disk() {
    for (before, killed) in [(disposable(), "MODE"), (machine(), "SIMULATOR_ENDS")] {
        let story = async |at| {
            let site = with_machine(&before).await;
            let reached = at_request(&site, at, Fate::Answered);
            let is_killed = tokio::select! {
                () = reached.notified() => true,
                _ = site.apply(&with_variable(killed)) => false,
            };
            sleep(seconds(60)).await;
            site.apply(&with_variable("MODE"))
                .await
                .expect("the next apply");
            expect_first_machine(&site);
            let config = site.machine().await["config"].to_string();
            assert!(
                config.contains("environment.MODE") && !config.contains("previous-settings"),
                "request {at}"
            );
            is_killed
        };
        let stride = crate::stride(3);
        let played = (0..).step_by(stride).take_while(|at| play(story(*at)));
        assert!(played.count() * stride > 15);
    }
}

#[tokio::test(start_paused = true)]
async fn a_virtual_machine_restarts_if_incus_refuses_a_live_edit() {
    let (site, mut vm) = (Site::on_driver(3, Driver::Btrfs).await, machine());
    add_disk_image(&site).await;
    (vm.workload.kind, vm.image) = (Kind::Vm, spec("db", "disk").image);
    site.apply(&vm).await.expect("a machine");
    site.control.write("db-g0", [1]);
    let start = site.machine().await["last_used_at"].take();
    site.apply(&with_memory(vm)).await.expect("a change");
    let now = site.machine().await;
    assert_ne!(now["last_used_at"], start);
    assert_eq!(now["config"]["limits.memory"], "2GiB");
    assert_eq!(site.records(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_stopped_machine_becomes_kept_at_once() {
    let site = with_machine(&disposable()).await;
    Box::pin(power::run(&site.person(), "db", Action::Stop))
        .await
        .expect("a stop");
    site.apply(&with_variable("MODE")).await.expect("a change");
    site.destroy("db").await.expect("a destroy");
    assert_eq!(
        site.volumes_like("homelab-disk-"),
        [(vec![1], "m1".to_owned())]
    );
}

#[tokio::test(start_paused = true)]
async fn the_snapshot_before_a_change_outlasts_another_snapshot_of_the_machine() {
    let site = with_machine(&machine()).await;
    let overlap =
        "Instance snapshot record count doesn't match instance snapshot volume record count";
    let mut fate = Some(Fate::Refused(overlap));
    site.disturb(move |_, line| {
        fate.take_if(|_| line.starts_with("POST /1.0/instances/db-g0/snapshots"))
            .unwrap_or(Fate::Answered)
    });
    site.apply(&with_memory(machine())).await.expect("a change");
    assert_eq!(site.points(&db(), PointKind::Upgrade).await.len(), 1);
}
