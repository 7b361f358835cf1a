//! Tests the runs that the agent makes.

use domain_fleet::job::record::Outcome;
use reconcile::clock;
use tokio::time::sleep;

use crate::fixtures::jobs::{job, scheduled};
use crate::site::{Site, play, seconds, set_clocks};

#[test]
fn a_job_runs_once_for_each_time_through_changes_of_the_acting_agent() {
    play(async {
        let site = Site::with(&[]).await;
        site.apply_job(&scheduled(job("dump", 100, 0), "*/3 * * * *"))
            .await
            .expect("a schedule");
        assert_eq!(site.job_starts(), []);
        // The first agent goes during a run, and the second one between two runs.
        for pause in [200, 270] {
            sleep(seconds(pause)).await;
            site.delete(&site.acting().await.name).await;
        }
        sleep(seconds(300)).await;
        let periods = Vec::from_iter(site.job_starts().iter().map(|at| at.0 / 180_000));
        assert_eq!(periods, Vec::from_iter(periods[0]..periods[0] + 4));
        assert!(
            site.last_run("dump")
                .await
                .outcome()
                .is_some_and(Outcome::is_success)
        );
    });
}

#[test]
fn a_nightly_job_runs_once_in_both_nights_in_which_the_clocks_change() {
    for (evening, expected) in [
        // Vienna skips 02:30 in this night, and has it twice in the other one.
        ("2027-03-28T00:50:00Z", "2027-03-28T01:00"),
        ("2027-10-31T00:20:00Z", "2027-10-31T00:30"),
    ] {
        play(async {
            let site = Site::bare(1).await;
            set_clocks(clock::parse(evening).expect("a time"));
            site.deploy("agent", "v1").await;
            site.apply_job(&scheduled(job("dump", 5, 0), "30 2 * * *"))
                .await
                .expect("a schedule");
            sleep(seconds(80 * 60)).await;
            assert_eq!(site.job_starts().len(), 1);
            let start = clock::rfc3339(site.last_run("dump").await.began_at);
            assert!(start.starts_with(expected), "{start}");
        });
    }
}

#[test]
fn a_wrong_clock_of_the_operator_adds_no_run_and_skips_none() {
    for hours in [-1, 1] {
        play(async {
            let site = Site::bare(1).await;
            clock::set_offset(hours * 3_600_000);
            site.apply_job(&scheduled(job("dump", 5, 0), "10 * * * *"))
                .await
                .expect("a schedule");
            clock::set_offset(0);
            site.deploy("agent", "v1").await;
            // The site's clock starts at a full hour.
            sleep(seconds(5 * 60)).await;
            assert_eq!(site.job_starts(), [], "{hours} h");
            sleep(seconds(6 * 60)).await;
            assert_eq!(site.job_starts().len(), 1, "{hours} h");
        });
    }
}

#[test]
fn after_an_outage_a_job_runs_once_and_its_missed_runs_are_reported() {
    play(async {
        let site = Site::with(&[]).await;
        site.apply_job(&scheduled(job("dump", 5, 0), "*/2 * * * *"))
            .await
            .expect("a schedule");
        site.hold("dump", None).await;
        sleep(seconds(500)).await;
        site.expect_reported("Job dump has missed a run").await;
        site.expect_reported("Job dump is on hold").await;
        site.unhold().await;
        sleep(seconds(60)).await;
        assert_eq!(site.job_starts().len(), 1);
        site.settles_within(0).await;
        let history = site.history().await;
        assert!(
            history.contains("job dump: has missed its time"),
            "{history}"
        );
    });
}

#[test]
fn a_slow_job_never_runs_twice_at_once() {
    play(async {
        let site = Site::with(&[]).await;
        site.apply_job(&scheduled(job("dump", 150, 1), "* * * * *"))
            .await
            .expect("a schedule");
        sleep(seconds(400)).await;
        let starts = site.job_starts();
        assert_eq!(starts.len(), 3);
        assert!(
            starts
                .windows(2)
                .all(|pair| pair[1].since(pair[0]) >= seconds(150)),
            "{starts:?}"
        );
        site.expect_reported("Job dump has failed with exit code 1")
            .await;
        site.destroy_job("dump").await;
        assert!(site.instances_of("dump").is_empty());
        sleep(seconds(120)).await;
        assert_eq!(site.job_starts().len(), 3);
    });
}

#[test]
fn no_run_begins_while_the_last_one_may_go_on_behind_a_pulled_cable() {
    play(async {
        let site = Site::with(&[]).await;
        site.apply_job(&scheduled(job("dump", 400, 0), "* * * * *"))
            .await
            .expect("a schedule");
        sleep(seconds(70)).await;
        let member = site.member_of("dump");
        site.control.cut_off(&member);
        sleep(seconds(200)).await;
        assert_eq!(site.job_starts().len(), 1);
        site.expect_reported(&format!("fence-confirm {member}"))
            .await;
        site.control.bring_back(&member);
        sleep(seconds(240)).await;
        assert_eq!(site.job_starts().len(), 2);
        assert!(
            site.last_run("dump")
                .await
                .outcome()
                .is_some_and(Outcome::is_success)
        );
    });
}

#[test]
fn a_power_cut_ends_a_run_and_no_boot_starts_it_again() {
    play(async {
        let site = Site::with(&[]).await;
        site.apply_job(&scheduled(job("dump", 200, 0), "*/10 * * * *"))
            .await
            .expect("a schedule");
        sleep(seconds(630)).await;
        crate::reboots::power_cycle(&site, &site.member_of("dump"), seconds(40)).await;
        sleep(seconds(180)).await;
        assert_eq!(site.job_starts().len(), 1);
        site.expect_reported("Job dump has no result").await;
        assert!(site.instances_of("dump").is_empty());
    });
}
