//! Tracks problems across the agent's passes, and chooses the next notification.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::store::history::EventKind;
use domain_fleet::store::notify::{Incident, NotifyRecord, QUIET_TIME};
use domain_spec::value::moment::Moment;

use super::events::{announce, unsent};
use super::news::PATIENCE;
use super::{Message, News};

/// How long messages wait for the automatic failovers that are under way, so that one message covers them all.
pub(super) const PATIENCE_IN_FAILOVER: Duration = Duration::from_secs(3 * 60);

/// How long an event is still worth reporting, and how long earlier reports of a problem are remembered.
pub(super) const MEMORY: Duration = Duration::from_secs(24 * 60 * 60);

/// The times at which problems began and ended, by the agent's uptime. Losing them only delays a message.
#[derive(Debug, Default)]
pub struct Tracker {
    /// Set if this tracker follows only this agent's failure to read the cluster. It then knows nothing about the
    /// fleet's problems.
    agent: Option<String>,
    /// The observed problems, keyed by object and by how long they must last. A gap shorter than [`QUIET_TIME`] doesn't
    /// end a problem.
    sightings: BTreeMap<(String, Duration), Sighting>,
    /// The uptime at which each reported problem disappeared, by object.
    gone_since: BTreeMap<String, Duration>,
}

#[derive(Debug)]
struct Sighting {
    since: Duration,
    gone_since: Option<Duration>,
}

impl Tracker {
    /// Returns a tracker for [`News::without_cluster`].
    pub fn of_agent(agent: &str) -> Self {
        Self {
            agent: Some(agent.to_owned()),
            ..Self::default()
        }
    }

    /// Returns the next message, if any, and the record to store once that message is delivered.
    pub fn next(
        &mut self,
        record: &NotifyRecord,
        news: &News,
        uptime: Duration,
        now: Moment,
    ) -> (Option<Message>, NotifyRecord) {
        self.observe(record, news, uptime);
        let mut next = NotifyRecord {
            failure: None,
            ..record.clone()
        };
        next.reports
            .retain(|object, reports| record.is_open(object) || now.since(reports.at) < MEMORY);
        let message = self
            .failovers(&mut next, news, uptime, now)
            .or_else(|| self.open(&mut next, news, false, uptime, now))
            .or_else(|| announce(&mut next, news, now))
            .or_else(|| self.close(&mut next, news, uptime, now));
        // The first record is stored even without a message, because it holds the time from which events are reported.
        if next != *record || record.counter == 0 {
            next.counter += 1;
        }
        (message, next)
    }

    fn observe(&mut self, record: &NotifyRecord, news: &News, uptime: Duration) {
        self.sightings.retain(|_, sighting| {
            sighting
                .gone_since
                .is_none_or(|gone| uptime < gone + QUIET_TIME)
        });
        for sighting in self.sightings.values_mut() {
            sighting.gone_since.get_or_insert(uptime);
        }
        let mut present = BTreeSet::new();
        for (finding, patience) in &news.problems {
            let new = Sighting {
                since: uptime,
                gone_since: None,
            };
            self.sightings
                .entry((finding.object.to_string(), *patience))
                .or_insert(new)
                .gone_since = None;
            present.insert(finding.object.to_string());
        }
        let gone = record
            .incidents
            .iter()
            .flat_map(|incident| incident.objects.difference(&present));
        self.gone_since = gone
            .map(|object| {
                (
                    object.clone(),
                    self.gone_since.get(object).copied().unwrap_or(uptime),
                )
            })
            .collect();
    }

    /// Reports new failovers together with the failure of their member, if no message has reported that yet.
    fn failovers(
        &self,
        record: &mut NotifyRecord,
        news: &News,
        uptime: Duration,
        now: Moment,
    ) -> Option<Message> {
        let is_new_failure = |(finding, patience): &(Finding, Duration)| {
            is_member_down(finding, *patience) && !record.is_open(&finding.object.to_string())
        };
        let has_failover = unsent(record, news, now).any(|event| event.kind == EventKind::Failover);
        if !has_failover || !news.problems.iter().any(is_new_failure) {
            return None;
        }
        let events = announce(record, news, now)?;
        Some(match self.open(record, news, true, uptime, now) {
            Some(problems) => events.with_problems(problems),
            None => events,
        })
    }

    /// Reports the new problems once one of them has lasted long enough, or immediately if `at_once` is set. More
    /// recent problems are included, because they likely have the same cause.
    fn open(
        &self,
        record: &mut NotifyRecord,
        news: &News,
        at_once: bool,
        uptime: Duration,
        now: Moment,
    ) -> Option<Message> {
        let least = if news.is_failing_over {
            PATIENCE_IN_FAILOVER
        } else {
            Duration::ZERO
        };
        let has_lasted = |(finding, patience): &(Finding, Duration)| {
            self.sightings
                .get(&(finding.object.to_string(), *patience))
                .is_some_and(|sighting| uptime >= sighting.since + least.max(*patience))
        };
        let mut new = Vec::from_iter(
            news.problems
                .iter()
                .filter(|(finding, _)| !record.is_open(&finding.object.to_string())),
        );
        new.iter().find(|problem| at_once || has_lasted(problem))?;
        let is_member_down = new
            .iter()
            .any(|(finding, patience)| is_member_down(finding, *patience));
        new.retain(|problem| {
            problem.1 == PATIENCE
                || has_lasted(problem)
                || is_member_down && matches!(problem.0.object, Object::App(_))
        });
        let objects: BTreeSet<String> = new
            .iter()
            .map(|(finding, _)| finding.object.to_string())
            .collect();
        for object in &objects {
            let reports = record.reports.entry(object.clone()).or_default();
            (reports.count, reports.at) = (reports.count.saturating_add(1), now);
        }
        let quiet_time = objects
            .iter()
            .map(|object| record.quiet_time(object))
            .max()
            .filter(|time| *time > QUIET_TIME);
        let message = Message::problems(new.into_iter().map(|(finding, _)| finding), quiet_time);
        record.incidents.push(Incident {
            title: message.title.clone(),
            objects,
        });
        Some(message)
    }

    /// Reports the incidents whose problems are all resolved.
    fn close(
        &self,
        record: &mut NotifyRecord,
        news: &News,
        uptime: Duration,
        now: Moment,
    ) -> Option<Message> {
        let over = Vec::from_iter(
            self.gone_since
                .iter()
                .filter(|(object, since)| uptime >= **since + record.quiet_time(object)),
        );
        for (object, _) in over {
            record.reports.entry(object.clone()).or_default().at = now;
            for incident in &mut record.incidents {
                incident.objects.remove(object);
            }
        }
        let closed = Vec::from_iter(
            record
                .incidents
                .extract_if(.., |incident| incident.objects.is_empty())
                .map(|incident| incident.title),
        );
        let title = match (&self.agent, news.problems.len()) {
            (Some(agent), _) => format!("Agent {agent} can read the cluster again"),
            (None, 0) => "Everything is as declared again".to_owned(),
            (None, 1) => "A problem is over, and 1 remains".to_owned(),
            (None, count) => format!("A problem is over, and {count} remain"),
        };
        (!closed.is_empty()).then(|| Message::resolved(&title, &closed))
    }
}

fn is_member_down(finding: &Finding, patience: Duration) -> bool {
    matches!(finding.object, Object::Member(_)) && patience == PATIENCE
}
