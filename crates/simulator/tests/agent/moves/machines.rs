//! Tests moves of virtual machines with `live_migration`.

use std::collections::BTreeMap;

use domain_spec::app::{Kind, Replicas};
use domain_workloads::power::Action;
use incus::image;
use reconcile::app::power;

use super::*;

/// Starts a site with the exclusive virtual machine `web` on m1.
pub(super) async fn with_machine() -> (Site, AppSpec) {
    let site = Site::with(&[]).await;
    add_disk_image(&site).await;
    let mut vm = AppSpec {
        r#type: AppType::GenericExclusive,
        image: spec("web", "disk").image,
        ..pinned("web", "m1")
    };
    (vm.workload.kind, vm.live_migration, vm.replicas) = (Kind::Vm, true, Replicas::Count(1));
    site.apply(&vm).await.expect("an app");
    (site, vm)
}

/// Gives the cluster the image `disk` for virtual machines.
pub(crate) async fn add_disk_image(site: &Site) {
    let client = &site.cluster.client;
    let disk = client
        .finish(image::upload(
            "default",
            crate::archive::archive(&[], "rootfs.img").into(),
            &BTreeMap::new(),
        ))
        .await
        .expect("an image");
    let fingerprint = disk.metadata["fingerprint"]
        .as_str()
        .expect("a fingerprint");
    client
        .send(image::create_alias("default", "disk", fingerprint))
        .await
        .expect("an alias");
}

#[tokio::test(start_paused = true)]
async fn a_virtual_machine_with_live_migration_moves_while_it_runs() {
    let (site, _) = with_machine().await;
    site.requests();
    move_to(&site, Unit::App("web".to_owned()), "m2")
        .await
        .expect("a move");
    assert_eq!(
        (site.describe("web"), site.member_of("web")),
        (vec!["web-g0 disk".to_owned()], "m2".to_owned())
    );
    assert!(
        site.requests()
            .iter()
            .all(|(_, line)| !line.starts_with("PUT"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_stopped_virtual_machine_moves_with_its_root_disk() {
    let ((site, _), web) = (with_machine().await, Unit::App("web".to_owned()));
    let expect = |member: &str, runs: bool| {
        let found = site.instances_of("web");
        let found = Vec::from_iter(found.iter().map(|one| (&*one.name, &*one.member, one.runs)));
        assert_eq!(found, [("web-g0", member, runs)]);
    };
    site.power("web-g0", "stop").await;
    let (plan, _) = moves::dry_run(&site.cluster, &request(web.clone(), "m2"))
        .await
        .expect("a plan");
    assert_eq!(
        plan.describe(),
        ["Workload web-g0 on m1 migrates to m2 with its root disk while it is off."]
    );
    move_to(&site, web.clone(), "m2").await.expect("a move");
    expect("m2", true);

    Box::pin(power::run(&site.person(), "web", Action::Stop))
        .await
        .expect("a stop");
    move_to(&site, web, "m3").await.expect("a move");
    expect("m3", false);
}
