//! Tests of the recovery on shared storage, and of what `status` and `what-if` say about a failure.

mod stacks;

use domain_protection::recovery::Outlook;
use domain_spec::app::{AppSpec, Placement, VolumeClass};
use reconcile::recovery::{self, FenceError};
use reconcile::snapshot;
use tokio::time::sleep;

use crate::site::{Site, play, seconds, spec};

/// Starts a site whose database has its data on the shared pool, and runs on m3.
async fn with_shared_db() -> Site {
    let site = Site::with(&[]).await;
    let mut db = AppSpec {
        placement: Some(Placement::on_member("m3")),
        ..spec("db", "v1")
    };
    for volume in db.volumes.values_mut() {
        (volume.class, volume.pool) = (VolumeClass::Replicated, Some("shared".to_owned()));
    }
    site.apply(&db).await.expect("an app");
    site
}

/// Confirms that a member is off. No machine answers the probe.
async fn fence(site: &Site, member: &str) -> Result<(), FenceError> {
    recovery::confirm(&site.person(), member, async |_| recovery::Answer::Nothing).await
}

async fn what_if(site: &Site, member: &str) -> Vec<String> {
    let snapshot = snapshot::read_basic(&site.cluster)
        .await
        .expect("a snapshot");
    let outlook = Outlook::of(&snapshot.view("default"), member);
    let apps = outlook.workloads.iter().filter(|(app, ..)| app != "agent");
    apps.map(|(_, name, fate)| format!("{name} {fate}"))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_database_on_shared_storage_restarts_only_after_the_confirmation() {
    let site = with_shared_db().await;
    assert!(site.control.write("db-g0", [7]));
    assert_eq!(
        what_if(&site, "m3").await,
        ["db-g0 restarts on m1 after `homelabctl fence-confirm`"]
    );
    site.control.power_off("m3");
    assert!(matches!(
        fence(&site, "m3").await,
        Err(FenceError::NotOffline(_))
    ));
    site.expect_quiet(900).await;
    site.expect_reported("run `homelabctl fence-confirm m3`, so that db can restart")
        .await;
    let answering =
        recovery::confirm(&site.person(), "m3", async |_| recovery::Answer::Refused).await;
    assert!(matches!(answering, Err(FenceError::Answers { .. })));

    fence(&site, "m3").await.expect("a confirmation");
    sleep(seconds(10)).await;
    assert_eq!(
        (site.describe("db"), site.member_of("db")),
        (vec!["db-g0 v1".to_owned()], "m1".to_owned())
    );
    assert_eq!(site.control.read("db-g0"), [[7].into()]);
    site.control.bring_back("m3");
    site.settles_within(80).await;
    sleep(seconds(60)).await;
    assert_eq!(site.member_of("db"), "m1");
    assert!(site.fleet().await.fences.is_empty());
    let history = site.history().await;
    let mut rest = history.as_str();
    for event in [
        "member m3: is offline",
        "member m3: is confirmed to be off",
        "app db: move db-g0 to m1",
        "member m3: is online again",
    ] {
        rest = rest
            .split_once(event)
            .unwrap_or_else(|| panic!("{event} is missing in {history}"))
            .1;
    }
}

#[tokio::test(start_paused = true)]
async fn a_confirmation_doesnt_count_for_the_next_outage() {
    let site = with_shared_db().await;
    site.hold("db", None).await;
    site.control.power_off("m3");
    sleep(seconds(60)).await;
    fence(&site, "m3").await.expect("a confirmation");
    // No agent sees the member between its two outages.
    site.control.bring_back("m3");
    site.control.cut_off("m3");
    site.unhold().await;
    site.expect_quiet(600).await;
    assert_eq!(site.member_of("db"), "m3");
}

#[tokio::test(start_paused = true)]
async fn a_database_with_a_local_disk_waits_for_its_fenced_member() {
    let site = Site::with(&["db"]).await;
    let home = site.member_of("db");
    assert_eq!(
        what_if(&site, &home).await,
        [format!("db-g0 waits: its disk is on {home}")]
    );
    site.control.power_off(&home);
    sleep(seconds(90)).await;
    fence(&site, &home).await.expect("a confirmation");
    site.expect_quiet(600).await;
    site.expect_reported(&format!("It waits: its disk is on {home}"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn what_if_names_the_member_that_the_agent_then_chooses() {
    let site = Site::with(&["web", "api"]).await;
    let home = site.member_of("web");
    let fates = what_if(&site, &home).await;
    site.control.power_off(&home);
    sleep(seconds(150)).await;
    let running = site
        .instances_of("web")
        .into_iter()
        .find(|one| one.runs)
        .expect("a replica");
    assert_eq!(
        fates,
        [
            format!("api-g0 stays on {}", site.member_of("api")),
            format!("web-g0 restarts on {}", running.member)
        ]
    );
}

#[test]
fn no_story_of_failures_moves_a_database_without_a_confirmation() {
    for seed in 0..12_u64 {
        play(async {
            let site = with_shared_db().await;
            let mut state = seed;
            for _ in 0..12 {
                state = state
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                let member = ["m1", "m2", "m3"][(state >> 33) as usize % 3];
                match (state >> 40) % 4 {
                    0 => site.control.power_off(member),
                    1 => site.control.cut_off(member),
                    _ => site.control.bring_back(member),
                }
                sleep(seconds((state >> 48) % 300)).await;
                assert_eq!(site.member_of("db"), "m3", "seed {seed}");
            }
        });
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_power_cut_of_the_site_nothing_is_created_again() {
    let site = Site::with(&["db", "web", "api", "wiki"]).await;
    let names = || ["agent", "db", "web", "api", "wiki"].map(|app| site.describe(app));
    let before = names();
    site.control
        .members()
        .iter()
        .for_each(|member| site.control.power_off(member));
    for member in site.control.members() {
        sleep(seconds(240)).await;
        site.control.bring_back(&member);
    }
    site.settles_within(120).await;
    assert_eq!(names(), before);
}
