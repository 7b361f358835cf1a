//! Tests of snapshots, standby copies, failovers and restores.

mod absent_standby;
mod autostart;
mod backups;
mod blockers;
mod changes;
mod edited_files;
mod failover;
mod homes;
mod last_holders;
mod losses;
mod maintenance;
mod overlaps;
mod problems;
mod readiness;
mod reboots;
mod records;
mod reloads;
mod removal;
mod restore;
mod restore_test;
mod retired;
mod returning;
mod root_disk;
mod stuck;
mod switches;
mod upgrades;

use std::collections::BTreeSet;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::report::Report;
use domain_fleet::unit::Unit;
use domain_protection::report;
use domain_spec::app::{AppSpec, Placement};
use domain_spec::protection::{Protection, Standby};
use reconcile::protection::catalog;
use reconcile::recovery::{self, Answer};
use reconcile::status;
use simulator::server::Driver;
use tokio::time::sleep;

use crate::site::{Site, seconds, spec};

fn db() -> Unit {
    Unit::App("db".to_owned())
}

fn standby(member: Option<&str>) -> Protection {
    let standby = Standby {
        member: member.map(str::to_owned),
        ..Standby::new(60)
    };
    Protection {
        snapshot_before_upgrade: Some(true),
        standby: Some(standby),
        ..Protection::default()
    }
}

/// Declares `db` on m1, with a standby on m2.
fn protected(image: &str) -> AppSpec {
    AppSpec {
        placement: Some(Placement::on_member("m1")),
        protection: standby(Some("m2")),
        ..spec("db", image)
    }
}

/// Starts agents and `db`, whose record 1 is in a good copy.
async fn with_copy(driver: Driver) -> Site {
    let site = Site::on_driver(3, driver).await;
    site.deploy("agent", "v1").await;
    site.apply(&protected("v1")).await.expect("an app");
    site.write(1);
    sleep(seconds(70)).await;
    assert!(
        !site.points(&db(), PointKind::Copy).await.is_empty(),
        "{:#?}",
        site.full_report().await
    );
    site
}

impl Site {
    /// Returns the name and the member of the running `db`.
    fn running_db(&self) -> Option<(String, String)> {
        self.instances_of("db")
            .into_iter()
            .find(|one| one.runs)
            .map(|one| (one.name, one.member))
    }

    fn write(&self, record: u64) {
        assert!(
            self.running_db()
                .is_some_and(|(name, _)| self.control.write(&name, [record])),
            "{:?}",
            self.describe("db")
        );
    }

    fn records(&self) -> Vec<u64> {
        let (name, _) = self
            .running_db()
            .unwrap_or_else(|| panic!("db doesn't run: {:?}", self.describe("db")));
        let volumes: BTreeSet<_> = self.control.read(&name).into_iter().collect();
        assert_eq!(volumes.len(), 1, "the volumes differ: {volumes:?}");
        volumes.into_iter().flatten().collect()
    }

    /// Returns the points of a kind, newest first.
    async fn points(&self, unit: &Unit, kind: PointKind) -> Vec<Point> {
        let points = catalog::read(&self.cluster, unit, None)
            .await
            .expect("the points")
            .local;
        points
            .into_iter()
            .rev()
            .filter(|point| point.kind == kind)
            .collect()
    }

    /// Returns the report of `homelabctl status`.
    async fn full_report(&self) -> Report {
        let snapshot = status::read(&self.cluster).await.expect("a look");
        let mut all = self.report().await;
        report::add(
            &mut all,
            &snapshot.view("default"),
            &snapshot.volume_findings("default"),
            None,
        );
        all
    }

    pub(crate) async fn expect_in_status(&self, text: &str) {
        let report = format!("{:#?}", self.full_report().await);
        assert!(report.contains(text), "{text} is not in {report}");
    }

    /// Waits until Incus lists a member that is off as offline, and confirms that.
    pub(crate) async fn fence(&self, member: &str) {
        sleep(seconds(25)).await;
        recovery::confirm(&self.person(), member, async |_| Answer::Nothing)
            .await
            .expect("a confirmation");
    }

    /// Returns the records and the member of each volume whose name begins with `prefix`.
    fn volumes_like(&self, prefix: &str) -> Vec<(Vec<u64>, String)> {
        let all = self
            .control
            .stored_volumes()
            .into_iter()
            .filter(|one| one.name.starts_with(prefix));
        all.map(|one| (one.records.into_iter().collect(), one.member))
            .collect()
    }
}
