//! Tests of a whole household, on an Incus whose requests cost what they cost in a lab. `make sim` plays larger ones.

mod forwards;
mod growth;
mod slow;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use domain_automation::maintenance::MemberWork;
use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_protection::network_lease::outlook::outlook;
use domain_spec::app::{AppSpec, AppType, Placement, Replicas};
use domain_spec::protection::{Failover, Protection, Standby};
use futures_util::future::join_all;
use reconcile::{clock, snapshot};
use simulator::server::{Driver, Fate};
use tokio::time::{Instant, sleep};

use crate::fixtures::declare;
use crate::fixtures::stacks::{self, apply_protected_stack};
use crate::lan::add_nic;
use crate::site::{ApplyOptions, Site, play, seconds};

/// The processor time of a start in the simulator, on each of its two cores.
const START: Duration = Duration::from_millis(700);

/// Returns the factor of the stories' deadlines, which is 2 in `make sim`.
fn scale() -> u32 {
    if crate::stride(2) == 1 { 2 } else { 1 }
}

fn protection(member: Option<&str>) -> Protection {
    let standby = Standby {
        member: member.map(str::to_owned),
        failover: Failover::Auto,
        ..Standby::new(60)
    };
    Protection {
        standby: Some(standby),
        ..Protection::default()
    }
}

fn single(name: &str, member: &str, image: &str) -> AppSpec {
    let mut spec = declare(name, AppType::GenericExclusive, Replicas::Count(1), image);
    spec.placement = Some(Placement::on_member(member));
    spec.health.min_healthy_time = seconds(2);
    spec.protection = protection(None);
    add_nic(&mut spec);
    spec
}

struct Household {
    site: Site,
    units: Vec<Unit>,
    apps: Vec<String>,
}

impl Household {
    /// Every second unit is a stack of two apps. Returns once all units are armed.
    async fn of(count: u32) -> Self {
        let site = Site::on_driver(3, Driver::Btrfs).await;
        site.lan().add_agents_bridge();
        let (mut units, mut specs) = (Vec::new(), Vec::new());
        for number in 0..count {
            let name = format!("u{number:02}");
            if number % 2 == 0 {
                specs.push(single(&name, &format!("m{}", number / 2 % 3 + 1), "v1"));
                units.push(Unit::App(name));
                continue;
            }
            let stack = apply_protected_stack(&site.cluster, &name, protection(None));
            stack.await.expect("a stack");
            specs.extend(["db", "web"].map(|app| AppSpec {
                stack: Some(name.clone()),
                ..stacks::app(&format!("{name}{app}"), AppType::GenericExclusive, "v1")
            }));
            units.push(Unit::Stack(name));
        }
        let apps = specs.iter().map(|spec| spec.name.clone()).collect();
        let provider = site.provider(None);
        let apply = |spec| Site::apply_in(provider.clone(), spec, ApplyOptions::default());
        for result in join_all(specs.into_iter().map(apply)).await {
            result.expect("an app");
        }
        site.deploy("agent", "v1").await;
        let household = Self { site, units, apps };
        household.until_armed(300).await;
        household
    }

    /// Like [`Self::of`]. Each app has the record 1 in its copy, and from now on requests cost time.
    async fn at_rest() -> Self {
        let household = Self::of(if scale() == 1 { 12 } else { 40 }).await;
        for workload in household.serving().values() {
            assert!(household.site.control.write(workload, [1]));
        }
        sleep(seconds(70)).await;
        household.site.control.charge_requests();
        household
    }

    async fn until_armed(&self, time: u64) {
        let began = Instant::now();
        loop {
            let snapshot = snapshot::read_basic(&self.site.cluster)
                .await
                .expect("a read");
            let view = snapshot.view("default");
            let obstacle = |unit| Some(format!("{unit}: {}", outlook(&view, unit).err()?));
            let obstacles = Vec::from_iter(self.units.iter().filter_map(obstacle));
            if obstacles.is_empty() {
                return;
            }
            assert!(began.elapsed() < seconds(time), "{obstacles:#?}");
            sleep(seconds(10)).await;
        }
    }

    /// Returns the workload of each app that runs and is not cut off. Panics if an app has two.
    fn serving(&self) -> BTreeMap<String, String> {
        let mut serving = BTreeMap::new();
        for one in self.site.instances() {
            if one.runs && one.app != "agent" && !self.site.lan().is_cut_off(&one.member, &one.name)
            {
                assert_eq!(serving.insert(one.app, one.name), None, "a second writer");
            }
        }
        serving
    }

    /// Waits until all apps serve with the record 1. Panics after `limit`.
    async fn until_back(&self, limit: Duration) {
        let began = Instant::now();
        while self.serving().len() < self.apps.len() {
            let serving = self.serving().len();
            assert!(
                began.elapsed() < limit,
                "{serving} of {} apps serve after {limit:?}",
                self.apps.len()
            );
            sleep(seconds(1)).await;
        }
        for workload in self.serving().values() {
            let volumes = self.site.control.read(workload);
            assert!(
                !volumes.is_empty() && volumes.iter().all(|one| one.contains(&1)),
                "{workload}"
            );
        }
    }

    /// Returns the time of each unit's newest copy, as an age.
    async fn ages_of_copies(&self) -> BTreeMap<&Unit, Duration> {
        let fleet = self.site.fleet().await;
        let age = |unit| {
            let newest = fleet.data_of(unit)?.newest(PointKind::Copy).next()?;
            Some((unit, clock::now().since(newest.at)))
        };
        self.units
            .iter()
            .map(|unit| age(unit).expect("a copy"))
            .collect()
    }

    async fn cut_site(&self) {
        let members = self.site.control.members();
        members
            .iter()
            .for_each(|member| self.site.control.power_off(member));
        sleep(seconds(120)).await;
        self.site.requests();
        members
            .iter()
            .for_each(|member| self.site.control.bring_back(member));
    }
}

#[test]
fn the_units_of_a_dead_member_are_back_within_a_minute_and_armed_after_its_return() {
    play(async {
        let household = Household::at_rest().await;
        let (site, before) = (&household.site, household.serving());
        let dead = site.acting().await.member;
        let lost = BTreeSet::from_iter(
            site.instances()
                .into_iter()
                .filter(|one| one.member == dead)
                .map(|one| one.app),
        );
        site.control.power_off(&dead);
        site.requests();
        household.until_back(seconds(60) * scale()).await;
        let mut lists = site.requests();
        lists.retain(|(_, line)| {
            line.contains("/local/volumes/custom?") && line.contains("recursion=1")
        });
        assert_eq!(lists.len(), 1, "all units share one list of all volumes");
        let mut after = household.serving();
        after.retain(|app, workload| !lost.contains(app) && before[app] != *workload);
        assert_eq!(
            after,
            BTreeMap::new(),
            "apps on other members were replaced"
        );

        // The units that have failed over, and those whose standby is dead, get copies on the third member.
        sleep(seconds(200)).await;
        let ages = household.ages_of_copies().await;
        assert!(
            ages.values().all(|age| *age < seconds(90) * scale()),
            "{ages:#?}"
        );
        site.control.bring_back(&dead);
        household.until_armed(180 * u64::from(scale())).await;
        household.until_back(Duration::ZERO).await;
    });
}

#[test]
fn a_stack_is_thawed_within_seconds_if_the_acting_agent_dies_during_its_snapshot() {
    play(async {
        let Household { site, .. } = &Household::of(6).await;
        let dead = site.acting().await.member;
        site.disturb(|_, line| {
            if line.starts_with("POST") && line.contains("/snapshots") {
                Fate::Late(seconds(2))
            } else {
                Fate::Answered
            }
        });
        let is_frozen = || {
            let all = site.instances();
            all.iter().any(|one| !one.runs && one.member != dead)
        };
        let began = Instant::now();
        while !is_frozen() {
            assert!(began.elapsed() < seconds(120), "no copy freezes a stack");
            sleep(Duration::from_millis(200)).await;
        }
        site.control.power_off(&dead);
        sleep(seconds(1)).await;
        assert!(is_frozen());
        // That member also led the database, and the election takes nine seconds.
        sleep(seconds(12)).await;
        assert!(!is_frozen());
    });
}

#[test]
fn the_preview_and_the_status_say_that_an_evacuation_suspends_all_automatic_failovers() {
    play(async {
        let Household { site, .. } = &Household::of(1).await;
        let read = async || snapshot::read(&site.cluster).await.expect("a snapshot");
        let before = read().await;
        let view = before.view(&site.cluster.project);
        let preview = MemberWork::Evacuation.describe(&view, &before.stored_volumes, "m3");
        let line = "can't fail over automatically until the evacuation ends: app u00";
        assert!(preview.concat().contains(line), "{preview:?}");

        let evacuate = serde_json::json!({ "action": "evacuate" });
        site.ask("POST /1.0/cluster/members/m3/state", evacuate)
            .await;
        sleep(seconds(130)).await;
        site.expect_in_status("m3 is evacuated, so too few agents")
            .await;
    });
}

#[test]
fn after_a_power_cut_of_the_site_all_apps_start_without_a_rollout_and_before_any_copy() {
    play(async {
        let household = Household::at_rest().await;
        let before = household.serving();
        household.cut_site().await;
        let plain = START * u32::try_from(household.apps.len()).expect("few apps");
        household.until_back(plain * 3 / 2 + seconds(30)).await;
        assert_eq!(household.serving(), before);
        let requests = household.site.requests();
        let is_start =
            |line: &str| line.starts_with("PUT /1.0/instances/u") && line.contains("/state");
        let starts = requests.iter().filter(|(_, line)| is_start(line));
        let until_last_start = requests.iter().scan(
            starts.count().min(household.apps.len()),
            |left, (_, line)| {
                *left = left
                    .checked_sub(usize::from(is_start(line)))
                    .filter(|left| *left > 0)?;
                Some(line)
            },
        );
        let others = Vec::from_iter(
            until_last_start
                .filter(|line| line.contains("/snapshots") || line.contains("/profiles/work.")),
        );
        assert_eq!(others, [""; 0]);
        household.until_armed(180).await;
    });
}

#[test]
fn at_rest_the_copies_are_on_time_and_spread_over_their_interval() {
    play(async {
        let household = Household::at_rest().await;
        for _ in 0..9 {
            sleep(seconds(20)).await;
            let ages = household.ages_of_copies().await;
            assert!(
                ages.values()
                    .all(|age| *age < seconds(70 + 10 * u64::from(scale()))),
                "{ages:#?}"
            );
        }
        let ages = household.ages_of_copies().await;
        let quarters = BTreeSet::from_iter(ages.values().map(|age| age.as_secs() / 15));
        assert!(quarters.len() >= 4, "{ages:#?}");
        assert_eq!(household.site.report().await.problems, []);
    });
}

#[test]
fn an_app_that_can_never_start_does_not_end_the_copies_of_the_others() {
    play(async {
        let household = Household::of(3).await;
        household.site.disturb_all(
            "PUT /1.0/instances/u00-g0/state",
            Fate::Refused("a device is missing"),
        );
        household.cut_site().await;
        sleep(seconds(120)).await;
        for _ in 0..20 {
            sleep(seconds(30)).await;
            let ages = household.ages_of_copies().await;
            assert!(
                household.units[1..]
                    .iter()
                    .all(|unit| ages[unit] < seconds(80)),
                "{ages:#?}"
            );
        }
        assert!(!household.serving().contains_key("u00"));
        household.site.expect_reported("a device is missing").await;
    });
}

#[test]
fn copies_go_on_while_a_unit_that_has_failed_over_is_on_trial() {
    play(async {
        let household = Household::of(0).await;
        let site = &household.site;
        for (name, member, standby, trial) in [("slow", "m1", "m2", 150), ("other", "m2", "m3", 2)]
        {
            let mut spec = single(name, member, "v1");
            spec.protection = protection(Some(standby));
            spec.health.min_healthy_time = seconds(trial);
            site.apply(&spec).await.expect("an app");
        }
        sleep(seconds(70)).await;
        site.control.power_off("m1");
        sleep(seconds(170)).await;
        let (fleet, other) = (site.fleet().await, Unit::App("other".to_owned()));
        assert!(fleet.switching_move("slow").is_some() && household.serving().contains_key("slow"));
        let record = fleet.data_of(&other).expect("a record");
        let newest = record.newest(PointKind::Copy).next().expect("a copy");
        assert!(clock::now().since(newest.at) < seconds(70));
    });
}
