//! Tests that an app doesn't fail over while its old member would start it again at the boot.

use domain_spec::app::AppSpec;
use domain_spec::protection::Protection;
use simulator::server::{Driver, Fate};
use tokio::time::{sleep, timeout};

use super::{protected, with_copy};
use crate::site::{Site, play, seconds};

/// Makes an apply fail to update the record of the copies.
fn refuse_data_records(site: &Site) {
    let mut has_published = false;
    site.disturb(move |who, line| {
        if who != "apply" || !line.starts_with("POST /1.0/profiles") {
            Fate::Answered
        } else if core::mem::replace(&mut has_published, true) {
            Fate::Refused("database or disk is full")
        } else {
            Fate::Answered
        }
    });
}

async fn lose_m1(site: &Site) {
    site.control.power_off("m1");
    site.fence("m1").await;
}

async fn expect_one_workload_after_the_boot(site: &Site, expected: &str) {
    sleep(seconds(120)).await;
    site.control.bring_back("m1");
    assert_eq!(site.describe("db"), [expected]);
}

#[test]
fn a_new_agent_does_not_fail_over_after_an_unfinished_destroy_of_the_old_one() {
    play(async {
        let site = with_copy(Driver::Btrfs).await;
        site.control.power_off("m3");
        sleep(seconds(60)).await;
        site.destroy("agent").await.expect_err("m3 is offline");
        site.control.bring_back("m3");
        sleep(seconds(30)).await;
        site.apply(&protected("v2")).await.expect("an upgrade");
        lose_m1(&site).await;
        site.deploy("agent", "v1").await;
        expect_one_workload_after_the_boot(&site, "db-g1 v2").await;
    });
}

#[test]
fn a_new_standby_does_not_fail_over_after_an_unfinished_removal_of_the_old_one() {
    play(async {
        let site = with_copy(Driver::Btrfs).await;
        let unprotected = AppSpec {
            protection: Protection::default(),
            ..protected("v1")
        };
        refuse_data_records(&site);
        let _ = site.apply(&unprotected).await;
        site.disturb(|_, _| Fate::Answered);
        sleep(seconds(120)).await;
        lose_m1(&site).await;
        let _ = timeout(seconds(60), site.apply(&protected("v1"))).await;
        expect_one_workload_after_the_boot(&site, "db-g0 v1").await;
    });
}
