//! Tests that an app waits for its NAS.

use domain_spec::app::share::{Protocol, Share};
use domain_spec::app::{AppSpec, Mount, MountSource};
use tokio::time::sleep;

use crate::site::{Site, seconds, spec};

const CAUSE: &str = "the share media (nas:/media) can't be mounted: nas doesn't answer";

fn with_share(app: &str) -> AppSpec {
    let share = Share {
        protocol: Protocol::Nfs,
        server: "nas".to_owned(),
        folder: "/media".to_owned(),
        version: None,
        owner: None,
        login: None,
        ignores_server_inodes: false,
    };
    let mount = Mount {
        source: MountSource::Share(share),
        path: "/media".to_owned(),
        read_only: false,
        shift: false,
        same_everywhere: true,
    };
    let mut spec = spec(app, "v1");
    spec.mounts.insert("media".to_owned(), mount);
    spec
}

#[tokio::test(start_paused = true)]
async fn an_app_whose_nas_is_off_at_a_boot_starts_when_the_nas_is_back() {
    for app in ["db", "web"] {
        let site = Site::with(&[]).await;
        site.apply(&with_share(app)).await.expect("an apply");
        let member = site.member_of(app);
        site.control.set_nas_reachable(false);
        site.control.power_off(&member);
        site.control.bring_back(&member);
        sleep(seconds(120)).await;
        for _ in 0..200 {
            let problems = format!("{:?}", site.report().await.problems);
            let is_named = problems.contains("waits for a share") && problems.contains(CAUSE);
            assert!(is_named, "{app}: {problems}");
            sleep(seconds(7)).await;
        }
        site.control.set_nas_reachable(true);
        site.settles_within(340).await;
        assert_eq!(site.describe(app), [format!("{app}-g0 v1")]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_apply_names_the_share_and_the_old_version_runs() {
    let site = Site::with(&["db", "web"]).await;
    site.control.set_nas_reachable(false);
    for app in ["db", "web"] {
        let error = site.apply(&with_share(app)).await.expect_err("a failure");
        assert!(format!("{error:?}").contains(CAUSE), "{error:?}");
        assert_eq!(site.describe(app), [format!("{app}-g0 v1")]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_with_a_share_that_a_person_has_stopped_stays_off() {
    let site = Site::with(&[]).await;
    site.apply(&with_share("db")).await.expect("an apply");
    site.power("db-g0", "stop").await;
    sleep(seconds(900)).await;
    assert_eq!(site.describe("db"), ["db-g0 v1 off"]);
}
