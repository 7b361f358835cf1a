//! Tells the judge what the clients and the operator have seen. Each volume counts as one of the judge's apps.
//!
//! All times are durations since 1970.

use std::collections::BTreeMap;
use std::time::Duration;

use judge::{AnnouncementId, Judge, Values, Violation};

use super::fleet::{Unit, Volume};
use crate::scenarios::moves::database::now;

/// The values that each volume of a unit must still have after an announced loss.
pub(super) type Promise = Vec<(Volume, Values)>;

#[derive(Default)]
pub(super) struct Witness {
    pub(super) judge: Judge,
    pub(super) confirmed_count: u64,
    /// When each unit has last answered on each member.
    pub(super) seen_at: [[Duration; 3]; 2],
    /// When `status` has last shown each unit healthy, with no change running.
    pub(super) calm_at: [Duration; 2],
    /// The values of each volume before it has last returned to other data.
    replaced: BTreeMap<&'static str, Values>,
    last_values: BTreeMap<&'static str, u64>,
    read_times: BTreeMap<&'static str, Vec<Duration>>,
    /// The announcements whose commands have ended, and when. The agent may still finish their operations.
    ended: Vec<(Volume, AnnouncementId, Duration)>,
}

impl Witness {
    /// Returns the member on which the unit has last answered.
    pub(super) fn home(&self, unit: Unit) -> usize {
        let times = self.seen_at[unit as usize];
        (0..times.len())
            .max_by_key(|member| times[*member])
            .unwrap_or_default()
    }

    pub(super) fn next_value(&mut self, volume: Volume) -> u64 {
        let last = self.last_values.entry(volume.name).or_default();
        *last += 1;
        *last
    }

    pub(super) fn confirm(&mut self, volume: Volume, value: u64) {
        self.confirmed_count += 1;
        self.judge.confirm(volume.name, value, now());
    }

    /// Checks the values that a client has asked for at `asked_at`. Withdraws the announcements that were over by then.
    pub(super) fn check_read(
        &mut self,
        volume: Volume,
        held: &Values,
        asked_at: Duration,
    ) -> Result<(), Violation> {
        let (time, calm_at) = (now(), self.calm_at[volume.unit as usize]);
        self.read_times.entry(volume.name).or_default().push(time);
        let before = self.judge.held_at(volume.name, time);
        if !before.is_subset(held) {
            self.replaced.insert(volume.name, before);
        }
        let verdict = self.judge.check_data(volume.name, held, time);
        let over = self.ended.extract_if(.., |(about, _, ended_at)| {
            *about == volume && (*ended_at..asked_at).contains(&calm_at)
        });
        over.for_each(|(_, id, _)| self.judge.withdraw(id));
        verdict
    }

    /// Returns the unit's data at a time. A restore may have replaced it between two reads, so both must have a value.
    pub(super) fn data_at(&self, unit: Unit, time: Duration) -> Promise {
        let held = |volume: Volume| {
            let mut reads = self.read_times.get(volume.name).into_iter().flatten();
            let next = reads.find(|read| **read > time).unwrap_or(&time);
            (
                volume,
                &self.judge.held_at(volume.name, time) & &self.judge.held_at(volume.name, *next),
            )
        };
        unit.volumes().map(held).collect()
    }

    /// Returns the unit's data at a time, without the values that a restore has removed since.
    pub(super) fn data_since(&self, unit: Unit, time: Duration) -> Promise {
        let mut promise = self.data_at(unit, time);
        for (volume, values) in &mut promise {
            *values = &*values & &self.judge.held_at(volume.name, now());
        }
        promise
    }

    pub(super) fn replaced_data(&self, unit: Unit) -> Promise {
        unit.volumes()
            .filter_map(|volume| Some((volume, self.replaced.get(volume.name)?.clone())))
            .collect()
    }

    pub(super) fn announce(&mut self, promise: Promise) -> Vec<(Volume, AnnouncementId)> {
        promise
            .into_iter()
            .map(|(volume, kept)| (volume, self.judge.announce_loss(volume.name, kept)))
            .collect()
    }

    pub(super) fn end_command(
        &mut self,
        announced: impl Iterator<Item = (Volume, AnnouncementId)>,
    ) {
        self.ended
            .extend(announced.map(|(volume, id)| (volume, id, now())));
    }
}
