//! Tests of `failover = "auto"`: the agents arm a lease, fail over without a person, and end their guards.

mod evacuation;
mod failover;
mod release;
mod setup;

use domain_fleet::unit::Unit;
use domain_protection::network_lease::outlook::outlook;
use domain_spec::app::{AppSpec, Placement};
use domain_spec::protection::{Failover, Standby};
use reconcile::snapshot;
use simulator::server::Driver;
use tokio::time::{Instant, sleep};

use crate::lan::add_nic;
use crate::site::{Site, seconds, spec};

fn db() -> Unit {
    Unit::App("db".to_owned())
}

/// Declares `db` on m1, with a standby on m2.
fn declared(image: &str, failover: Failover) -> AppSpec {
    let mut spec = spec("db", image);
    spec.placement = Some(Placement::on_member("m1"));
    spec.protection.standby = Some(Standby {
        member: Some("m2".to_owned()),
        failover,
        ..Standby::new(60)
    });
    add_nic(&mut spec);
    spec
}

async fn with_agents() -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.lan().add_agents_bridge();
    site.deploy("agent", "v1").await;
    site
}

/// Applies `db`, and waits until it would fail over by itself.
async fn arm(site: &Site) {
    site.apply(&declared("v1", Failover::Auto))
        .await
        .expect("an app");
    site.expect_armed().await;
}

async fn armed() -> Site {
    let site = with_agents().await;
    arm(&site).await;
    site
}

impl Site {
    /// Returns why `db` would not fail over by itself.
    async fn obstacle_to_failover(&self) -> Option<String> {
        let snapshot = snapshot::read_basic(&self.cluster).await.expect("a look");
        outlook(&snapshot.view("default"), &db()).err()
    }

    async fn expect_armed(&self) {
        let began = Instant::now();
        while let Some(obstacle) = self.obstacle_to_failover().await {
            assert!(began.elapsed() < seconds(180), "{obstacle}");
            sleep(seconds(3)).await;
        }
    }

    /// Returns the members on which `db` runs and is not cut off.
    fn serving_members(&self) -> Vec<String> {
        let mut all = self.instances_of("db");
        all.retain(|one| one.runs && !self.lan().is_cut_off(&one.member, &one.name));
        all.into_iter().map(|one| one.member).collect()
    }

    /// Waits for at most `time` seconds until `db` serves on exactly these members.
    async fn expect_serving(&self, members: &[&str], time: u64) {
        let began = Instant::now();
        while self.serving_members() != members {
            assert!(
                began.elapsed() < seconds(time),
                "{:?}",
                self.instances_of("db")
            );
            sleep(seconds(1)).await;
        }
    }

    /// Asserts in each of `time` seconds that `db` serves on exactly these members.
    async fn keep_serving(&self, members: &[&str], time: u64) {
        for second in 0..time {
            assert_eq!(self.serving_members(), members, "after {second} s");
            sleep(seconds(1)).await;
        }
    }
}
