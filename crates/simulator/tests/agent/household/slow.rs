//! Tests that slow reads make the agent slower, and neither stop it nor make it give a member or a process up.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use simulator::server::Fate;
use tokio::time::sleep;

use super::{Household, single};
use crate::site::{Site, play, seconds};

const LISTS: &str = "GET /1.0/instances?";

#[test]
fn a_household_starts_after_a_boot_although_each_read_is_slow() {
    play(async {
        let household = Household::of(3).await;
        for workload in household.serving().values() {
            assert!(household.site.control.write(workload, [1]));
        }
        household.site.disturb_all(LISTS, Fate::Late(seconds(8)));
        household.cut_site().await;
        household.until_back(seconds(180)).await;
    });
}

#[tokio::test(start_paused = true)]
async fn an_agent_with_slow_reads_keeps_its_role_and_repairs_apps() {
    let site = Site::with(&["web"]).await;
    let lead = site.fleet().await.lead_revision;
    site.disturb_all(LISTS, Fate::Late(seconds(8)));
    site.delete("web-g0").await;
    sleep(seconds(300)).await;
    assert_eq!(site.describe("web"), ["web-g1 v1"]);
    assert_eq!(site.fleet().await.lead_revision, lead);
}

#[tokio::test(start_paused = true)]
async fn slow_reads_count_neither_towards_the_failure_of_a_member_nor_towards_a_takeover() {
    for has_acting_agent in [false, true] {
        let site = Site::with(&[]).await;
        let (acting, lead) = (site.acting().await.member, site.fleet().await.lead_revision);
        let dead = if has_acting_agent {
            acting
        } else {
            site.other_than(&acting)
        };
        site.disturb_all(LISTS, Fate::Late(seconds(8)));
        sleep(seconds(40)).await;
        site.control.power_off(&dead);
        sleep(seconds(300)).await;
        assert_eq!(site.fleet().await.lead_revision, lead);
        assert!(!site.history().await.contains("is offline"));
        site.disturb(|_, _| Fate::Answered);
        sleep(seconds(70)).await;
        assert!(site.history().await.contains("is offline"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_cannot_read_loses_its_role_and_the_next_one_unpacks_no_image_again() {
    let Household { site, .. } = &Household::of(1).await;
    sleep(seconds(70)).await;
    let first = site.acting().await.name;
    let blind = first.clone();
    site.disturb(move |who, line| {
        if who == blind && line.starts_with(LISTS) {
            Fate::Late(seconds(3600))
        } else {
            Fate::Answered
        }
    });
    site.requests();
    sleep(seconds(300)).await;
    assert_ne!(site.acting().await.name, first);
    let requests = site.requests();
    assert!(requests.iter().any(|(who, line)| *who != first
        && line.starts_with("POST")
        && line.contains("/snapshots")));
    assert!(
        requests
            .iter()
            .all(|(_, line)| !line.contains("homelab-preload-"))
    );
}

#[test]
fn a_new_unit_gets_its_first_copy_although_the_others_are_always_late() {
    play(async {
        let Household { site, .. } = &Household::of(8).await;
        site.disturb_all(
            "GET /1.0/storage-pools/local/resources",
            Fate::Late(seconds(12)),
        );
        sleep(seconds(200)).await;
        site.apply(&single("new", "m1", "v1"))
            .await
            .expect("an app");
        sleep(seconds(90)).await;
        let fleet = site.fleet().await;
        let record = fleet.data_of(&Unit::App("new".to_owned()));
        assert!(record.is_some_and(|record| record.newest(PointKind::Copy).next().is_some()));
    });
}

#[test]
fn copies_do_not_pile_up_while_incus_is_slow() {
    play(async {
        let Household { site, .. } = &Household::of(8).await;
        site.disturb(|_, line| {
            if line.starts_with(LISTS) {
                Fate::Late(seconds(6))
            } else if line.starts_with("GET /1.0/storage-pools/local/resources") {
                Fate::Late(seconds(25))
            } else {
                Fate::Answered
            }
        });
        sleep(seconds(200)).await;
        let mut most = 0;
        for _ in 0..20 {
            sleep(seconds(10)).await;
            let fleet = site.fleet().await;
            let states = fleet.data.values().flat_map(|(_, record)| &record.standby);
            most = most.max(states.filter(|state| state.is_refreshing).count());
        }
        assert_eq!(most, 1);
    });
}
