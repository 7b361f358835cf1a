//! The folder of a run: its events, and a journal of what has happened. The first line of each entry is also printed.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context as _, Result};

use super::event::Timed;
use crate::tofu::target;

pub(super) const EVENTS: &str = "events.jsonl";

pub(super) struct Journal {
    pub(super) folder: PathBuf,
    file: File,
    since: Instant,
}

impl Journal {
    /// Saves the events at once, so that a killed run leaves them too.
    pub(super) fn create(name: &str, events: &[Timed]) -> Result<Journal> {
        let folder = target()
            .join("chaos")
            .join(format!("{name}-{}", std::process::id()));
        fs::create_dir_all(&folder)?;
        let lines: Vec<String> = events
            .iter()
            .map(serde_json::to_string)
            .collect::<Result<_, _>>()?;
        fs::write(folder.join(EVENTS), lines.join("\n") + "\n")?;
        Ok(Journal {
            file: File::create(folder.join("journal"))?,
            folder,
            since: Instant::now(),
        })
    }

    pub(super) fn note(&self, text: &str) {
        let time = jiff::Timestamp::now().strftime("%T");
        let entry = format!(
            "{time} {:4}s {}\n",
            self.since.elapsed().as_secs(),
            text.trim().replace('\n', "\n    ")
        );
        println!("{}", entry.lines().next().unwrap_or_default());
        if let Err(error) = (&self.file).write_all(entry.as_bytes()) {
            eprintln!("writing the journal: {error}");
        }
    }

    pub(super) fn append_to(&self, name: &str, content: &[u8]) -> Result<()> {
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(self.folder.join(name))?;
        Ok(file.write_all(content)?)
    }
}

pub(super) fn read_events(file: &Path) -> Result<Vec<Timed>> {
    let text = fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))?;
    text.lines()
        .map(|line| serde_json::from_str(line).with_context(|| format!("reading the event {line}")))
        .collect()
}
