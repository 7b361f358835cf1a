//! Tests how guards begin and end, and that the app keeps its network meanwhile.

use domain_fleet::observation::marks;
use domain_spec::app::root_disk::RootDisk;
use domain_spec::protection::Failover;
use tokio::join;

use super::{armed, db, declared, with_agents};
use crate::site::{Site, play};

/// Asserts that no kernel guards a card, and that no start of `db` would.
async fn expect_no_guard(site: &Site) {
    assert_eq!(site.lan().guards(), 0);
    let workload = site.ask("GET /1.0/instances/db-g0", ().into()).await;
    assert!(
        !workload.to_string().contains("homelab-lease"),
        "{workload}"
    );
}

#[test]
fn turning_the_failover_on_and_off_restarts_nothing_and_leaves_no_guard() {
    play(async {
        let site = with_agents().await;
        let [manual, auto] = [Failover::Manual, Failover::Auto].map(|one| declared("v1", one));
        site.apply(&manual).await.expect("an app");
        let before = site.instances_of("db");
        site.apply(&auto).await.expect("an automatic failover");
        join!(site.keep_serving(&["m1"], 90), site.expect_armed());
        assert_eq!(site.lan().guards(), 1);
        site.apply(&manual).await.expect("a manual failover");
        site.keep_serving(&["m1"], 60).await;
        expect_no_guard(&site).await;
        assert_eq!(site.instances_of("db"), before);
        assert_eq!(site.fleet().await.lease_members, [].into());
        site.expect_quiet(60).await;
    });
}

#[test]
fn destroying_the_agents_ends_all_guards() {
    play(async {
        let site = armed().await;
        let (destroyed, ()) = join!(site.destroy("agent"), site.keep_serving(&["m1"], 60));
        destroyed.expect("no agents");
        expect_no_guard(&site).await;
    });
}

#[test]
fn an_upgrade_of_the_agents_cuts_nothing_off() {
    play(async {
        let site = armed().await;
        join!(site.deploy("agent", "v2"), site.keep_serving(&["m1"], 120));
        site.expect_armed().await;
        site.control.power_off("m1");
        site.expect_serving(&["m2"], 60).await;
    });
}

#[test]
fn the_agent_of_a_new_member_passes_its_trial_and_becomes_a_voter() {
    play(async {
        let site = armed().await;
        site.control.add_member("m4");
        site.keep_serving(&["m1"], 90).await;
        assert!(
            site.describe("agent")
                .contains(&"agent-m4-g0 v1".to_owned()),
            "{:?}",
            site.describe("agent")
        );
        assert_eq!(site.fleet().await.holders[&db()].1.voters.0.len(), 4);
    });
}

#[test]
fn after_a_power_cut_of_the_site_the_app_answers_on_its_member() {
    play(async {
        let site = armed().await;
        let members = site.control.members();
        members.iter().for_each(|one| site.control.power_off(one));
        site.keep_serving(&[], 30).await;
        members.iter().for_each(|one| site.control.bring_back(one));
        site.expect_serving(&["m1"], 90).await;
        site.expect_armed().await;
    });
}

#[test]
fn without_a_table_on_its_member_the_app_keeps_running_and_stays_manual() {
    play(async {
        let site = with_agents().await;
        site.lan().remove_nft("m1");
        site.apply(&declared("v1", Failover::Auto))
            .await
            .expect("an app");
        site.keep_serving(&["m1"], 150).await;
        expect_no_guard(&site).await;
        let obstacle = site.obstacle_to_failover().await.expect("an obstacle");
        assert!(
            obstacle.contains("doesn't work on m1") && obstacle.contains("nft: not found"),
            "{obstacle}"
        );
        site.control.cut_off("m1");
        site.keep_serving(&["m1"], 90).await;
    });
}

#[test]
fn a_destroy_of_the_agents_names_the_copy_and_the_failover() {
    play(async {
        let site = armed().await;
        assert_eq!(
            domain_automation::agent::duties::ended_by_destroy(&*site.fleet().await),
            [
                "The standby copy of app db is no longer refreshed.",
                "The automatic failover of app db ends."
            ]
        );
    });
}

#[test]
fn the_record_of_a_destroyed_app_covers_no_successor_although_its_agent_is_stopped() {
    play(async {
        let site = armed().await;
        site.hold("agent", None).await;
        site.power("agent-m1-g0", "stop").await;
        site.destroy("db").await.expect("no app");
        assert_eq!(site.fleet().await.holders[&db()].1.workloads, [].into());
    });
}

#[test]
fn a_nic_that_an_edit_in_place_adds_is_guarded_from_its_first_start() {
    play(async {
        let site = with_agents().await;
        let mut machine = declared("v1", Failover::Auto);
        machine.root_disk = Some(RootDisk::default());
        site.apply(&machine).await.expect("a machine");
        site.expect_armed().await;
        site.control.add_bare_bridge("second");
        let nic = [("type", "nic"), ("network", "second")];
        let nic = nic.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let devices = &mut machine.workload.devices;
        devices.insert("eth1".to_owned(), nic.into());
        site.apply(&machine).await.expect("a second NIC");
        let mut running = site.control.live_instances("m1").into_iter();
        let started = running.find(|one| one.name == "db-g0").expect("db");
        let guarded = marks::guarded(&[("raw.lxc".to_owned(), started.raw_lxc)].into());
        assert_eq!(guarded.map(|macs| macs.len()), Some(2));
        site.expect_serving(&["m1"], 10).await;
        site.expect_armed().await;
        site.keep_serving(&["m1"], 30).await;
    });
}
