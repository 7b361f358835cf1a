//! Tests the runs that an apply or a person makes.

use core::time::Duration;

use domain_fleet::job::record::Outcome;
use domain_spec::job::{Action, Exec, JobSpec};
use reconcile::context::deadline::Deadline;
use reconcile::job::JobError;
use simulator::server::Fate;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::run;
use crate::fixtures::jobs::job;
use crate::site::{Site, play, seconds, spec};

#[test]
fn an_apply_runs_a_job_once_for_each_declaration() {
    play(async {
        let site = Site::bare(3).await;
        let first = job("migrate", 5, 0);
        let patient = JobSpec {
            timeout_seconds: 7200,
            ..first.clone()
        };
        let triggered = JobSpec {
            triggers: [("version".to_owned(), "2".to_owned())].into(),
            ..first.clone()
        };
        for (spec, runs) in [
            (&first, 1),
            (&first, 1),
            (&patient, 1),
            (&triggered, 2),
            (&first, 3),
        ] {
            site.apply_job(spec).await.expect("a run");
            assert_eq!(site.job_starts().len(), runs);
            assert!(site.instances_of("migrate").is_empty());
        }
        site.destroy_job("migrate").await;
        site.apply_job(&first).await.expect("a new job");
        assert_eq!(site.job_starts().len(), 4);
    });
}

#[test]
fn a_failure_has_its_exit_code_and_output_and_is_a_problem_until_a_run_succeeds() {
    play(async {
        let site = Site::with(&[]).await;
        for runs in [1, 2] {
            let error = site
                .apply_job(&job("migrate", 5, 42))
                .await
                .expect_err("a failure");
            assert_eq!(
                error.to_string(),
                "job migrate has failed with exit code 42"
            );
            assert!(matches!(error, JobError::Failed { output, .. } if output == "the last line"));
            assert_eq!(site.job_starts().len(), runs);
        }
        site.expect_reported("Job migrate has failed with exit code 42")
            .await;
        site.apply_job(&job("migrate", 5, 0)).await.expect("a run");
        site.settles_within(0).await;
    });
}

#[test]
fn after_a_killed_apply_the_next_one_starts_no_second_run() {
    for milliseconds in (0..900).step_by(crate::stride(3) * 20).chain([10_000]) {
        play(async {
            let (site, spec) = (Site::bare(3).await, job("migrate", 30, 0));
            let killed = timeout(Duration::from_millis(milliseconds), site.apply_job(&spec)).await;
            assert!(killed.is_err());
            site.apply_job(&spec).await.expect("the same run");
            assert_eq!(site.job_starts().len(), 1, "killed after {milliseconds} ms");
            assert!(site.instances_of("migrate").is_empty());
        });
    }
}

#[test]
fn the_agent_ends_the_run_of_a_killed_apply_and_the_next_apply_accepts_it() {
    play(async {
        let (site, spec) = (Site::with(&[]).await, job("migrate", 30, 0));
        assert!(timeout(seconds(10), site.apply_job(&spec)).await.is_err());
        sleep(seconds(180)).await;
        assert!(site.instances_of("migrate").is_empty());
        site.apply_job(&spec).await.expect("a success");
        assert_eq!(site.job_starts().len(), 1);
    });
}

#[test]
fn the_failure_of_a_killed_applys_run_fails_the_apply_that_waits_for_it() {
    play(async {
        let (site, spec) = (Site::bare(3).await, job("migrate", 30, 7));
        assert!(timeout(seconds(10), site.apply_job(&spec)).await.is_err());
        site.apply_job(&spec).await.expect_err("the same failure");
        assert_eq!(site.job_starts().len(), 1);
    });
}

#[test]
fn a_run_is_stopped_at_its_timeout() {
    play(async {
        let site = Site::bare(3).await;
        let spec = JobSpec {
            timeout_seconds: 60,
            ..job("migrate", 900, 0)
        };
        let result = timeout(seconds(90), site.apply_job(&spec))
            .await
            .expect("an end");
        assert!(
            matches!(
                result,
                Err(JobError::Failed {
                    outcome: Outcome::TimedOut(60),
                    ..
                })
            ),
            "{result:?}"
        );
        assert!(site.instances_of("migrate").is_empty());
    });
}

#[test]
fn ctrl_c_before_the_start_leaves_no_run_behind() {
    play(async {
        let site = Site::bare(3).await;
        site.apply_job(&job("report", 1, 0)).await.expect("a run");
        let (ctrl_c, mut person) = (CancellationToken::new(), site.person());
        person.deadline = Deadline::new(ctrl_c.clone(), seconds(600));
        site.disturb(move |_, line| {
            if line.starts_with("POST /1.0/instances?") {
                ctrl_c.cancel();
            }
            Fate::Answered
        });
        let error = run(&person, "report").await.expect_err("no run");
        assert!(error.to_string().contains("before its start"), "{error}");
        assert_eq!(site.fleet().await.jobs["report"].runs.current, None);
        assert!(site.instances_of("report").is_empty());
        assert_eq!(site.job_starts().len(), 1);
    });
}

#[test]
fn a_person_stops_a_run_and_its_apply_fails() {
    play(async {
        let site = Site::bare(3).await;
        let (spec, person) = (job("report", 600, 0), site.person());
        let (applied, stopped) = tokio::join!(site.apply_job(&spec), async {
            sleep(seconds(30)).await;
            reconcile::job::stop(&person, "report").await
        });
        assert!(
            applied.is_err() && matches!(stopped, Ok(true)),
            "{stopped:?}"
        );
        let run = site.last_run("report").await;
        assert_eq!(run.outcome(), Some(&Outcome::Cancelled));
        assert!(site.instances_of("report").is_empty());
    });
}

#[test]
fn a_person_cannot_start_a_job_that_is_running() {
    play(async {
        let site = Site::bare(3).await;
        site.apply_job(&job("report", 30, 0)).await.expect("a run");
        let (first, second) = (site.person(), site.person());
        let (one, other) = tokio::join!(run(&first, "report"), async {
            sleep(seconds(10)).await;
            run(&second, "report").await
        });
        assert!(
            one.is_ok() && matches!(other, Err(JobError::Blocked { .. })),
            "{one:?} {other:?}"
        );
        assert_eq!(site.job_starts().len(), 2);
    });
}

#[test]
fn a_job_and_an_app_cannot_share_a_name() {
    play(async {
        let site = Site::bare(3).await;
        site.deploy("web", "v1").await;
        let error = site
            .apply_job(&job("web", 1, 0))
            .await
            .expect_err("a refusal");
        assert!(error.to_string().contains("already has an app"), "{error}");
        site.apply_job(&job("report", 1, 0)).await.expect("a run");
        let error = site
            .apply(&spec("report", "v1"))
            .await
            .expect_err("a refusal");
        assert!(error.to_string().contains("already has a job"), "{error}");

        // The agent must not take the workload of a destroyed job's successor for a leftover.
        site.destroy_job("report").await;
        site.deploy("report", "v1").await;
        site.deploy("agent", "v1").await;
        site.expect_quiet(120).await;
    });
}

fn dump_in_db() -> JobSpec {
    JobSpec {
        action: Action::Exec(Exec {
            app: "db".to_owned(),
            command: vec!["pg_dump".to_owned()],
            user: None,
        }),
        ..job("dump", 0, 0)
    }
}

#[test]
fn ctrl_c_ends_the_wait_for_a_freeze() {
    play(async {
        let site = Site::bare(3).await;
        site.deploy("db", "v1").await;
        site.disturb_all(
            "POST /1.0/instances/db-g0/exec",
            Fate::Refused("Instance is frozen"),
        );
        let (person, dump) = (site.person(), dump_in_db());
        let applying = timeout(seconds(40), crate::fixtures::jobs::apply(&person, &dump));
        let (ended, ()) = tokio::join!(applying, async {
            sleep(seconds(3)).await;
            person.deadline.stop.cancel();
        });
        // The simulator can't list the output of commands, so the error differs from the real one.
        assert!(matches!(ended, Ok(Err(_))), "{ended:?}");
    });
}

#[test]
fn a_command_waits_for_a_freeze_that_begins_at_the_same_moment() {
    play(async {
        let site = Site::bare(3).await;
        site.deploy("db", "v1").await;
        let dump = dump_in_db();
        let is_exec = |line: &str| line.starts_with("POST /1.0/instances/db-g0/exec");
        let mut is_frozen = false;
        site.disturb(move |_, line| {
            is_frozen ^= is_exec(line);
            if is_frozen && is_exec(line) {
                Fate::Refused("Instance is frozen")
            } else {
                Fate::Answered
            }
        });
        site.requests();
        // The simulator can't list the output of commands, so this tests only the start.
        let ended = timeout(seconds(8), site.apply_job(&dump)).await;
        let sent = site
            .requests()
            .into_iter()
            .filter(|(_, line)| is_exec(line));
        // The probe of the shell and the command are each sent twice.
        assert_eq!(sent.count(), 4, "{ended:?}");
    });
}

#[test]
fn a_run_during_a_shutdown_is_refused_with_the_remedy() {
    play(async {
        let site = Site::bare(3).await;
        site.deploy("agent", "v1").await;
        site.apply_job(&job("migrate", 1, 0)).await.expect("a job");
        Box::pin(reconcile::shutdown::prepare(&site.person()))
            .await
            .expect("a shutdown");
        let refusal = run(&site.person(), "migrate").await.expect_err("a refusal");
        assert!(
            refusal.to_string().contains("shutdown --cancel"),
            "{refusal}"
        );
    });
}

#[test]
fn a_run_succeeds_although_incus_is_still_cleaning_up_after_its_exit() {
    play(async {
        let site = Site::bare(3).await;
        let mut refusals = 0;
        site.disturb(move |_, line| {
            if line.starts_with("DELETE /1.0/instances/report-") && refusals < 3 {
                refusals += 1;
                Fate::Refused("Instance is running")
            } else {
                Fate::Answered
            }
        });
        site.apply_job(&job("report", 1, 0)).await.expect("a run");
        assert!(site.instances_of("report").is_empty());
    });
}
