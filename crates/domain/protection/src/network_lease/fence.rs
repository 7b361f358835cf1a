//! The acting agent's proof that a lease has ended.
//!
//! It polls the voters, begins the failover, writes a fenced record, and polls again with that record's epoch. The first
//! poll only keeps it from fencing a healthy holder. After the second one, no majority grants an earlier epoch.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::data::Activity;
use domain_fleet::data::point::Point;
use domain_fleet::store::fence;
use domain_fleet::store::network_lease::{BootId, HolderRecord};
use domain_fleet::unit::Unit;
use domain_fleet::view::{self, FleetView};
use domain_spec::value::duration;

use super::message::Message;
use super::{Hearing, LONGEST_LEASE, PROVEN_SILENCE, outlook};
use crate::duty;

/// An answer counts only within this time, because a person may release the lease after its voter has gone off.
pub const POLL_TIME: Duration = Duration::from_secs(1);

/// Returns the copy and the record of a unit whose member is offline, and that may fail over by itself.
pub fn candidate<'a>(view: &FleetView<'a>, unit: &Unit) -> Option<(&'a Point, &'a HolderRecord)> {
    let (_, record) = view.fleet.holders.get(unit)?;
    let is_due = view::is_offline(view, &record.member)
        && !fence::is_confirmed(view, &record.member)
        && duty::blocker(view, unit, Activity::Failover).is_none();
    let copy = is_due.then(|| outlook::outlook(view, unit).ok())??;
    Some((copy, record))
}

/// Returns the hooked workloads of `app` that would start cut off, because their member doesn't hold the lease yet.
pub fn closed_at_start<'a>(
    view: &'a FleetView<'_>,
    app: &str,
    hearing: &Hearing,
) -> Vec<&'a String> {
    let Some(observation) = view
        .apps
        .get(app)
        .filter(|observation| !observation.guarded.is_empty())
    else {
        return Vec::new();
    };
    let record = view.fleet.holders.get(&view.fleet.unit_of(app));
    let holder = record
        .filter(|(_, record)| !record.fenced && hearing.present.contains(&record.boot))
        .map(|(_, record)| &record.member);
    let closed = observation.workloads.iter();
    // The hook of an agent guards no card.
    let has_guard = |name| {
        observation
            .guarded
            .get(name)
            .is_some_and(|macs| !macs.is_empty())
    };
    let closed = closed.filter(|one| has_guard(&one.name) && one.member.as_ref() != holder);
    closed.map(|one| &one.name).collect()
}

/// One round of questions to the voters of a record.
#[derive(Debug)]
pub struct Poll {
    record: HolderRecord,
    fence: Option<u64>,
    id: u64,
    began: Duration,
    silences: BTreeMap<BootId, Duration>,
}

impl Poll {
    /// `fence` is the epoch of a fenced record that a read has shown as the highest. `id` must be random.
    pub fn new(record: HolderRecord, fence: Option<u64>, id: u64, now: Duration) -> Self {
        Self {
            record,
            fence,
            id,
            began: now,
            silences: BTreeMap::new(),
        }
    }

    /// Returns the question. It may be sent several times.
    pub fn question(&self) -> Message {
        Message::Poll {
            lease: self.record.id,
            fence: self.fence,
            poll: self.id,
            voters: self.record.voters.boots(),
        }
    }

    pub fn is_over(&self, now: Duration) -> bool {
        now > self.began + POLL_TIME
    }

    pub fn on_message(&mut self, message: &Message, now: Duration) {
        if let Message::Silence {
            poll,
            from,
            silence,
        } = *message
            && poll == self.id
            && silence >= PROVEN_SILENCE
            && !self.is_over(now)
        {
            self.silences.entry(from).or_insert(silence);
        }
    }

    /// Returns the shortest silence, once a majority has reported one that is long enough.
    pub fn proof(&self) -> Option<Duration> {
        let voters = &self.record.voters;
        let is_proven = voters.has_majority(|boot| self.silences.contains_key(boot));
        self.silences.values().copied().min().filter(|_| is_proven)
    }
}

/// Judges the result of a poll. Returns the longest time of writes that the failover loses.
///
/// `age` is the age of the copy after the poll.
pub fn check_proof(
    member: &str,
    silence: Option<Duration>,
    age: Duration,
    max_loss: Duration,
) -> Result<Duration, String> {
    let advice = format!("If {member} is off, run `homelabctl fence-confirm {member}`");
    let Some(silence) = silence else {
        return Err(format!(
            "the agents can't prove that the lease of {member} has ended. {advice}"
        ));
    };
    let loss = (age + LONGEST_LEASE).saturating_sub(silence);
    if loss > max_loss {
        return Err(format!(
            "it could lose {} of writes, and max_loss is {}. {advice} to accept that",
            duration::format(Duration::from_secs(loss.as_secs() + 1)),
            duration::format(max_loss)
        ));
    }
    Ok(loss)
}
