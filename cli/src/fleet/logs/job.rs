//! Prints the output of a job: that of its running run, of its last one, or of an earlier one.

use std::io::{self, Write as _};

use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Output, Run};
use domain_fleet::store::Fleet;
use reconcile::cluster::Cluster;
use reconcile::{job, store};

use super::printer::note;
use crate::fleet::Result;

/// Remembers what was printed, so that each call prints only the new lines.
pub(in crate::fleet) struct JobOutput {
    name: String,
    /// The runs up to this number are printed, or are not wanted.
    done: u64,
    /// The number of the run that is being printed, and its text at the last read.
    printed: (u64, String),
}

impl JobOutput {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            done: 0,
            printed: (0, String::new()),
        }
    }

    /// Leaves out the runs that have begun so far.
    pub(in crate::fleet) fn after(fleet: &Fleet, name: &str) -> Self {
        Self {
            done: fleet.jobs.get(name).map_or(0, |job| job.runs.count),
            ..Self::new(name)
        }
    }

    /// Returns the job's records; `None` once it is destroyed.
    pub(in crate::fleet) async fn print(
        &mut self,
        cluster: &Cluster,
        tail: Option<usize>,
    ) -> Result<Option<JobRecord>> {
        let fleet = store::read_fleet(cluster).await?;
        let Some(record) = fleet
            .jobs
            .get(&self.name)
            .filter(|_| fleet.has_job(&self.name))
        else {
            return Ok(None);
        };
        let running = record
            .runs
            .current
            .as_ref()
            .filter(|run| run.started_at.is_some() && run.number > self.done);
        let last = record.runs.last.as_ref().map(|run| run.number);
        // Finish the run that was being printed before the next one begins.
        let saved = record.output.as_ref().filter(|output| {
            Some(output.run) == last
                && output.run > self.done
                && (record.runs.current.is_none() || output.run == self.printed.0)
        });
        if let Some(output) = saved {
            self.write(output, true, tail)?;
            self.done = output.run;
        }
        if let Some(run) = running
            && let Some(output) = job::current_output(cluster, &fleet, &self.name, run).await?
        {
            self.write(&output, false, tail)?;
        }
        Ok(Some(record.clone()))
    }

    fn write(&mut self, output: &Output, is_complete: bool, tail: Option<usize>) -> io::Result<()> {
        // The last line of a running job may still grow.
        let end = match output.text.rfind('\n') {
            _ if is_complete => output.text.len(),
            end => end.map_or(0, |end| end + 1),
        };
        let text = &output.text[..end];
        let before = if self.printed.0 == output.run {
            &self.printed.1
        } else {
            ""
        };
        let known = overlap(before, text);
        if known == 0 && output.is_truncated && !text.is_empty() {
            note(&format!(
                "gap: only the last {} KiB of a run are kept, and {} KiB once another run has ended.",
                Output::LIMIT >> 10,
                Output::EARLIER_LIMIT >> 10
            ));
        }
        let lines = Vec::from_iter(text[known..].lines());
        let mut stdout = io::stdout().lock();
        for line in &lines[lines.len().saturating_sub(tail.unwrap_or(usize::MAX))..] {
            writeln!(stdout, "{line}")?;
        }
        if !text.is_empty() {
            self.printed = (output.run, text.to_owned());
        }
        Ok(())
    }
}

/// Prints the run with this number, unless it is the current one. Returns whether it has printed it.
pub(super) async fn print_ended(
    cluster: &Cluster,
    name: &str,
    number: u64,
    tail: Option<usize>,
) -> Result<bool> {
    let fleet = store::read_fleet(cluster).await?;
    let found = (fleet.jobs.get(name))
        .and_then(|job| Some((job, job.runs.all().find(|run| run.number == number)?)));
    let (job, run) = found.ok_or_else(|| {
        format!("job {name} has no run {number} on record. `homelabctl history --runs {name}` lists its runs")
    })?;
    if job.runs.current.as_ref() == Some(run) {
        return Ok(false);
    }
    let mut outputs = job.output.iter().flat_map(Output::all);
    match outputs.find(|output| output.run == number) {
        Some(output) => JobOutput::new(name).write(output, true, tail)?,
        None => note("this run has no output on record."),
    }
    note_outcome(name, run)?;
    Ok(true)
}

pub(super) fn note_outcome(name: &str, run: &Run) -> Result<()> {
    if let Some((outcome, at)) = run.outcome().zip(run.ended_at()) {
        let time = jiff::Timestamp::from_millisecond(at.0)?;
        note(&format!(
            "{time:.0} run {} of job {name} {outcome}.",
            run.number
        ));
    }
    Ok(())
}

/// Returns the length of the beginning of `new` with which `old` ends. Both are the last whole lines of a growing text.
fn overlap(old: &str, new: &str) -> usize {
    let starts = [0]
        .into_iter()
        .chain(old.match_indices('\n').map(|(end, _)| end + 1));
    let mut ends = starts.map(|start| &old[start..]);
    ends.find(|end| new.starts_with(end)).map_or(0, str::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_read_prints_only_its_new_lines() {
        for (old, new, printed) in [
            ("", "a\n", "a\n"),
            ("a\n", "a\na\n", "a\n"),
            ("a\nb\n", "b\nc\n", "c\n"),
            ("a\n", "x\n", "x\n"),
        ] {
            assert_eq!(&new[overlap(old, new)..], printed, "{old:?} {new:?}");
        }
    }
}
