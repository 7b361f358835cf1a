//! Tests of the recovery of a stack on shared storage.

use domain_fleet::unit::Unit;
use domain_spec::app::{AppSpec, AppType, VolumeClass};
use domain_spec::protection::Protection;
use simulator::server::Fate;
use tokio::time::sleep;

use super::{fence, what_if};
use crate::fixtures::jobs;
use crate::fixtures::stacks::{app, apply_stack_in, names_in};
use crate::moves::move_to;
use crate::site::{Site, play, seconds};

const APPS: [&str; 3] = ["cache", "db", "web"];

fn db(image: &str) -> AppSpec {
    let mut db = app("db", AppType::GenericExclusive, image);
    for volume in db.volumes.values_mut() {
        (volume.class, volume.pool) = (VolumeClass::Replicated, Some("shared".to_owned()));
    }
    db
}

async fn apply_stack(site: &Site) {
    let (cluster, protection) = (site.provider(None), Protection::default());
    let applied = apply_stack_in(&cluster, "feeds", protection, false, Some("shared")).await;
    applied.expect("a stack");
}

/// Returns the site and the stack's member. `web` mounts only the stack's volume, and `cache` mounts none.
async fn with_stack(db: AppSpec) -> (Site, String) {
    let site = Site::with(&[]).await;
    apply_stack(&site).await;
    let [mut cache, web] = ["cache", "web"].map(|name| app(name, AppType::GenericStateless, "v1"));
    cache.stack_volumes.clear();
    for spec in [db, cache, web] {
        site.apply(&spec).await.expect("an app");
    }
    assert!(site.control.write("db-g0", [7]));
    let home = site.member_of("db");
    (site, home)
}

async fn fail(site: &Site, member: &str) {
    site.control.power_off(member);
    sleep(seconds(60)).await;
    fence(site, member).await.expect("a confirmation");
}

/// Asserts that each app runs once, on one member, and that `db` has its data. Returns that member.
fn expect_together(site: &Site) -> String {
    let running = |app| Vec::from_iter(site.instances_of(app).into_iter().filter(|one| one.runs));
    let db = running("db").pop().expect("a database");
    for app in APPS {
        let members = Vec::from_iter(running(app).into_iter().map(|one| one.member));
        assert_eq!(members, [db.member.as_str()], "{app}");
    }
    assert_eq!(site.control.read(&db.name), [[7].into(), [7].into()]);
    db.member
}

#[test]
fn a_stack_on_shared_storage_restarts_after_the_confirmation_and_can_move_back() {
    play(async {
        let (site, home) = with_stack(db("v1")).await;
        let fates = what_if(&site, &home).await;
        assert!(
            fates.iter().all(|fate| fate.ends_with("fence-confirm`")),
            "{fates:?}"
        );
        site.control.power_off(&home);
        sleep(seconds(600)).await;
        assert_eq!(site.member_of("db"), home);
        fence(&site, &home).await.expect("a confirmation");
        sleep(seconds(60)).await;
        let to = expect_together(&site);
        assert!(to != home && fates[1].contains(&to), "{fates:?}");
        let names = names_in(&site.cluster, "web-g0").await;
        assert!(names.iter().any(|line| line.contains(" db")), "{names:?}");

        site.control.bring_back(&home);
        site.settles_within(120).await;
        apply_stack(&site).await;
        site.apply(&db("v2")).await.expect("an upgrade");
        assert_eq!(expect_together(&site), to);
        let stack = Unit::Stack("feeds".to_owned());
        move_to(&site, stack, &home).await.expect("a move");
        assert_eq!(expect_together(&site), home);
    });
}

#[test]
fn a_stack_stays_together_if_its_member_returns_during_the_recovery() {
    play(async {
        let (site, home) = with_stack(db("v1")).await;
        site.disturb(|_, line| match line {
            _ if line.starts_with("POST /1.0/instances/web-g0?") => Fate::RequestLost,
            _ => Fate::Answered,
        });
        fail(&site, &home).await;
        sleep(seconds(30)).await;
        site.control.bring_back(&home);
        sleep(seconds(300)).await;
        assert_ne!(expect_together(&site), home);
    });
}

/// Incus starts no instance whose volume is attached to an instance on another member.
#[test]
fn an_interrupted_job_keeps_no_volume_of_its_stack_on_the_fenced_member() {
    play(async {
        let (site, home) = with_stack(db("v1")).await;
        let dump = jobs::scheduled(jobs::stack_job("dump", 900, 0), "*/10 * * * *");
        jobs::apply(&site.person(), &dump).await.expect("a job");
        while site.control.program_starts().is_empty() {
            sleep(seconds(5)).await;
        }
        let fates = what_if(&site, &home).await;
        assert!(!fates.iter().any(|one| one.contains("waits")), "{fates:?}");
        fail(&site, &home).await;
        sleep(seconds(90)).await;
        assert_ne!(expect_together(&site), home);
        assert_eq!(site.instances_of("dump"), []);
    });
}

#[test]
fn the_recovery_of_a_stack_repeats_no_failed_upgrade() {
    play(async {
        let (site, home) = with_stack(db("v1")).await;
        site.apply(&db("ends")).await.expect_err("a failure");
        fail(&site, &home).await;
        sleep(seconds(300)).await;
        assert_ne!(expect_together(&site), home);
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
    });
}

#[test]
fn a_stack_with_one_local_volume_waits_for_its_member() {
    play(async {
        let (site, home) = with_stack(app("db", AppType::GenericExclusive, "v1")).await;
        let reason = format!("db-g0 waits: its stack is on {home}");
        assert!(what_if(&site, &home).await.contains(&reason));
        fail(&site, &home).await;
        sleep(seconds(600)).await;
        assert_eq!(APPS.map(|app| site.member_of(app)), [home.as_str(); 3]);
    });
}
