//! Merges the entries of several workloads by time. Lines go to stdout, and marks to stderr.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufWriter, Write as _};

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;
use domain_workloads::logs::parse::{Content, Entry};
use jiff::Timestamp;

use crate::output::plain;

/// An app, and one of its places.
type Replica = (String, Place);

#[derive(Clone)]
pub(super) struct Origin {
    pub(super) replica: Replica,
    pub(super) workload: String,
    /// Whether each line begins with the name of the workload.
    pub(super) is_prefixed: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Filter {
    pub(super) since: Option<Moment>,
    pub(super) tail: Option<usize>,
}

pub(super) struct Printer {
    has_timestamps: bool,
    /// The workload and the image of each replica's last start.
    starts: BTreeMap<Replica, (String, Option<String>)>,
    /// All workloads that have started.
    started: BTreeSet<String>,
}

impl Printer {
    pub(super) fn new(has_timestamps: bool) -> Self {
        Self {
            has_timestamps,
            starts: BTreeMap::new(),
            started: BTreeSet::new(),
        }
    }

    pub(super) fn print(
        &mut self,
        sources: Vec<(Origin, Vec<Entry>)>,
        filter: Filter,
    ) -> io::Result<()> {
        let mut remaining = BTreeMap::<&Replica, usize>::new();
        let mut merged = Vec::new();
        for (origin, entries) in &sources {
            *remaining.entry(&origin.replica).or_default() +=
                entries.iter().filter_map(Entry::line).count();
            merged.extend(entries.iter().map(|entry| (origin, entry)));
        }
        merged.sort_by_key(|(_, entry)| entry.at);
        let mut stdout = BufWriter::new(io::stdout().lock());
        for (origin, entry) in merged {
            let later_lines = remaining.entry(&origin.replica).or_default();
            *later_lines -= usize::from(entry.line().is_some());
            let mark = self.describe(origin, &entry.content);
            if filter.tail.is_some_and(|tail| *later_lines >= tail)
                || filter.since.is_some_and(|since| entry.at < since)
            {
                continue;
            }
            let time = Timestamp::from_millisecond(entry.at.0).unwrap_or_default();
            if let Some(line) = entry.line() {
                if origin.is_prefixed {
                    write!(stdout, "{} | ", origin.workload)?;
                }
                if self.has_timestamps {
                    write!(stdout, "{time:.0} ")?;
                }
                stdout.write_all(line)?;
                stdout.write_all(b"\n")?;
            } else if let Some(mark) = mark {
                stdout.flush()?;
                note(&format!("{time:.0} {mark}."));
            }
        }
        stdout.flush()
    }

    /// Returns the text of a mark. The very first start of an app needs none.
    fn describe(
        &mut self,
        Origin {
            replica, workload, ..
        }: &Origin,
        content: &Content,
    ) -> Option<String> {
        let has_run = matches!(content, Content::Start { .. } | Content::Gap)
            && !self.started.insert(workload.clone());
        Some(match content {
            Content::Line(_) => return None,
            Content::Exit(Some(code)) => format!("{workload} has ended with {code}"),
            Content::Exit(None) => format!("{workload} has ended"),
            Content::Rotation => {
                format!("gap: {workload} has begun a new file, which can garble the next 1 KiB")
            }
            Content::Gap => {
                self.starts
                    .entry(replica.clone())
                    .or_insert_with(|| (workload.clone(), None));
                format!("gap: the size limit has dropped earlier lines of {workload}")
            }
            Content::Start { image } => match self
                .starts
                .insert(replica.clone(), (workload.clone(), Some(image.clone())))
            {
                Some((before, _)) if before == *workload => format!("restart of {workload}"),
                Some(_) if has_run => format!("rollback to {image} in {workload}"),
                Some((_, Some(before))) if before != *image => {
                    format!("upgrade from {before} to {image} in {workload}")
                }
                Some(_) => format!("restart as {workload}"),
                None if workload.ends_with("-g0") => return None,
                None => format!(
                    "gap: {workload} starts with {image}, and its member has no earlier lines"
                ),
            },
        })
    }
}

pub(in crate::fleet) fn note(text: &str) {
    let _ = writeln!(io::stderr(), "homelabctl: {}", plain(text));
}
