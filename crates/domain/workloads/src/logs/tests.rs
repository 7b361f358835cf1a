//! Tests the marks and the times of a segment.

use domain_spec::app::place::Place;
use domain_spec::logs::{LogId, generation};
use domain_spec::value::moment::Moment;

use super::parse::{Content, entries, text};
use super::times::{Checkpoint, matching};
use crate::logs::{crash, hooks};

const LOG: &[u8] = b"\x1ehomelab start 10 web:1\none\r\n\r\npanic\x1ehomelab exit 30 > ended on error (3)\n\x1ehomelab start 40 web:1\ntwo\r\n";

#[test]
fn a_line_gets_the_time_of_the_next_checkpoint_or_mark() {
    let stale = Checkpoint::new(Moment(5), 31, b"another file");
    let times = format!(
        "{stale}{}damaged",
        Checkpoint::new(Moment(15), 29, &LOG[..29])
    );
    let all = entries(
        LOG,
        &matching(&times, LOG, Moment(0)..=Moment(50)),
        Moment(50),
    );
    assert_eq!(
        Vec::from_iter(all.iter().map(|one| one.at.0)),
        [10, 15, 30, 30, 30, 40, 50]
    );
}

#[test]
fn a_crash_has_only_the_lines_of_its_run() {
    let all = entries(LOG, &[], Moment(50));
    assert_eq!(
        text(crash::run(&all, Moment(9), Moment(31))),
        "one\n\npanic"
    );
    assert_eq!(crash::run(&all, Moment(39), Moment(60)), []);
}

#[test]
fn a_line_of_the_app_is_no_mark() {
    assert!(matches!(
        entries(b"\x1ehomelab start 1 web\r\n", &[], Moment(2))[0].content,
        Content::Line(_)
    ));
}

#[test]
fn the_name_of_an_image_stays_text_in_the_hook() {
    let (segment, lines) = hooks::render(
        &LogId::new("$(id)", "$(id)"),
        &Place::FIRST,
        3,
        "a';$(id)\nb",
    );
    assert_eq!(generation(&segment), Some(3));
    assert!(
        lines.contains("i=a____id__b;") && lines.matches('\'').count() == 4,
        "{lines}"
    );
}
