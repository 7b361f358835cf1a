//! Adds timestamps to a workload's log file (a segment). In each second in which the file grows, the agent appends a
//! checkpoint with the time and the offset to a separate file.
//!
//! A checkpoint also has a hash of the bytes before its offset. After a rotation, a reader uses it to tell whether the
//! checkpoint belongs to the current file or the rotated one.

use core::fmt;

use domain_spec::service::stable_hash;
use domain_spec::value::moment::Moment;

/// The number of bytes before a checkpoint's offset that are hashed.
pub const WINDOW: usize = 64;
/// The size of the checkpoint file at which the agent calls [`thin`].
pub const MAX_BYTES: u64 = 1 << 20;

/// Says that the bytes before `offset` were written by the time `at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    pub(super) at: Moment,
    pub(super) offset: usize,
    hash: u32,
}

impl Checkpoint {
    /// Creates a checkpoint. `before` is the content of the log that ends at `offset`.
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

/// Returns the checkpoints whose hash matches `content` and whose time is within `written`, ordered by offset.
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
            // If an app repeats one line, the checkpoints of earlier files match too. Discard them when the offset goes
            // back.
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
