//! Reads a log segment (the log of one generation) incrementally: the first call returns everything, and later calls
//! return only new entries, even across rotations.

use domain_spec::logs::{ROTATED, TIMES};
use domain_spec::value::moment::Moment;
use domain_workloads::logs::parse::{self, Content, Entry};
use domain_workloads::logs::times;
use incus::log::{Part, Range};

use super::{Segment, read};
use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// Each read fetches this many bytes of the previous read again. If they differ, LXC has rotated the file.
const OVERLAP: usize = 256;

#[derive(Default)]
pub struct Reader {
    /// The number of bytes that were read of the current file.
    offset: usize,
    overlap: Vec<u8>,
    /// The length of the unfinished line that the last read has held back.
    unfinished: usize,
}

impl Reader {
    /// Returns the entries since the last call.
    pub async fn read(
        &mut self,
        cluster: &Cluster,
        segment: &Segment,
    ) -> Result<Vec<Entry>, Error> {
        let get = async |suffix: &str, from| {
            read(
                cluster,
                &segment.holder,
                &format!("{}{suffix}", segment.name),
                Range::From(from),
            )
            .await
        };
        let from = self.offset - self.overlap.len();
        let Some(mut current) = get("", from).await? else {
            return Ok(Vec::new());
        };
        if self.offset > 0 {
            if let Some(new) = current.bytes.strip_prefix(&self.overlap[..]) {
                return Ok(self.append(new, segment.is_own));
            }
            current = get("", 0).await?.unwrap_or_default();
        }
        // LXC has just created the new file, and it is still empty. Leave it for the next call.
        if current.bytes.is_empty() && self.offset > 0 {
            return Ok(Vec::new());
        }
        // If LXC has rotated between our two reads, `older` begins with the bytes of `current`. Ignore it then.
        let older = get(ROTATED, 0)
            .await?
            .filter(|older| current.bytes.is_empty() || !older.bytes.starts_with(&current.bytes));
        let times = get(TIMES, 0).await?.unwrap_or_default();
        Ok(self.restart(older, &current, &String::from_utf8_lossy(&times.bytes)))
    }

    /// Parses newly appended bytes. If the segment `may_grow`, holds an unfinished last line back for one call.
    fn append(&mut self, new: &[u8], may_grow: bool) -> Vec<Entry> {
        let finished = new
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |index| index + 1);
        let end = if may_grow && new.len() != self.unfinished {
            finished
        } else {
            new.len()
        };
        self.advance(&new[..end]);
        self.unfinished = new.len() - end;
        parse::entries(&new[..end], &[], clock::now())
    }

    /// Starts over with a new current file, on the first read or after a rotation.
    fn restart(&mut self, older: Option<Part>, current: &Part, times: &str) -> Vec<Entry> {
        let modified = |part: &Part| Moment(part.modified.as_millisecond() + 999);
        let whole = |part: &Part, after| {
            parse::entries(
                &part.bytes,
                &times::matching(times, &part.bytes, after..=modified(part)),
                modified(part),
            )
        };
        let (mut entries, mut rotated_at, mut is_seamless) = (Vec::new(), Moment(0), false);
        if let Some(older) = older {
            let rest = older
                .bytes
                .get(self.offset - self.overlap.len()..)
                .and_then(|rest| rest.strip_prefix(&self.overlap[..]))
                .filter(|_| self.offset > 0);
            entries = rest.map_or_else(
                || whole(&older, Moment(0)),
                |rest| parse::entries(rest, &[], modified(&older)),
            );
            entries.push(Entry {
                at: modified(&older),
                content: Content::Rotation,
            });
            (rotated_at, is_seamless) = (Moment(older.modified.as_millisecond()), rest.is_some());
        }
        entries.extend(whole(current, rotated_at));
        if let Some(first) = entries
            .first()
            .filter(|first| !is_seamless && !matches!(first.content, Content::Start { .. }))
        {
            entries.insert(
                0,
                Entry {
                    at: first.at,
                    content: Content::Gap,
                },
            );
        }
        parse::make_ascending(&mut entries);
        *self = Self::default();
        self.advance(&current.bytes);
        entries
    }

    fn advance(&mut self, new: &[u8]) {
        self.offset += new.len();
        self.overlap
            .extend(&new[new.len().saturating_sub(OVERLAP)..]);
        self.overlap
            .drain(..self.overlap.len().saturating_sub(OVERLAP));
    }
}
