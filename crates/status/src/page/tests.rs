//! Tests what the page says in each state, and that it shows foreign text only as text.

use super::text::{duration, spans};
use super::{Tone, render};
use crate::fixture::{after_read, status};
use crate::model::{AppState, DataCopy};
use crate::{AgentStatus, FleetStatus};

fn page(status: &AgentStatus, age: i64) -> String {
    render(status, after_read(age)).expect("a page")
}

fn fleet(status: &mut AgentStatus) -> &mut FleetStatus {
    status.fleet.as_mut().expect("a fleet")
}

#[test]
fn hostile_text_adds_no_markup() {
    let markup = |text: &str, has_error: bool| {
        let status = AgentStatus {
            read_error: has_error.then(|| text.to_owned()),
            ..status(text)
        };
        page(&status, 0)
            .matches(['<', '>', '"'])
            .collect::<String>()
    };
    for has_error in [false, true] {
        assert_eq!(
            markup("\"><script>`<img src=\"x\">`</script>", has_error),
            markup("a `b` c", has_error)
        );
    }
}

#[test]
fn only_http_urls_become_links() {
    let mut status = status("x");
    assert!(page(&status, 0).contains(r#"<a href="http://x">"#));
    fleet(&mut status).apps[0].endpoints[0].url = Some("javascript:alert(1)".to_owned());
    assert!(!page(&status, 0).contains("javascript:"));
}

#[test]
fn a_page_without_current_data_says_why_and_how_old_it_is() {
    let failed = AgentStatus {
        read_error: Some("no leader".to_owned()),
        ..status("m2")
    };
    for (page, texts) in [
        (
            page(&AgentStatus::default(), 0),
            ["The agent is starting.", "no data yet"],
        ),
        (
            page(&failed, 40),
            ["t read the cluster.</h1>", ">40 s ago<"],
        ),
        (
            page(&status("m2"), 200),
            ["has stopped reading the cluster.</h1>", ">3 min ago<"],
        ),
    ] {
        for text in texts
            .into_iter()
            .chain([r#"class="outdated""#, "unknown.svg"])
        {
            assert!(page.contains(text), "{text} is not in {page}");
        }
    }
    assert!(!page(&status("m2"), 90).contains("outdated"));
}

#[test]
fn the_worst_problem_sets_the_tone_of_the_page() {
    let mut status = status("web");
    let fleet = fleet(&mut status);
    fleet.problems[0].object = "app web".to_owned();
    for (state, tone) in [
        (AppState::Changing, Tone::Busy),
        (AppState::Degraded, Tone::Warning),
        (AppState::Held, Tone::Warning),
        (AppState::Down, Tone::Bad),
    ] {
        fleet.apps[0].state = state;
        assert_eq!(Tone::of_fleet(fleet), tone);
    }
    fleet.problems.clear();
    assert_eq!(Tone::of_fleet(fleet), Tone::Busy);
    fleet.changes.clear();
    assert_eq!(Tone::of_fleet(fleet), Tone::Good);
}

#[test]
fn a_long_list_shows_its_worst_item_before_the_fold() {
    let mut status = status("x");
    let overdue = fleet(&mut status).backups[0].clone();
    fleet(&mut status).copies = vec![
        DataCopy {
            is_overdue: false,
            ..overdue
        };
        10
    ];
    let page = page(&status, 0);
    let (visible, _) = page.split_once("<summary>5 others").expect("a fold");
    assert!(visible.contains(">overdue<"), "{visible}");
}

#[test]
fn a_copy_says_why_its_failover_is_not_automatic() {
    let page = page(&status("x"), 0);
    assert!(page.contains("no automatic failover now: x"), "{page}");
}

#[test]
fn a_sync_shows_its_state_and_its_applied_commit() {
    let page = page(&status("x"), 0);
    assert!(
        page.contains(">silent<") && page.contains("Applied <code>01234567</code>"),
        "{page}"
    );
}

#[test]
fn backticks_mark_code_only_in_pairs() {
    assert_eq!(
        spans("Run `a b`, not `c"),
        [("Run ", false), ("a b", true), (", not `c", false)]
    );
}

#[test]
fn durations_are_rounded_down() {
    let texts = [59, 60, 3599, 3600, 172_799, 172_800].map(duration);
    assert_eq!(texts, ["59 s", "1 min", "59 min", "1 h", "47 h", "2 days"]);
}

#[test]
fn the_page_has_stacks_and_bars_and_shows_a_change_once() {
    let mut status = status("x");
    let with_problem = page(&status, 0);
    for text in [
        "Stack x",
        r#"<meter max="100" value="30">"#,
        r#"id="problems""#,
    ] {
        assert!(with_problem.contains(text), "{text}");
    }
    fleet(&mut status).problems[0].is_change = true;
    assert!(!page(&status, 0).contains(r#"id="problems""#));
}
