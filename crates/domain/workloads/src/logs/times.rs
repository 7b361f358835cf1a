//! The times of a segment. Each second in which it grows, the agent appends a checkpoint to a second file.
//!
//! A checkpoint has a hash of the bytes before its offset. So a reader finds its half of the segment after a rotation.

use core::fmt;

use domain_spec::service::stable_hash;
use domain_spec::value::moment::Moment;

/// The number of hashed bytes.
pub const WINDOW: usize = 64;
/// The size at which the agent calls [`thin`].
pub const MAX_BYTES: u64 = 1 << 20;

/// Says that the bytes before `offset` were written by the time `at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    pub(super) at: Moment,
    pub(super) offset: usize,
    hash: u32,
}

impl Checkpoint {
    /// `before` ends at `offset`.
    pub fn new(at: Moment, offset: usize, before: &[u8]) -> Self {
        let hash = stable_hash(&String::from_utf8_lossy(
            &before[before.len().saturating_sub(WINDOW)..],
        ));
        Self { at, offset, hash }
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            at: Moment(words.next()?.parse().ok()?),
            offset: words.next()?.parse().ok()?,
            hash: words.next()?.parse().ok()?,
        })
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{} {} {}", self.at.0, self.offset, self.hash)
    }
}

/// Returns the checkpoints that fit `content` and lie in the time in which it was written, ordered by offset.
pub fn matching(
    times: &str,
    content: &[u8],
    written: core::ops::RangeInclusive<Moment>,
) -> Vec<Checkpoint> {
    let mut found: Vec<Checkpoint> = Vec::new();
    for one in times
        .lines()
        .filter_map(Checkpoint::parse)
        .filter(|one| written.contains(&one.at))
    {
        if content
            .get(..one.offset)
            .is_some_and(|before| Checkpoint::new(one.at, one.offset, before) == one)
        {
            // An app that repeats one line makes the checkpoints of earlier files fit too.
            if found.last().is_some_and(|last| last.offset > one.offset) {
                found.clear();
            }
            found.push(one);
        }
    }
    found
}

/// Drops every second checkpoint of the older half.
pub fn thin(times: &str) -> String {
    let half = times.lines().count() / 2;
    times
        .split_inclusive('\n')
        .enumerate()
        .filter(|(index, _)| *index >= half || index % 2 == 1)
        .map(|(_, line)| line)
        .collect()
}
