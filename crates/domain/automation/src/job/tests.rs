//! Tests of the declarations, schedules and scripts of jobs. The simulator's tests cover runs.

use domain_fleet::job::exec::Progress;
use domain_fleet::job::record::{Output, Run, RunRecord};
use domain_spec::app::declared::{Declared, DeclaredImage, DeclaredPlacement, SpecError};
use domain_spec::job::Schedule;
use domain_spec::job::declared::{DeclaredExec, DeclaredJob};
use domain_spec::value::given::Given;
use domain_spec::value::moment::{InZone, Moment};

const HOUR: i64 = 3_600_000;

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

fn container() -> DeclaredJob {
    let image = DeclaredImage {
        reference: known("postgres:17"),
        ..DeclaredImage::default()
    };
    DeclaredJob {
        container: Declared {
            name: known("dump"),
            image: Given::Known(image),
            ..Declared::default()
        },
        ..DeclaredJob::default()
    }
}

fn refusals(declared: &DeclaredJob) -> Vec<String> {
    match declared.spec() {
        Err(SpecError::Refused(issues)) => issues.into_iter().map(|issue| issue.summary).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn all_mistakes_of_a_job_are_reported_at_once() {
    let declared = DeclaredJob {
        exec: Given::Known(DeclaredExec {
            app: known("db"),
            command: Given::Known(vec![known("ls -l")]),
            user: known("postgres"),
        }),
        schedule: known("0 0 3 * * *"),
        timezone: known("Vienna"),
        timeout: known("30d"),
        triggers: Given::Known([("a".to_owned(), known("b"))].into()),
        ..container()
    };
    let expected = [
        "A job with `exec` can't have `image`",
        "The command is not valid",
        "The user is not valid",
        "`timezone` is not valid",
        "`schedule` is not valid",
        "`timeout` is not valid",
        "A job with `schedule` can't have `triggers`",
    ];
    assert_eq!(refusals(&declared), expected);
    assert_eq!(
        refusals(&DeclaredJob::default()),
        ["The job has nothing to run"]
    );
}

#[test]
fn a_schedule_needs_five_fields_and_a_day_that_exists() {
    for cron in [
        "30 3 * * *",
        "@daily",
        "*/15 8-18 * * MON-FRI",
        "0 0 29 2 *",
    ] {
        assert_eq!(Schedule::check(cron), Ok(()), "{cron}");
    }
    for cron in [
        "",
        "daily",
        "61 * * * *",
        "* * * *",
        "0 0 30 2 *",
        "@reboot",
    ] {
        assert!(Schedule::check(cron).is_err(), "{cron}");
    }
    assert_eq!(
        Schedule::check("30 24 * * *"),
        Err(r#"It is "30 24 * * *", and "24" is no hour from 0 to 23"#.to_owned())
    );
}

#[test]
fn only_what_runs_and_its_triggers_count_as_a_change() {
    let hash = |declared: DeclaredJob| declared.spec().expect("a spec").hash();
    let patient = DeclaredJob {
        timeout: known("2h"),
        schedule: known("@daily"),
        ..container()
    };
    let triggered = DeclaredJob {
        triggers: Given::Known([("version".to_owned(), known("2"))].into()),
        ..container()
    };
    assert_eq!(hash(patient), hash(container()));
    assert_ne!(hash(triggered), hash(container()));
}

#[test]
fn fixed_times_run_once_when_the_clocks_change_and_intervals_go_on() {
    // One hour ahead of UTC, and two hours from 01:00 UTC on day 10 to 01:00 UTC on day 20.
    let in_zone: InZone = |at, _| {
        let is_summer = (241 * HOUR..481 * HOUR).contains(&at.0);
        Some(Moment(at.0 + if is_summer { 2 * HOUR } else { HOUR }))
    };
    // All in half hours of UTC.
    for (cron, after, expected) in [
        ("30 2 * * *", 480, [482, 529, 577]),
        ("30 2 * * *", 960, [961, 1011, 1059]),
        // A late run in the repeated hour has made up for that night.
        ("30 2 * * *", 962, [1011, 1059, 1107]),
        ("30 * * * *", 960, [961, 963, 965]),
        // 1970 began with a Thursday.
        ("0 1 * * MON", 0, [192, 526, 862]),
    ] {
        let schedule = Schedule {
            cron: cron.to_owned(),
            timezone: String::new(),
            since: Moment(0),
        };
        let mut at = Moment(after * HOUR / 2);
        let found = expected.map(|_| {
            at = schedule.next_after(at, in_zone).expect("a time");
            at.0 * 2 / HOUR
        });
        assert_eq!(found, expected, "{cron} after {after}");
    }
}

#[test]
fn long_output_keeps_its_last_whole_lines() {
    let text = "ä line\n".repeat(Output::LIMIT);
    let output = Output::new(1, &text);
    assert!(output.is_truncated && output.text.len() <= Output::LIMIT);
    assert!(output.text.starts_with("ä line\n"));
    assert_eq!(Output::new(1, "a\nb").text, "a\nb");
}

#[test]
fn a_later_run_keeps_the_last_lines_of_the_runs_on_record() {
    let run = |number: u64| {
        let run = serde_json::json!({
            "number": number, "id": "", "trigger": "manual", "revision": 1, "hash": "", "instance": "", "by": "",
            "began_at": 0, "timeout_seconds": 1, "stage": { "ended": ["cancelled", 0] },
        });
        serde_json::from_value::<Run>(run).expect("a run")
    };
    let (mut record, mut output) = (RunRecord::default(), None);
    for number in 1..=30 {
        record = record.with_current(run(number));
        let text = format!("{}end of {number}\n", "a line\n".repeat(1000));
        // The clean-up of a run may happen twice.
        for _ in 0..2 {
            output = Some(Output::new(number, &text).after(output.as_ref(), &record));
        }
        record = record.finished();
    }
    assert!(record.all().map(|run| run.number).eq(21..=30));
    let output = output.expect("an output");
    assert!(output.all().map(|one| one.run).eq(20..=30));
    assert!(!output.is_truncated);
    for Output {
        run,
        text,
        is_truncated,
        ..
    } in &output.earlier
    {
        assert!(*is_truncated && text.len() <= Output::EARLIER_LIMIT);
        assert!(text.starts_with("a line\n") && text.ends_with(&format!("end of {run}\n")));
    }
}

#[test]
fn only_the_stderr_with_the_id_of_a_run_gives_its_exit_code() {
    let json = r#"{"number":1,"id":"17-4","trigger":"manual","revision":1,"hash":"","instance":"db-g0","by":"",
        "began_at":0,"timeout_seconds":1,"stage":"running"}"#;
    let run: Run = serde_json::from_str(json).expect("a run");
    for (stderr, progress) in [
        ("", Progress::Unknown),
        ("17-40\nexit 0\n", Progress::Unknown),
        ("17-4\n", Progress::Begun),
        ("17-4\nTerminated\nexit 143\n", Progress::Exited(143.into())),
    ] {
        assert_eq!(Progress::from_stderr(stderr, &run), progress, "{stderr:?}");
    }
}

#[test]
fn a_schedule_that_a_crontab_reads_otherwise_gets_a_warning_and_keeps_its_days() {
    // The days since Thursday, 1 January 1970.
    let days = |cron: &str| {
        let schedule = Schedule {
            cron: cron.to_owned(),
            timezone: "UTC".to_owned(),
            since: Moment(0),
        };
        let times = core::iter::successors(Some(Moment(0)), |at| {
            schedule.next_after(*at, |at, _| Some(at))
        });
        Vec::from_iter(times.skip(1).take(8).map(|at| at.0 / (24 * HOUR)))
    };
    let [written, both, same] = ["0 3 1-7 * */7", "0 3 1-7 * +*/7", "0 3 1-7 * 0-7/7"];
    let detail = Schedule::warning(written).expect("a warning").detail;
    assert!(detail.contains(both) && detail.contains(same), "{detail}");
    assert_eq!(days(written), [0, 1, 2, 3, 4, 5, 6, 10]);
    assert_eq!(days(same), days(written));
    assert_eq!(days(both)[..2], [3, 31]);
    assert!(Schedule::warning("0 3 */2 * MON").is_some());
    for clear in [both, same, "0 3 */2 * *", "*/5 3 1 * 1", "@daily"] {
        assert_eq!(Schedule::warning(clear), None, "{clear}");
    }
}

#[test]
fn the_checks_of_apps_call_a_job_a_job() {
    let mut job = container();
    job.container.name = known("An app name");
    job.container.stack = known("wiki");
    job.container.placement = Given::Known(DeclaredPlacement {
        member: known("m1"),
        ..DeclaredPlacement::default()
    });
    let Err(SpecError::Refused(issues)) = job.spec() else {
        panic!("the job is valid")
    };
    let text = String::from_iter(issues.iter().map(ToString::to_string));
    for part in [
        "job name",
        "\"An app name\"",
        "A job in a stack can't have a placement. The job runs",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
