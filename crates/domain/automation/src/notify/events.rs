//! Chooses the history events that a notification reports: failovers, automatic updates, reboots, applied commits,
//! and the keys, confirmations and commands of the console.

use domain_fleet::store::history::{Event, EventKind};
use domain_fleet::store::notify::NotifyRecord;
use domain_spec::value::moment::Moment;

use super::tracker::{MEMORY, PATIENCE_IN_FAILOVER};
use super::{Message, News};

/// Returns a message with the events that were not sent yet. While another failover is under way, it delays them for a
/// limited time, so that one message covers both.
pub(super) fn announce(record: &mut NotifyRecord, news: &News, now: Moment) -> Option<Message> {
    let new = Vec::from_iter(unsent(record, news, now));
    let first = new.iter().find(|event| event.kind == EventKind::Failover);
    if news.is_failing_over && first.is_some_and(|event| now.since(event.at) < PATIENCE_IN_FAILOVER)
    {
        return None;
    }
    let message = Message::events(&new)?;
    record.events = recent(record.since, news, now).map(id).collect();
    Some(message)
}

pub(super) fn unsent<'a>(
    record: &'a NotifyRecord,
    news: &'a News,
    now: Moment,
) -> impl Iterator<Item = &'a Event> {
    recent(record.since, news, now).filter(|event| !record.events.contains(&id(event)))
}

fn recent(since: Moment, news: &News, now: Moment) -> impl Iterator<Item = &Event> {
    let events = news.events.iter();
    events.filter(move |event| event.at >= since && now.since(event.at) < MEMORY)
}

fn id(event: &Event) -> String {
    format!("{} {}", event.at.0, event.subject)
}
