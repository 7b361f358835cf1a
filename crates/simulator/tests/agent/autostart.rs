//! Tests that a boot starts only one generation of an exclusive app with `boot.autostart=true`.

use domain_spec::app::AppSpec;
use tokio::time::{sleep, timeout};

use crate::site::{Site, play, seconds, spec};

fn declare(image: &str, has_volume: bool) -> AppSpec {
    let mut db = spec("db", image);
    let autostart = ("boot.autostart".to_owned(), "true".to_owned());
    db.workload.config.extend([autostart]);
    db.volumes.retain(|_, _| has_volume);
    db
}

async fn cut_power(site: &Site) {
    let member = site.instances_of("db").remove(0).member;
    site.control.power_off(&member);
    sleep(seconds(5)).await;
    site.control.bring_back(&member);
}

#[test]
fn a_power_cut_during_an_upgrade_starts_only_the_new_generation() {
    for has_volume in [true, false] {
        play(async {
            let site = Site::bare(3).await;
            site.apply(&declare("v1", has_volume))
                .await
                .expect("an app");
            let mut upgrade = declare("v2", has_volume);
            upgrade.health.min_healthy_time = seconds(60);
            let _ = timeout(seconds(20), site.apply(&upgrade)).await;
            cut_power(&site).await;
            assert_eq!(site.describe("db"), ["db-g0 v1 off", "db-g1 v2"]);
        });
    }
}

#[test]
fn a_rollback_gives_the_old_generation_its_autostart_back() {
    for has_volume in [true, false] {
        play(async {
            let site = Site::bare(3).await;
            site.apply(&declare("v1", has_volume))
                .await
                .expect("an app");
            let broken = site.apply(&declare("ends", has_volume)).await;
            broken.expect_err("a rollback");
            site.power("db-g0", "stop").await;
            cut_power(&site).await;
            assert_eq!(site.describe("db"), ["db-g0 v1"]);
        });
    }
}
