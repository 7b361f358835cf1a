//! Parses a workload's log file (a segment) into timestamped entries. An entry is a line of the app, or a mark that an
//! LXC hook writes at each start and exit.

use domain_fleet::store::failed_output::FailedOutput;
use domain_spec::app::oci::exit::ExitCode;
use domain_spec::value::moment::Moment;

use super::times::Checkpoint;

/// The hooks begin each mark with this byte.
const MARK: u8 = 0x1e;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// For a line, the earliest time at which it is known to have existed.
    pub at: Moment,
    pub content: Content,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// A line of the app, without its line break.
    Line(Vec<u8>),
    Start {
        image: String,
    },
    /// The program has exited. `None` for a success, because LXC logs no code for that.
    Exit(Option<ExitCode>),
    /// The size limit has dropped the lines before this point.
    Gap,
    /// LXC has begun a new file, which garbles up to 1 KiB.
    Rotation,
}

impl Entry {
    pub(super) fn is_exit(&self) -> bool {
        matches!(self.content, Content::Exit(_))
    }

    pub fn line(&self) -> Option<&[u8]> {
        match &self.content {
            Content::Line(line) => Some(line),
            _ => None,
        }
    }
}

/// Parses one file, or a part of it. `modified` is the time of its last write.
pub fn entries(bytes: &[u8], checkpoints: &[Checkpoint], modified: Moment) -> Vec<Entry> {
    let (mut entries, mut end) = (Vec::new(), 0);
    for whole in bytes.split_inclusive(|byte| *byte == b'\n') {
        end += whole.len();
        let line = whole.strip_suffix(b"\n").unwrap_or(whole);
        let (line, mark) = split_mark(line).map_or((line, None), |(line, mark)| (line, Some(mark)));
        if mark.is_none() || !line.is_empty() {
            let next = checkpoints.get(checkpoints.partition_point(|one| one.offset < end));
            let content = Content::Line(line.strip_suffix(b"\r").unwrap_or(line).to_vec());
            entries.push(Entry {
                at: next.map_or(modified, |next| next.at),
                content,
            });
        }
        entries.extend(mark);
    }
    make_ascending(&mut entries);
    entries
}

/// Caps each entry's time at that of the next entry, so that sorting by time keeps the order.
pub fn make_ascending(entries: &mut [Entry]) {
    let mut next = Moment(i64::MAX);
    for entry in entries.iter_mut().rev() {
        next = next.min(entry.at);
        entry.at = next;
    }
}

/// Splits a mark off the end of `line`, because a mark can follow an unfinished line of the app. A complete line of the
/// app ends with a carriage return, and a mark doesn't.
fn split_mark(line: &[u8]) -> Option<(&[u8], Entry)> {
    if line.ends_with(b"\r") {
        return None;
    }
    let (before, mark) = line.split_at(line.iter().rposition(|byte| *byte == MARK)?);
    let (at, content) = match Vec::from_iter(str::from_utf8(&mark[1..]).ok()?.splitn(4, ' '))[..] {
        ["homelab", "start", at, image] => (
            at,
            Content::Start {
                image: image.to_owned(),
            },
        ),
        ["homelab", "exit", at, cause] => (at, Content::Exit(ExitCode::of_failure(cause))),
        _ => return None,
    };
    Some((
        before,
        Entry {
            at: Moment(at.parse().ok()?),
            content,
        },
    ))
}

/// Joins the lines, without the marks.
pub fn text(entries: &[Entry]) -> String {
    Vec::from_iter(
        entries
            .iter()
            .filter_map(Entry::line)
            .map(String::from_utf8_lossy),
    )
    .join("\n")
}

/// Returns the lines of the last run that has any.
pub fn last_run(entries: &[Entry]) -> String {
    entries
        .rsplit(Entry::is_exit)
        .map(text)
        .find(|text| !text.is_empty())
        .unwrap_or_default()
}

pub fn entries_of_failure(output: &FailedOutput) -> Vec<Entry> {
    let gap = output.is_truncated.then_some(Content::Gap);
    let lines = output.text.lines().map(|line| Content::Line(line.into()));
    let all = gap.into_iter().chain(lines);
    all.map(|content| Entry {
        at: output.at,
        content,
    })
    .collect()
}
