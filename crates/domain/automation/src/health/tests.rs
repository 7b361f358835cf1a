//! Tests how results become conditions, and which stored conditions count.

use domain_fleet::health::{Conditions, HealthReport, REPORT_KEY, Verdict, run_of};
use domain_fleet::observation::{ListedInstance, Power, Workload};
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::tally::{Outcome, Tally};

/// Feeds one result per second to a tally: `+` passes, `-` fails, `?` is unknown, and `>` is not forwarded. Returns the
/// first letter of the verdict after each result (`.` for none, `?` for unknown), and the number of changes.
fn verdicts(results: &str, starts_until: Option<i64>) -> (String, usize) {
    let mut tally = Tally::new(
        String::new(),
        starts_until.map(|at| Moment(at * 1000)),
        None,
    );
    let (mut verdicts, mut changes) = (String::new(), 0);
    for (second, result) in (0..).zip(results.chars()) {
        let why = format!("failure {second}");
        let outcome = match result {
            '+' => Outcome::Passed,
            '-' => Outcome::Failed(why),
            '>' => Outcome::NotForwarded(why),
            _ => Outcome::Unknown(why),
        };
        changes += usize::from(tally.record(outcome, Moment(second * 1000)));
        verdicts.push(match tally.condition().map(|one| one.verdict) {
            None => '.',
            Some(Verdict::Unknown) => '?',
            Some(Verdict::Misrouted) => 'm',
            Some(Verdict::Starting) => 's',
            Some(Verdict::Blocked) => 'b',
            Some(Verdict::Unhealthy) => 'u',
        });
    }
    (verdicts, changes)
}

#[test]
fn three_failures_make_a_workload_unhealthy_and_two_successes_healthy() {
    assert_eq!(verdicts("--+--+", None), ("......".to_owned(), 0));
    assert_eq!(verdicts("-----+-++", None), ("..uuuuuu.".to_owned(), 2));
}

#[test]
fn a_failure_of_the_agents_own_way_is_never_unhealthy() {
    assert_eq!(verdicts("?????+", None).0, "..???.");
    assert_eq!(verdicts("--?--?", None).0, "......");
}

#[test]
fn a_restarted_workload_is_starting_until_it_passes_or_its_deadline_ends() {
    assert_eq!(verdicts("------", Some(4)).0, "ssssuu");
    assert_eq!(verdicts("-+---", Some(100)).0, "s...u");
}

#[test]
fn an_endpoint_is_blocked_only_after_its_forward_could_be_written_again() {
    assert_eq!(verdicts(">>>+", None).0, ".mm.");
    assert_eq!(verdicts(">>>>+>>++", None).0, ".mmbbbbb.");
}

#[test]
fn a_flood_of_output_leaves_a_short_reason_with_the_time_of_the_first_failure() {
    let mut tally = Tally::new(String::new(), None, None);
    for second in 1..=3 {
        tally.record(Outcome::Failed("ä".repeat(10_000)), Moment(second));
    }
    let condition = tally.condition().expect("a condition");
    assert_eq!(
        (condition.since, condition.reason.chars().count()),
        (Moment(1), 240)
    );
}

#[test]
fn a_condition_counts_only_for_its_run_and_only_from_a_running_agent_of_the_member() {
    let workload = Workload::running("web-g0", Place::FIRST, Some("m1"));
    let stored = format!(
        r#"{{"agent":"agent-m1-g0","later":1,"checks":{{"web-g0":{{"verdict":"unhealthy","since":5,"reason":"","run":{:?}}}}},
            "endpoints":{{"web-g0":{{"verdict":"later","since":5,"reason":"","run":""}}}}}}"#,
        run_of(&workload)
    );
    let agent = ListedInstance {
        name: "agent-m1-g0".to_owned(),
        member: workload.member.clone(),
        power: Power::Running,
        config: Some([(REPORT_KEY.to_owned(), stored)].into()),
        healthy_since: None,
        started_at: String::new(),
        ever_started: true,
        ephemeral: false,
        description: String::new(),
    };
    let fails = |workload: &Workload, agent: &ListedInstance| {
        let reports = Vec::from_iter(HealthReport::read(agent));
        Conditions::of(core::slice::from_ref(workload), &reports).has_failure()
    };
    assert!(fails(&workload, &agent));
    for other in [
        Workload {
            started_at: "later".to_owned(),
            ..workload.clone()
        },
        Workload {
            healthy_since: Some(Moment(77)),
            ..workload.clone()
        },
        Workload {
            member: Some("m2".to_owned()),
            ..workload.clone()
        },
    ] {
        assert!(!fails(&other, &agent), "{other:?}");
    }
    for other in [
        ListedInstance {
            power: Power::Stopped,
            ..agent.clone()
        },
        ListedInstance {
            name: "copy".to_owned(),
            ..agent.clone()
        },
    ] {
        assert!(!fails(&workload, &other), "{other:?}");
    }
}
