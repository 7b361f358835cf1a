//! Lets the acting agent prove that a unit's network lease has ended, so that an automatic failover is safe. The
//! lease's holder needs grants from a majority of the voters (the members' agents) to renew it.
//!
//! The acting agent polls the voters, begins the failover, writes a holder record marked as fenced, and polls again
//! with that record's epoch (its revision number). The first poll only keeps it from fencing a healthy holder. After
//! the second one, no majority grants an earlier epoch.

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

/// The timeout of a poll. A later answer doesn't count, because its voter may have gone off since, and the user may
/// then have released the lease.
pub const POLL_TIME: Duration = Duration::from_secs(1);

/// Returns the standby copy and the holder record of `unit`, if its member is offline and it may fail over
/// automatically.
pub fn candidate<'a>(view: &FleetView<'a>, unit: &Unit) -> Option<(&'a Point, &'a HolderRecord)> {
    let (_, record) = view.fleet.holders.get(unit)?;
    let is_due = view::is_offline(view, &record.member)
        && !fence::is_confirmed(view, &record.member)
        && duty::blocker(view, unit, Activity::Failover).is_none();
    let copy = is_due.then(|| outlook::outlook(view, unit).ok())??;
    Some((copy, record))
}

/// Returns the guarded workloads of `app` that would start without network access, because their member doesn't hold
/// the lease yet.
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
    // An agent has a start hook too, but that hook guards no NIC.
    let has_guard = |name| {
        observation
            .guarded
            .get(name)
            .is_some_and(|macs| !macs.is_empty())
    };
    let closed = closed.filter(|one| has_guard(&one.name) && one.member.as_ref() != holder);
    closed.map(|one| &one.name).collect()
}

/// One poll, which asks the voters of a holder record how long ago they last granted a renewal.
#[derive(Debug)]
pub struct Poll {
    record: HolderRecord,
    fence: Option<u64>,
    id: u64,
    began: Duration,
    silences: BTreeMap<BootId, Duration>,
}

impl Poll {
    /// `fence` is the epoch of a fenced record, once a read has confirmed it as the highest epoch. `id` must be random.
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

    /// Returns the shortest reported silence (the time since a voter's last grant), once a majority has reported one
    /// that is long enough.
    pub fn proof(&self) -> Option<Duration> {
        let voters = &self.record.voters;
        let is_proven = voters.has_majority(|boot| self.silences.contains_key(boot));
        self.silences.values().copied().min().filter(|_| is_proven)
    }
}

/// Checks the result of a poll against `max_loss`. Returns an upper bound for the period of writes that the failover
/// loses.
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
