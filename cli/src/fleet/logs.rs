//! `homelabctl logs`: prints the console output of an app's workloads. With `--follow`, it continues across rollouts.
//!
//! Incus clears a console on each read. So `logs` skips a workload whose health a rollout is checking: if the rollout
//! fails, its error must quote that workload's output.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use domain::app::observation::replica::is_being_checked;
use domain::app::observation::{Status, Workload};
use domain::store::Progress;
use incus::console::Reader;
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::{self, Snapshot};

use super::Result;
use super::connection::Connection;
use super::replica::Selection;

/// How often `--follow` reads the consoles. Short enough to get a workload's last lines before a rollout deletes it.
const READ_INTERVAL: Duration = Duration::from_millis(250);

/// The number of console reads after which `--follow` lists the workloads again.
const READS_PER_REFRESH: usize = 4;

#[derive(Args)]
pub(crate) struct Logs {
    #[command(flatten)]
    selection: Selection,
    /// Keep printing new lines, also across rollouts, until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Also read a workload whose health a rollout is checking. If that rollout fails, its error will lack the lines
    /// you read
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(logs: Logs) -> Result<ExitCode> {
    let mut printer = Printer {
        cluster: logs.connection.cluster()?,
        selection: logs.selection,
        force: logs.force,
        consoles: BTreeMap::new(),
        notes: BTreeSet::new(),
    };
    let result = if logs.follow {
        printer.follow().await
    } else {
        printer.print_once().await
    };
    match result {
        // The reader of our output, such as `head`, has closed the pipe.
        Err(error)
            if error.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::BrokenPipe) =>
        {
            Ok(ExitCode::SUCCESS)
        }
        result => result,
    }
}

struct Printer {
    cluster: Cluster,
    selection: Selection,
    force: bool,
    /// The consoles by instance name. A replaced workload stays here until it is deleted, because it may still print.
    consoles: BTreeMap<String, Console>,
    /// The notes that were printed already.
    notes: BTreeSet<String>,
}

struct Console {
    reader: Reader,
    /// The prefix of each printed line.
    prefix: String,
    /// The last line so far, if its newline has not arrived yet.
    partial: Vec<u8>,
}

impl Printer {
    async fn print_once(&mut self) -> Result<ExitCode> {
        let look = snapshot::read_basic(&self.cluster).await?;
        let workloads = self.selection.existing(&self.cluster, &look)?;
        let readable = self.readable(&look);
        let mut is_complete = readable.len() == workloads.len();
        for workload in readable {
            match self.print(&workload.name).await? {
                Some(0) if workload.status == Status::Running => self.note(format!(
                    "{} has printed nothing since its console was last read.",
                    workload.name
                )),
                Some(_) => {}
                None => is_complete = false,
            }
            self.flush(&workload.name)?;
        }
        Ok(if is_complete {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }

    async fn follow(&mut self) -> Result<ExitCode> {
        let mut look = snapshot::read_basic(&self.cluster).await?;
        self.selection.check(&self.cluster, &look)?;
        while look.fleet.app(&self.selection.app).progress() != Progress::Gone {
            let workloads = self.readable(&look);
            for round in 0..READS_PER_REFRESH {
                // Incus sends the whole log of a stopped workload each time, so read that log only in the first round.
                let is_due = |one: &&Workload| round == 0 || one.status == Status::Running;
                for workload in workloads.iter().filter(is_due) {
                    self.print(&workload.name).await?;
                }
                tokio::time::sleep(READ_INTERVAL).await;
            }
            match snapshot::read_basic(&self.cluster).await {
                Ok(next) => look = next,
                Err(error) => {
                    self.note(format!("{error}. Trying again."));
                }
            }
        }
        self.note(format!("app {} was destroyed.", self.selection.app));
        Ok(ExitCode::SUCCESS)
    }

    /// Returns the workloads whose consoles may be read now, oldest first. Prints a note about each skipped workload.
    fn readable(&mut self, look: &Snapshot) -> Vec<Workload> {
        let (observation, record) = (
            look.app(&self.selection.app),
            look.fleet.app(&self.selection.app),
        );
        let current = self.selection.workloads(look);
        let mut workloads = observation.workloads;
        self.consoles
            .retain(|name, _| workloads.iter().any(|one| one.name == *name));
        workloads.retain(|one| current.contains(one) || self.consoles.contains_key(&one.name));
        let has_replicas = current.len() > 1;
        workloads.retain(|workload| {
            let name = &workload.name;
            if !workload.status.is_reachable() {
                self.note(format!("the member of {} does not answer.", workload.name_and_member()));
                return false;
            }
            if !self.force && is_being_checked(workload, &record) {
                self.note(format!(
                    "skipping workload {name}: a rollout is checking its health and needs its output to report a \
                     failure. Wait for the rollout, or use --force."
                ));
                return false;
            }
            self.consoles.entry(name.clone()).or_insert_with(|| Console {
                reader: Reader::new(&self.cluster.project, name),
                prefix: if has_replicas { format!("{name} | ") } else { String::new() },
                partial: Vec::new(),
            });
            true
        });
        workloads
    }

    /// Prints the new lines of a workload. Returns the number of new bytes, or `None` if the console can't be read.
    async fn print(&mut self, name: &str) -> io::Result<Option<usize>> {
        let Some(console) = self.consoles.get_mut(name) else {
            return Ok(None);
        };
        match console.reader.read(&self.cluster.client).await {
            Ok(new) if new.is_empty() => self.flush(name).map(|()| Some(0)),
            Ok(new) => {
                io::stdout().write_all(&console.lines(&new))?;
                Ok(Some(new.len()))
            }
            Err(error) => {
                // A 404 needs no note: a rollout has deleted the workload.
                if !error.is_not_found() {
                    self.note(format!("{error}."));
                }
                self.flush(name).map(|()| None)
            }
        }
    }

    /// Prints the buffered partial line, if there is one.
    fn flush(&mut self, name: &str) -> io::Result<()> {
        let console = self.consoles.get_mut(name);
        match console.filter(|console| !console.partial.is_empty()) {
            Some(console) => io::stdout().write_all(&console.lines(b"\n")),
            None => Ok(()),
        }
    }

    /// Prints a note on stderr, once.
    fn note(&mut self, text: String) {
        if !self.notes.contains(&text) {
            let _ = writeln!(io::stderr(), "homelabctl: {text}");
            self.notes.insert(text);
        }
    }
}

impl Console {
    /// Buffers the bytes `new` and returns all complete lines. Prefixes each line, and turns `\r\n` into `\n`.
    fn lines(&mut self, new: &[u8]) -> Vec<u8> {
        let mut lines = Vec::new();
        for part in new.split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend_from_slice(part);
            if let Some(line) = self.partial.strip_suffix(b"\n") {
                let line = line.strip_suffix(b"\r").unwrap_or(line);
                lines.extend([self.prefix.as_bytes(), line, b"\n"].concat());
                self.partial.clear();
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_arrives_in_parts_is_printed_whole() {
        let mut console = Console {
            reader: Reader::new("default", "web"),
            prefix: "web | ".to_owned(),
            partial: Vec::new(),
        };
        assert_eq!(console.lines(b"one\r\n\r\ntw"), b"web | one\nweb | \n");
        assert_eq!(console.lines(b"o\r"), b"");
        assert_eq!(console.lines(b"\n"), b"web | two\n");
    }
}
