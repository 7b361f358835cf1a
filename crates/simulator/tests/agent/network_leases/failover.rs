//! Tests when the agents fail over by themselves, and when they don't.

use domain_spec::protection::Failover;
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use super::{armed, declared};
use crate::site::{Site, play, seconds};

#[test]
fn a_power_cut_fails_over_without_a_person_and_the_new_member_arms() {
    play(async {
        let site = armed().await;
        assert!(site.control.write("db-g0", [1]));
        sleep(seconds(70)).await;
        site.control.power_off("m1");
        site.expect_serving(&["m2"], 60).await;
        assert_eq!(site.control.read("db-g1"), [[1].into()]);
        site.control.bring_back("m1");
        site.keep_serving(&["m2"], 60).await;
        site.expect_armed().await;
        assert_eq!(site.lan().guards(), 1);
    });
}

#[test]
fn a_pulled_cable_cuts_the_old_workload_off_before_the_new_one_starts() {
    play(async {
        let site = armed().await;
        site.control.cut_off("m1");
        site.expect_serving(&[], 18).await;
        site.expect_serving(&["m2"], 60).await;
        assert_eq!(site.describe("db"), ["db-g0 v1", "db-g1 v1"]);
        site.control.bring_back("m1");
        site.keep_serving(&["m2"], 60).await;
        assert_eq!(site.describe("db"), ["db-g1 v1"]);
    });
}

#[test]
fn a_holder_that_is_still_heard_does_not_fail_over() {
    play(async {
        let site = armed().await;
        site.lan().keep_connected("m1");
        site.control.cut_off("m1");
        site.keep_serving(&["m1"], 120).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
    });
}

#[test]
fn an_app_on_hold_keeps_its_network_and_does_not_fail_over() {
    play(async {
        let site = armed().await;
        site.hold("db", None).await;
        sleep(seconds(5)).await;
        let obstacle = site.obstacle_to_failover().await.expect("an obstacle");
        assert!(obstacle.contains("homelabctl unhold db"), "{obstacle}");
        site.control.cut_off("m1");
        site.keep_serving(&["m1"], 120).await;
        assert_eq!(site.describe("db"), ["db-g0 v1"]);
    });
}

#[test]
fn a_failover_that_could_lose_more_than_max_loss_waits_for_a_person() {
    play(async {
        let site = armed().await;
        site.lan().keep_connected("m1");
        site.control.cut_off("m1");
        site.keep_serving(&["m1"], 300).await;
        site.control.power_off("m1");
        site.keep_serving(&[], 90).await;
        let report = format!("{:#?}", site.report().await);
        assert!(report.contains("fence-confirm m1"), "{report}");
    });
}

#[test]
fn a_new_generation_fails_over_only_once_it_is_guarded() {
    play(async {
        let site = armed().await;
        site.disturb(|who, line| {
            if who.starts_with("agent-m1") && line.starts_with("PATCH /1.0/instances/db-") {
                Fate::Held(seconds(3600))
            } else {
                Fate::Answered
            }
        });
        site.apply(&declared("v2", Failover::Auto))
            .await
            .expect("an upgrade");
        site.control.cut_off("m1");
        sleep(seconds(90)).await;
        assert_eq!(site.member_of("db"), "m1");
        let obstacle = site.obstacle_to_failover().await.expect("an obstacle");
        assert!(obstacle.contains("has not guarded db-g1"), "{obstacle}");
    });
}

#[test]
fn a_renamed_volume_fails_over_with_its_own_data() {
    play(async {
        let site = armed().await;
        assert!(site.control.write("db-g0", [1]));
        let mut spec = declared("v1", Failover::Auto);
        let volume = spec.volumes.remove("data").expect("a volume");
        spec.volumes.insert("files".to_owned(), volume);
        site.apply(&spec).await.expect("a rename");
        assert!(site.control.write("db-g1", [2]));
        sleep(seconds(130)).await;
        site.expect_armed().await;
        site.control.power_off("m1");
        site.expect_serving(&["m2"], 60).await;
        let data = site.control.read_volume("db-g2", "db-files");
        assert_eq!(data, Some([2].into()));
    });
}

#[test]
fn a_unit_fails_over_to_the_standby_that_has_replaced_a_dead_one() {
    for members in [3, 5] {
        play(async {
            let site = Site::on_driver(members, Driver::Btrfs).await;
            site.lan().add_agents_bridge();
            site.deploy("agent", "v1").await;
            let mut spec = declared("v1", Failover::Auto);
            spec.protection.standby.as_mut().expect("a standby").member = None;
            site.apply(&spec).await.expect("an app");
            site.expect_armed().await;
            site.control.power_off("m2");
            assert!(site.control.write("db-g0", [1]));
            site.keep_serving(&["m1"], 180).await;
            // Only a cluster of five could lose a second member.
            if members == 5 {
                site.expect_armed().await;
            }
            site.control.bring_back("m2");
            site.keep_serving(&["m1"], 30).await;
            site.expect_armed().await;
            site.control.power_off("m1");
            site.expect_serving(&["m3"], 60).await;
            assert_eq!(site.control.read("db-g1"), [[1].into()]);
        });
    }
}
