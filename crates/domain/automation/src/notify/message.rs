//! Builds the text of a notification, and its HTTP request for each receiver format.

use core::time::Duration;

use domain_fleet::report::Finding;
use domain_fleet::store::history::{Event, EventKind};
use domain_spec::agent::receiver::Format;
use domain_spec::value::duration;
use domain_spec::value::output::without_output;
use serde::Serialize;
use serde_json::json;

/// The size limit of a text. Discord accepts 2000 characters, and ntfy turns more than 4096 bytes into an attachment.
const MAX_TEXT_BYTES: usize = 1600;

const MAX_REASON_LENGTH: usize = 200;

/// The maximum number of problems that the `json` format lists.
const MAX_PROBLEMS: usize = 100;

/// A notification. The format `json` sends these fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Message {
    pub kind: MessageKind,
    pub title: String,
    pub text: String,
    problems: Vec<Problem>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MessageKind {
    Problem,
    Resolved,
    Event,
    Test,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Problem {
    object: String,
    summary: String,
    reason: Option<String>,
    help: String,
}

/// The headers and the body of a POST request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payload {
    pub headers: Vec<(&'static str, String)>,
    pub body: String,
}

impl Message {
    pub fn test(agent: &str) -> Self {
        Self::new(
            MessageKind::Test,
            "Notifications from homelab work",
            [format!("Agent {agent} has sent this test.")],
        )
    }

    /// Builds a message about problems. The first one becomes the title, and comes with its reason and advice.
    /// `quiet_time` is set for a recurring problem.
    pub(super) fn problems<'a>(
        findings: impl Iterator<Item = &'a Finding>,
        quiet_time: Option<Duration>,
    ) -> Self {
        let mut problems = Vec::from_iter(findings.map(|finding| Problem {
            object: finding.object.to_string(),
            summary: finding.summary.clone(),
            reason: finding.reason.as_deref().map(shorten),
            help: finding.help.clone(),
        }));
        let mut lines = Vec::new();
        let mut title = String::new();
        if let Some((first, others)) = problems.split_first() {
            title = with_count(&first.summary, others.len(), "problem");
            lines.extend(
                first
                    .reason
                    .iter()
                    .map(|reason| format!("Reason: {reason}")),
            );
            lines.push(first.help.clone());
            lines.extend(quiet_time.map(|time| {
                format!(
                    "This has happened before, so the next message comes only after {} without it.",
                    duration::format(time)
                )
            }));
            lines.extend(
                others
                    .iter()
                    .map(|problem| format!("- {}.", problem.summary)),
            );
        }
        problems.truncate(MAX_PROBLEMS);
        Self {
            problems,
            ..Self::new(MessageKind::Problem, &title, lines)
        }
    }

    /// Builds a message about resolved problems. `titles` are those of the messages that reported them.
    pub(super) fn resolved(title: &str, titles: &[String]) -> Self {
        Self::new(
            MessageKind::Resolved,
            title,
            titles.iter().map(|title| format!("Resolved: {title}.")),
        )
    }

    /// Builds a message about events. Returns `None` if there are none.
    pub(super) fn events(events: &[&Event]) -> Option<Self> {
        let sentence = |event: &Event| {
            let mut letters = event.subject.chars();
            format!(
                "{}{} {}",
                letters.next().unwrap_or(' ').to_uppercase(),
                letters.as_str(),
                event.text
            )
        };
        let title = with_count(&sentence(events.first()?), events.len() - 1, "change");
        let line = |event: &&Event| match &event.reason {
            // Don't shorten a failover's reason: homelab wrote it, and its end names the rescue volume.
            Some(reason) if event.kind == EventKind::Failover => {
                format!("{}: {reason}.", sentence(event))
            }
            Some(reason) => format!("{} ({}).", sentence(event), shorten(reason)),
            None => format!("{}.", sentence(event)),
        };
        Some(Self::new(
            MessageKind::Event,
            &title,
            events.iter().map(line),
        ))
    }

    /// Merges this message about events with a message about the `problems` that have the same cause.
    pub(super) fn with_problems(self, problems: Self) -> Self {
        let listed = problems
            .problems
            .iter()
            .map(|problem| format!("- {}.", problem.summary));
        let help = problems.problems.first().map(|first| first.help.clone());
        let lines = self
            .text
            .lines()
            .map(str::to_owned)
            .chain(listed)
            .chain(help);
        let message = Self::new(MessageKind::Problem, &self.title, lines);
        Self {
            problems: problems.problems,
            ..message
        }
    }

    /// Builds a message from as many `lines` as fit within the size limit.
    fn new(kind: MessageKind, title: &str, lines: impl IntoIterator<Item = String>) -> Self {
        let (mut kept, mut size) = (Vec::new(), 0);
        for line in lines {
            size += line.len() + 1;
            if size > MAX_TEXT_BYTES {
                kept.push("`homelabctl status` lists the rest.".to_owned());
                break;
            }
            kept.push(line.replace(char::is_control, " "));
        }
        let title = title
            .replace(char::is_control, " ")
            .chars()
            .take(MAX_REASON_LENGTH)
            .collect();
        Self {
            kind,
            title,
            text: kept.join("\n"),
            problems: Vec::new(),
        }
    }

    pub fn payload(&self, format: Format) -> Payload {
        let as_json = |body: serde_json::Value| Payload {
            headers: vec![("content-type", "application/json".to_owned())],
            body: body.to_string(),
        };
        match format {
            Format::Json => {
                let mut body = json!(self);
                // Gotify requires this field, and some receivers show only one.
                body["message"] = format!("{}\n{}", self.title, self.text).into();
                as_json(body)
            }
            Format::Slack => as_json(
                json!({ "text": format!("*{}*\n{}", escape_for_chat(&self.title), escape_for_chat(&self.text)) }),
            ),
            Format::Ntfy => {
                let (priority, tag) = match self.kind {
                    MessageKind::Problem => ("high", "warning"),
                    MessageKind::Resolved | MessageKind::Test => ("default", "white_check_mark"),
                    MessageKind::Event => ("default", "information_source"),
                };
                // ntfy would decode a title that contains `=?`, and an HTTP header allows only ASCII.
                let title = self
                    .title
                    .replace("=?", "= ?")
                    .replace(|letter: char| !letter.is_ascii(), "?");
                let headers = [
                    ("content-type", "text/plain; charset=utf-8"),
                    ("title", &title),
                    ("priority", priority),
                    ("tags", tag),
                ];
                Payload {
                    headers: headers.map(|(name, value)| (name, value.to_owned())).into(),
                    body: self.text.clone(),
                }
            }
        }
    }
}

fn with_count(first: &str, more: usize, noun: &str) -> String {
    match more {
        0 => first.to_owned(),
        1 => format!("{first}, and 1 more {noun}"),
        more => format!("{first}, and {more} more {noun}s"),
    }
}

fn shorten(reason: &str) -> String {
    without_output(reason)
        .chars()
        .take(MAX_REASON_LENGTH)
        .collect()
}

/// Escapes a text, so that Slack, Discord and Mattermost don't interpret parts of it as mentions or links.
fn escape_for_chat(text: &str) -> String {
    let replacements = [
        ("&", "&amp;"),
        ("<", "&lt;"),
        (">", "&gt;"),
        ("@", "@\u{200b}"),
        ("](", "]\u{200b}("),
    ];
    replacements
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}
