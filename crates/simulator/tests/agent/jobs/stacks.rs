//! Tests jobs together with the snapshots, moves and failovers of their stack.

use domain_fleet::data::point::PointKind;
use domain_fleet::store::entry::Kind;
use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use domain_spec::protection::{Failover, Protection, Standby};
use domain_workloads::power::Action;
use reconcile::protection::moves;
use simulator::server::{Driver, Fate};
use tokio::time::{Instant, sleep};

use super::store;
use crate::fixtures::jobs::{scheduled, stack_job};
use crate::fixtures::stacks::apply_protected_stack;
use crate::site::{Site, play, seconds};

fn feeds() -> Unit {
    Unit::Stack("feeds".to_owned())
}

async fn with_stack(protection: Protection) -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.lan().add_agents_bridge();
    site.deploy("agent", "v1").await;
    apply_protected_stack(&site.provider(None), "feeds", protection)
        .await
        .expect("a stack");
    site.apply(&store()).await.expect("an app");
    site
}

async fn with_armed_stack() -> Site {
    let standby = Standby {
        failover: Failover::Auto,
        ..Standby::new(60)
    };
    let protection = Protection {
        standby: Some(standby),
        ..Protection::default()
    };
    let site = with_stack(protection).await;
    sleep(seconds(90)).await;
    site
}

#[test]
fn the_snapshot_from_before_a_failed_migration_outlasts_further_attempts() {
    play(async {
        let protection = Protection {
            snapshot_before_upgrade: Some(true),
            ..Protection::default()
        };
        let site = with_stack(protection).await;
        for _ in 0..5 {
            site.apply_job(&stack_job("migrate", 2, 1))
                .await
                .expect_err("a failure");
        }
        let fleet = site.fleet().await;
        let data = fleet.data_of(&feeds()).expect("a record");
        let oldest = data.newest(PointKind::Upgrade).last().expect("a snapshot");
        assert!(oldest.at < site.job_starts()[0]);
        assert_eq!(data.before_upgrade.as_ref(), Some(&oldest.id));
    });
}

#[test]
fn a_stopped_stack_pauses_its_schedules_without_a_problem() {
    play(async {
        let (site, dump) = (
            with_stack(Protection::default()).await,
            stack_job("dump", 5, 0),
        );
        let power = async |action| {
            let person = site.person();
            Box::pin(reconcile::app::power::run(&person, "store", action))
                .await
                .expect("a change");
        };
        power(Action::Stop).await;
        site.apply_job(&scheduled(dump, "*/4 * * * *"))
            .await
            .expect("a schedule");
        sleep(seconds(600)).await;
        site.settles_within(0).await;
        assert_eq!(site.job_starts(), []);
        power(Action::Start).await;
        sleep(seconds(40)).await;
        assert!(!site.job_starts().is_empty());
    });
}

#[test]
fn a_move_refuses_during_a_run_and_later_runs_follow_the_stack() {
    play(async {
        let site = with_stack(Protection::default()).await;
        site.apply_job(&scheduled(stack_job("dump", 40, 0), "*/2 * * * *"))
            .await
            .expect("a schedule");
        let (from, person) = (site.member_of("store"), site.person());
        let request = Request {
            unit: feeds(),
            to: site.other_than(&from),
            from: None,
            replica: None,
            allow_stop: true,
            reason: String::new(),
        };
        while site.job_starts().is_empty() {
            sleep(seconds(1)).await;
        }
        let (plan, _) = Box::pin(moves::dry_run(&person.cluster, &request))
            .await
            .expect("a plan");
        assert!(
            format!("{:?}", plan.issues).contains("the run of job dump"),
            "{:?}",
            plan.issues
        );
        // The next time of the schedule comes during the move.
        sleep(seconds(117)).await;
        Box::pin(moves::run(&person, &request, &|_| {}))
            .await
            .expect("a move");
        sleep(seconds(170)).await;
        let members = site
            .control
            .program_starts()
            .into_iter()
            .map(|start| start.member);
        assert_eq!(
            Vec::from_iter(members),
            [from, request.to.clone(), request.to]
        );
    });
}

#[test]
fn a_job_is_cut_off_with_its_stack_and_delays_no_failover() {
    play(async {
        let site = with_armed_stack().await;
        site.apply_job(&scheduled(stack_job("dump", 900, 0), "* * * * *"))
            .await
            .expect("a schedule");
        while site.job_starts().is_empty() {
            sleep(seconds(1)).await;
        }
        let old = site.member_of("dump");
        assert!(!site.lan().is_cut_off(&old, "dump-g1"));
        site.control.cut_off(&old);
        sleep(seconds(18)).await;
        assert!(site.lan().is_cut_off(&old, "dump-g1"));
        sleep(seconds(120)).await;
        let starts = site.control.program_starts();
        assert!(
            matches!(&starts[..], [_, new] if new.member != old),
            "{starts:?}"
        );
        site.control.bring_back(&old);
        sleep(seconds(90)).await;
        assert_eq!(site.describe("dump"), ["dump-g2 v1"]);
        assert_eq!(site.describe("store"), ["store-g1 v1"]);
    });
}

#[test]
fn a_job_does_not_start_cut_off_while_its_agent_is_slow() {
    play(async {
        let (site, mut slow) = (with_armed_stack().await, None);
        // The agent adds the hook, and then finishes no read for 70 seconds.
        site.disturb(move |who, line| {
            let is_read = line.starts_with("GET");
            if who.starts_with("agent") && !is_read && line.contains("/instances/dump-g1") {
                slow.get_or_insert((who.to_owned(), Instant::now() + seconds(70)));
            }
            match &slow {
                Some((agent, end)) if agent == who && is_read && Instant::now() < *end => {
                    Fate::Late(*end - Instant::now())
                }
                _ => Fate::Answered,
            }
        });
        let (job, began) = (stack_job("dump", 20, 0), Instant::now());
        let applying = async { site.apply_job(&job).await.expect("a run") };
        let watching = async {
            while site.job_starts().is_empty() {
                sleep(seconds(1)).await;
            }
            assert!(!site.lan().is_cut_off(&site.member_of("dump"), "dump-g1"));
            assert!(began.elapsed() > seconds(70), "the agent was not slow");
        };
        tokio::join!(applying, watching);
    });
}

#[test]
fn unreadable_runs_of_a_job_block_its_stack() {
    play(async {
        let (site, profile) = (with_stack(Protection::default()).await, "runs.migrate.r900");
        site.apply_job(&stack_job("migrate", 2, 0))
            .await
            .expect("a run");
        site.store_record(profile, "user.homelab-ops.runs", &"later".into())
            .await;
        site.delete("store-g0").await;
        site.expect_quiet(120).await;
        site.expect_reported(profile).await;
        site.delete_record(profile).await;
        site.settles_within(120).await;
    });
}

#[test]
fn the_agent_ends_a_run_whose_last_record_was_deleted() {
    play(async {
        let site = with_stack(Protection::default()).await;
        site.apply_job(&stack_job("migrate", 2, 0))
            .await
            .expect("a run");
        let number = site.fleet().await.record_numbers[&(Kind::Runs, "migrate".to_owned())];
        site.delete_record(&format!("runs.migrate.r{number}")).await;
        assert_eq!(site.fleet().await.current_runs().count(), 1);
        sleep(seconds(110)).await;
        assert_eq!(site.fleet().await.current_runs().count(), 0);
        assert_eq!(site.job_starts().len(), 1);
    });
}
