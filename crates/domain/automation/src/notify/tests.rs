//! Tests the choice and the words of notifications.

use core::time::Duration;

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::store::history::{Author, EventKind};
use domain_fleet::store::notify::NotifyRecord;
use domain_spec::agent::receiver::{DeclaredReceiver, Format, Receiver};
use domain_spec::app::secret::Secret;
use domain_spec::value::given::Given;
use domain_spec::value::moment::Moment;

use super::*;

const MINUTE: Duration = Duration::from_secs(60);

fn app(number: usize) -> (Finding, Duration) {
    (
        Finding::new(format!("App a{number} is down"), "Wait.")
            .about(Object::App(format!("a{number}"))),
        MINUTE,
    )
}

fn member() -> (Finding, Duration) {
    (
        Finding::new("Member m2 is not online", "Check its power.")
            .about(Object::Member("m2".to_owned())),
        MINUTE,
    )
}

/// An acting agent with a pass every ten seconds.
#[derive(Default)]
struct Agent {
    tracker: Tracker,
    record: NotifyRecord,
    news: News,
    seconds: u64,
    is_receiver_down: bool,
}

impl Agent {
    fn now(&self) -> Moment {
        Moment(0).plus(Duration::from_secs(self.seconds))
    }

    /// Returns the messages that are delivered while the fleet has `problems`.
    fn run(
        &mut self,
        seconds: u64,
        problems: impl IntoIterator<Item = (Finding, Duration)>,
    ) -> Vec<Message> {
        self.news.problems = problems.into_iter().collect();
        let mut sent = Vec::new();
        for _ in 0..seconds / 10 {
            let now = self.now();
            let (message, next) = self.tracker.next(
                &self.record,
                &self.news,
                Duration::from_secs(self.seconds),
                now,
            );
            if message.is_some() && self.is_receiver_down {
                self.record = self.record.clone().with_failure("no answer", now);
            } else {
                self.record = next;
                sent.extend(message);
            }
            self.seconds += 10;
        }
        sent
    }
}

fn titles(messages: &[Message]) -> Vec<&str> {
    messages
        .iter()
        .map(|message| message.title.as_str())
        .collect()
}

#[test]
fn a_power_cut_with_ten_apps_is_one_message_and_its_end_is_another() {
    let mut agent = Agent::default();
    assert_eq!(agent.run(30, (0..3).map(app)), []);
    let sent = agent.run(100, [member()].into_iter().chain((0..10).map(app)));
    assert_eq!(
        titles(&sent),
        ["Member m2 is not online, and 10 more problems"]
    );
    assert!(
        sent[0]
            .text
            .starts_with("Check its power.\n- App a0 is down.")
    );
    assert_eq!(agent.run(3600, [member(), app(9)]), []);
    assert_eq!(
        titles(&agent.run(600, [])),
        ["Everything is as declared again"]
    );
    let counter = agent.record.counter;
    assert_eq!(
        (agent.run(3600, []), agent.record.counter),
        (vec![], counter)
    );
}

#[test]
fn a_short_problem_and_a_rollout_cause_no_message() {
    let mut agent = Agent::default();
    assert_eq!([agent.run(50, [app(0)]), agent.run(70, [])].concat(), []);
    let in_rollout = (app(0).0, 30 * MINUTE);
    assert_eq!(
        [
            agent.run(900, [in_rollout]),
            agent.run(20, [app(0)]),
            agent.run(70, [])
        ]
        .concat(),
        []
    );
}

#[test]
fn a_lasting_problem_hides_neither_another_one_nor_its_end() {
    let mut agent = Agent::default();
    agent.run(100, [member(), app(0)]);
    agent.run(100, [member()]);
    assert_eq!(
        titles(&agent.run(100, [member(), app(0)])),
        ["App a0 is down"]
    );
    let sent = agent.run(600, [member()]);
    assert_eq!(
        (titles(&sent), sent[0].text.as_str()),
        (
            vec!["A problem is over, and 1 remains"],
            "Resolved: App a0 is down."
        )
    );
}

#[test]
fn the_failure_of_a_member_and_its_automatic_failovers_are_one_message() {
    let mut agent = Agent::default();
    agent.news.is_failing_over = true;
    let reason = format!("{} the rescue volume", "lost ".repeat(50));
    for subject in ["stack feeds", "app proxy"] {
        assert_eq!(agent.run(70, [member(), app(0)]), []);
        let author = Author {
            name: "agent".to_owned(),
            at: agent.now(),
        };
        let mut event = author.event(EventKind::Failover, subject, "has failed over");
        event.reason = Some(reason.clone());
        agent.news.events.push(event);
    }
    agent.news.is_failing_over = false;
    let sent = agent.run(600, [member()]);
    let [Message { title, text, .. }] = &sent[..] else {
        panic!("{sent:#?}");
    };
    assert!(title.starts_with("Stack feeds has failed over"), "{title}");
    for part in [
        "App proxy has failed over",
        &reason,
        "Member m2 is not online",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert_eq!(
        titles(&agent.run(100, [])),
        ["Everything is as declared again"]
    );
}

#[test]
fn a_failover_that_does_not_come_delays_the_message_by_two_minutes() {
    let mut agent = Agent::default();
    agent.news.is_failing_over = true;
    assert_eq!(agent.run(180, [member()]), []);
    assert_eq!(
        titles(&agent.run(10, [member()])),
        ["Member m2 is not online"]
    );
}

#[test]
fn a_new_acting_agent_repeats_nothing_and_reports_the_end() {
    let mut agent = Agent::default();
    agent.news.events.push(
        Author {
            name: "agent".to_owned(),
            at: agent.now(),
        }
        .event(EventKind::Failover, "app db", "has failed over"),
    );
    assert_eq!(
        titles(&agent.run(100, [app(0)])),
        ["App db has failed over", "App a0 is down"]
    );
    agent.tracker = Tracker::default();
    agent.record = serde_json::from_value(serde_json::json!(agent.record)).expect("a record");
    assert_eq!(agent.run(600, [app(0)]), []);
    assert_eq!(agent.run(100, []).len(), 1);
}

#[test]
fn a_receiver_that_returns_gets_only_the_current_problems() {
    let mut agent = Agent {
        is_receiver_down: true,
        ..Agent::default()
    };
    agent.run(600, [app(0), app(1)]);
    let counter = agent.record.counter;
    agent.run(600, [app(1)]);
    assert!(agent.record.finding().is_some() && agent.record.counter == counter);
    agent.is_receiver_down = false;
    assert_eq!(titles(&agent.run(600, [app(1)])), ["App a1 is down"]);
    assert_eq!(agent.record.finding(), None);
}

#[test]
fn a_flapping_app_is_reported_at_most_twelve_times_a_day() {
    for period in [20, 40, 80, 130, 300, 1000, 3600, 4 * 3600, 7 * 3600] {
        let mut agent = Agent::default();
        let mut count = 0;
        while agent.seconds < 24 * 3600 {
            count += agent.run(period, [app(0)]).len() + agent.run(period, []).len();
        }
        assert!(
            (1..=12).contains(&count),
            "{count} messages with a period of {period} s"
        );
        agent.run(7 * 3600, []);
        assert!(agent.record.incidents.is_empty());
    }
}

#[test]
fn a_new_receiver_starts_without_the_past() {
    let old = NotifyRecord {
        version: 1,
        counter: 7,
        ..NotifyRecord::default()
    };
    let mut agent = Agent {
        record: NotifyRecord::newest([&old], 2, Moment(5000)),
        seconds: 10,
        ..Agent::default()
    };
    agent.news.events.push(
        Author {
            name: "agent".to_owned(),
            at: Moment(1000),
        }
        .event(EventKind::Reboot, "member m1", "has rebooted"),
    );
    assert_eq!((agent.run(60, []), agent.record.counter), (vec![], 1));
}

#[test]
fn foreign_text_stays_text_and_output_stays_out_in_every_format() {
    let (mut finding, _) = app(0);
    finding.summary = "Ä\r\nx-evil: =?utf-8?b?AA?=".to_owned();
    finding.reason =
        Some("<!channel> @everyone [a](b): the health command ended with 1: hunter2".to_owned());
    let message = Message::problems([&finding].into_iter(), None);
    let [json, ntfy, slack] =
        [Format::Json, Format::Ntfy, Format::Slack].map(|format| message.payload(format));
    assert!(!format!("{json:?}{ntfy:?}{slack:?}").contains("hunter2"));
    assert!(
        json.body.contains(r#""object":"app a0""#) && json.body.contains(r#""kind":"problem""#)
    );
    assert!(
        ntfy.headers
            .contains(&("title", "?  x-evil: = ?utf-8?b?AA?=".to_owned())),
        "{ntfy:?}"
    );
    assert!(
        slack
            .body
            .contains("&lt;!channel&gt; @\u{200b}everyone [a]\u{200b}(b)"),
        "{slack:?}"
    );
}

#[test]
fn a_message_about_a_thousand_problems_fits_every_service() {
    let problems = Vec::from_iter((0..1000).map(|number| app(number).0));
    let body = Message::problems(problems.iter(), None)
        .payload(Format::Slack)
        .body;
    assert!(
        body.len() < 2000 && body.contains("999 more problems") && body.contains("lists the rest"),
        "{body}"
    );
}

fn secret(text: &str) -> Given<Secret> {
    Given::Known(Secret::new(text))
}

#[test]
fn the_host_chooses_the_format_and_the_receiver_survives_storing() {
    for (url, format) in [
        ("https://ntfy.sh/a", Format::Ntfy),
        ("https://hooks.slack.com:443/a", Format::Slack),
        ("http://10.0.0.5/ntfy.sh", Format::Json),
    ] {
        let receiver = DeclaredReceiver {
            url: secret(url),
            token: secret("tk_1"),
            ..DeclaredReceiver::default()
        }
        .read(&mut Vec::new())
        .expect(url);
        assert_eq!(receiver.format, format);
        assert_eq!(Receiver::from_stored(&receiver.to_stored()), Some(receiver));
    }
}

#[test]
fn all_mistakes_in_a_receiver_are_named_without_its_secrets() {
    let declared = DeclaredReceiver {
        url: secret("https://me:hunter2@host/"),
        format: Given::Known("hunter2".to_owned()),
        token: secret("hunter2\n"),
        heartbeat_url: secret("hunter2"),
    };
    let mut issues = Vec::new();
    assert_eq!((declared.read(&mut issues), issues.len()), (None, 4));
    assert!(!format!("{issues:?}").contains("hunter2"));
    assert_eq!(
        (DeclaredReceiver::default().read(&mut issues), issues.len()),
        (None, 5)
    );
}
