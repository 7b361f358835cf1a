//! Tests of a unit whose standby's member stays away.

use domain_fleet::data::Activity;
use domain_fleet::data::point::PointKind;
use domain_spec::protection::Standby;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::{db, protected};
use crate::site::{Site, seconds};

/// Starts `db` on m1 with hourly copies. Its record 1 is in the copy on m2, and its record 2 in none.
async fn with_standby(members: usize, named: Option<&str>) -> Site {
    let site = Site::on_driver(members, Driver::Btrfs).await;
    let mut spec = protected("v1");
    spec.protection.standby = Some(Standby {
        member: named.map(str::to_owned),
        ..Standby::new(3600)
    });
    site.apply(&spec).await.expect("an app");
    site.write(1);
    site.deploy("agent", "v1").await;
    sleep(seconds(60)).await;
    assert_eq!(copies(&site), ["m2 [1]"]);
    site.write(2);
    site
}

fn copies(site: &Site) -> Vec<String> {
    let all = site.volumes_like("homelab.standby.").into_iter();
    let mut all = Vec::from_iter(all.map(|(records, member)| format!("{member} {records:?}")));
    all.sort();
    all
}

async fn failed_attempts(site: &Site) -> u32 {
    let fleet = site.fleet().await;
    let failures = &fleet.data_of(&db()).expect("a record").failures;
    failures.get(&Activity::Copy).map_or(0, |one| one.attempts)
}

#[tokio::test(start_paused = true)]
async fn the_copies_go_to_a_third_member_and_the_old_copy_is_deleted_after_its_return() {
    let site = with_standby(3, None).await;
    site.control.power_off("m2");
    sleep(seconds(110)).await;
    assert_eq!(copies(&site), ["m2 [1]"]);
    site.expect_in_status("The agent chooses another standby")
        .await;
    sleep(seconds(70)).await;
    assert_eq!(copies(&site), ["m2 [1]", "m3 [1, 2]"]);
    assert!(!site.history().await.contains("the copy has failed"));
    site.control.bring_back("m2");
    sleep(seconds(3700)).await;
    assert_eq!(copies(&site), ["m3 [1, 2]"]);
    assert_eq!(site.full_report().await.problems, []);
}

#[tokio::test(start_paused = true)]
async fn a_named_standby_gets_no_attempt_while_it_is_offline_and_a_copy_when_it_returns() {
    let site = with_standby(3, Some("m2")).await;
    site.control.power_off("m2");
    sleep(seconds(4000)).await;
    assert_eq!(failed_attempts(&site).await, 0);
    site.expect_in_status("change or remove `standby.member`")
        .await;
    site.control.bring_back("m2");
    sleep(seconds(60)).await;
    assert_eq!(copies(&site), ["m2 [1, 2]"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_member_replaces_no_standby_and_delays_no_copy_after_the_return() {
    let site = with_standby(3, None).await;
    let set = site.points(&db(), PointKind::Copy).await.remove(0).set;
    site.control.fill_pool("m3");
    site.control.power_off("m2");
    sleep(seconds(1200)).await;
    site.expect_in_status("no other member has room: the pool local on m3 is too full")
        .await;
    assert_eq!(failed_attempts(&site).await, 7);
    site.control.bring_back("m2");
    sleep(seconds(60)).await;
    assert_eq!(copies(&site), ["m2 [1, 2]"]);
    assert_eq!(site.points(&db(), PointKind::Copy).await[0].set, set);
}

#[tokio::test(start_paused = true)]
async fn the_new_standby_is_a_member_with_room() {
    let site = with_standby(4, None).await;
    site.control.fill_pool("m3");
    site.control.power_off("m2");
    sleep(seconds(180)).await;
    assert_eq!(copies(&site), ["m2 [1]", "m4 [1, 2]"]);
}

#[tokio::test(start_paused = true)]
async fn a_standby_gets_ten_minutes_after_its_shutdown_and_after_a_boot_of_the_site() {
    for is_site in [false, true] {
        let site = with_standby(3, None).await;
        if is_site {
            for member in ["m1", "m2", "m3"] {
                site.control.power_off(member);
            }
            sleep(seconds(3000)).await;
            site.control.bring_back("m1");
            site.control.bring_back("m3");
        } else {
            site.control.shut_down("m2");
        }
        sleep(seconds(540)).await;
        assert_eq!(copies(&site), ["m2 [1]"], "{is_site}");
        sleep(seconds(180)).await;
        assert_eq!(copies(&site), ["m2 [1]", "m3 [1, 2]"], "{is_site}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_old_copy_serves_a_failover_while_the_new_one_is_incomplete() {
    let site = with_standby(3, None).await;
    let refusal = Fate::Refused("input/output error");
    site.disturb_all("POST /1.0/storage-pools/local/volumes/custom?", refusal);
    site.control.power_off("m2");
    sleep(seconds(300)).await;
    assert!(failed_attempts(&site).await > 0);
    site.control.bring_back("m2");
    sleep(seconds(300)).await;
    site.control.power_off("m1");
    site.disturb(|_, _| Fate::Answered);
    site.fence("m1").await;
    sleep(seconds(60)).await;
    assert_eq!(site.running_db().expect("a failover").1, "m2");
    assert_eq!(site.records(), [1]);
}
