//! Tests that data follows a change of its declaration.

use domain_fleet::data::point::PointKind;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::{AppSpec, Volume};
use reconcile::protection::{catalog, restore};
use simulator::server::Driver;
use tokio::time::sleep;

use super::{db, protected, with_copy};
use crate::site::seconds;

fn with_log() -> AppSpec {
    let mut spec = protected("v1");
    let log = Volume {
        path: "/log".to_owned(),
        ..spec.volumes["data"].clone()
    };
    spec.volumes.insert("log".to_owned(), log);
    spec
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_a_rename_has_left_is_noted_and_can_be_brought_along() {
    let site = with_copy(Driver::Zfs).await;
    site.write(2);
    let mut spec = protected("v1");
    let volume = spec.volumes.remove("data").expect("a volume");
    spec.volumes.insert("files".to_owned(), volume);
    site.apply(&spec).await.expect("a rename");
    site.expect_in_status("--from db-data").await;

    let options = RestoreOptions {
        from: Some("db-data".to_owned()),
        ..RestoreOptions::default()
    };
    let catalog = catalog::read(&site.cluster, &db(), options.from.as_deref())
        .await
        .expect("the points");
    let point = catalog.choose(None).expect("the old volume");
    Box::pin(restore::run(
        &site.person(),
        &db(),
        point,
        &options,
        &|_| {},
    ))
    .await
    .expect("a restore");
    assert_eq!(site.records(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_from_before_a_new_volume_fails_over() {
    let site = with_copy(Driver::Zfs).await;
    site.control.fill_pool("m2");
    site.apply(&with_log()).await.expect("a second volume");
    site.control.power_off("m1");
    site.control.free_pool("m2");
    site.fence("m1").await;
    sleep(seconds(120)).await;
    let workloads = site.instances_of("db");
    let new = workloads
        .iter()
        .find(|one| one.runs && one.member == "m2")
        .expect("a failover");
    assert_eq!(
        site.control.read_volume(&new.name, "db-data"),
        Some([1].into())
    );
}

#[tokio::test(start_paused = true)]
async fn a_restore_of_one_volume_never_empties_another() {
    let site = with_copy(Driver::Zfs).await;
    site.apply(&with_log()).await.expect("a second volume");
    sleep(seconds(70)).await;
    let copy = site.points(&db(), PointKind::Copy).await.remove(0);
    let options = RestoreOptions {
        into: Some("log".to_owned()),
        ..RestoreOptions::default()
    };
    let error = Box::pin(restore::run(
        &site.person(),
        &db(),
        &copy,
        &options,
        &|_| {},
    ))
    .await
    .expect_err("a refusal");
    assert!(
        error.describe().contains("db-data must keep its data"),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_restore_of_one_volume_keeps_the_image_of_the_others_and_names_a_typo() {
    let site = with_copy(Driver::Zfs).await;
    site.apply(&with_log()).await.expect("a second volume");
    let upgraded = AppSpec {
        image: protected("v2").image,
        ..with_log()
    };
    site.apply(&upgraded).await.expect("an upgrade");
    let point = site.points(&db(), PointKind::Upgrade).await.remove(0);
    let plan = async |into: &str| {
        let options = RestoreOptions {
            into: Some(into.to_owned()),
            ..RestoreOptions::default()
        };
        match Box::pin(restore::plan(&site.person(), &db(), &point, &options)).await {
            Ok((seen, plan)) => plan.describe_restore(&seen).concat(),
            Err(error) => error.describe(),
        }
    };
    let text = plan("log").await;
    assert!(
        text.contains("db-data keeps") && !text.contains("image") && !text.contains("--from"),
        "{text}"
    );
    assert!(plan("lgo").await.contains("has no volume \"lgo\""));
}
