//! Tests what moves, restores and work on a member announce.

use domain_automation::maintenance::MemberWork;
use domain_fleet::interruption;
use domain_protection::moves::{RestoreOptions, describe_declared};
use domain_workloads::power::Action;
use reconcile::protection::{catalog, restore};
use reconcile::snapshot;

use super::*;
use crate::fixtures::jobs;

const ERASES: &str = "This erases the root disk of db-g1 on m1";

async fn dry_run(site: &Site, to: &str) -> String {
    let planned = moves::dry_run(&site.cluster, &request(db(), to)).await;
    planned.expect("a plan").0.describe().join("\n")
}

#[tokio::test(start_paused = true)]
async fn a_move_names_the_root_disk_and_the_snapshots_that_it_deletes() {
    let (site, mut app) = (Site::with(&[]).await, pinned("db", "m1"));
    app.protection.snapshot_before_upgrade = Some(true);
    for image in ["v1", "v2"] {
        app.image = spec("db", image).image;
        site.apply(&app).await.expect("an app");
    }
    let catalog = catalog::read(&site.cluster, &db(), None).await;
    let point = &catalog.expect("a catalog").local[0];
    let snapshot = snapshot::read(&site.cluster).await.expect("a look");
    let (view, volumes) = (snapshot.view("default"), &snapshot.stored_volumes);
    let evacuation = MemberWork::Evacuation.describe(&view, volumes, "m1");
    for text in [dry_run(&site, "m2").await, evacuation.join("\n")] {
        assert!(text.contains(ERASES) && text.contains(&point.id), "{text}");
    }
    let declared = describe_declared(&view, volumes, &db(), "m2").join("\n");
    assert!(declared.contains(&point.id), "{declared}");
    let (seen, plan) = Box::pin(restore::plan(
        &site.person(),
        &db(),
        point,
        &RestoreOptions::default(),
    ))
    .await
    .expect("a plan");
    assert!(plan.describe_restore(&seen).join("\n").contains(ERASES));

    for member in ["m2", "m1"] {
        move_to(&site, db(), member).await.expect("a move");
    }
    assert!(!dry_run(&site, "m2").await.contains(&point.id));
}

#[tokio::test(start_paused = true)]
async fn work_on_a_member_names_the_apps_and_jobs_that_it_interrupts() {
    let site = Site::with(&[]).await;
    apply_stack(&site.cluster, "feeds").await.expect("a stack");
    site.apply(&app("db", AppType::GenericExclusive, "v1"))
        .await
        .expect("an app");
    let member = site.member_of("db");
    site.apply(&pinned("web", &member)).await.expect("an app");
    let dump = jobs::scheduled(jobs::stack_job("dump", 900, 0), "* * * * *");
    jobs::apply(&site.person(), &dump).await.expect("a job");
    sleep(seconds(120)).await;

    let snapshot = snapshot::read(&site.cluster).await.expect("a look");
    let view = snapshot.view("default");
    let describe = |rollout_record: MemberWork, member: &str| {
        rollout_record.describe(&view, &snapshot.stored_volumes, member)
    };
    let of_jobs = [
        "These jobs may miss their schedule: dump.",
        "These jobs are running, and may fail: dump.",
    ];
    let of_apps = [
        "These apps stop while Incus moves them: web.",
        "These apps are down until the member is online again, and don't fail over: db.",
    ];
    assert_eq!(
        describe(MemberWork::Evacuation, &member),
        [of_apps, of_jobs].concat()
    );
    assert_eq!(
        describe(MemberWork::Reboot, &member)[0],
        "These apps run only there, and are down meanwhile: db, web."
    );
    let removal = MemberWork::Removal {
        evacuates: true,
        is_forced: true,
    };
    let text = describe(removal, &member).join("\n");
    assert!(
        text.contains("volumes there: db.") && text.contains("root disk of db-g0"),
        "{text}"
    );
    assert_eq!(describe(removal, &site.other_than(&member)), [""; 0]);
    assert_eq!(
        domain_workloads::power::interruption::of_power(&view, &["db".to_owned()], Action::Stop),
        of_jobs
    );
    assert_eq!(
        interruption::running_work(&snapshot.fleet, "db"),
        [of_jobs[1]]
    );
}

#[tokio::test(start_paused = true)]
async fn an_upload_fails_if_a_move_has_begun_or_ended_meanwhile() {
    let site = with_db_on_m1().await;
    let read = async || snapshot::read_basic(&site.cluster).await.expect("a look");
    let workload = read().await.app("db").workloads.remove(0);
    let check = async || {
        domain_protection::moves::check_upload(&read().await.view("default"), "db", &workload)
    };
    assert_eq!(check().await, Ok(()));
    let (moved, during) = tokio::join!(move_to(&site, db(), "m2"), async {
        while site.fleet().await.moves.is_empty() {
            sleep(seconds(1) / 100).await;
        }
        check().await
    });
    moved.expect("a move");
    assert!(
        during
            .expect_err("a move")
            .contains("the move of app db has begun")
    );
    assert!(
        check()
            .await
            .expect_err("a move")
            .contains("db-g0 was replaced")
    );
}
