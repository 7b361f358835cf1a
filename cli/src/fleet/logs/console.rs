//! Reads the lines of a workload without a kept log. Incus clears a console at each read, and knows no times.

use domain_workloads::logs::parse::{self, Entry};
use domain_workloads::logs::screen::without_screen_codes;
use incus::console::Reader;
use reconcile::clock;
use reconcile::cluster::Cluster;

pub(super) struct Console {
    reader: Reader,
    /// The last line so far, if its newline has not arrived yet.
    partial: Vec<u8>,
}

impl Console {
    pub(super) fn new(project: &str, workload: &str) -> Self {
        Self {
            reader: Reader::new(project, workload),
            partial: Vec::new(),
        }
    }

    pub(super) async fn read(
        &mut self,
        cluster: &Cluster,
        is_last: bool,
    ) -> Result<Vec<Entry>, incus::Error> {
        let new = match self.reader.read(&cluster.client).await {
            // A rollout has deleted the workload.
            Err(error) if error.is_not_found() => Vec::new(),
            new => new?,
        };
        Ok(self.lines(&new, is_last || new.is_empty()))
    }

    fn lines(&mut self, new: &[u8], flushes: bool) -> Vec<Entry> {
        self.partial.extend(new);
        let finished = self
            .partial
            .iter()
            .rposition(|byte| flushes || *byte == b'\n')
            .map_or(0, |index| index + 1);
        let finished = self.partial.drain(..finished);
        let lines = finished.as_slice().split_inclusive(|byte| *byte == b'\n');
        let text = Vec::from_iter(lines.flat_map(without_screen_codes));
        parse::entries(&text, &[], clock::now())
    }
}

#[cfg(test)]
mod tests {
    use domain_workloads::logs::parse;

    use super::*;

    #[test]
    fn a_line_that_arrives_in_parts_is_printed_whole() {
        let mut console = Console::new("default", "web");
        assert_eq!(
            parse::text(&console.lines(b"one\r\n\r\ntw", false)),
            "one\n"
        );
        assert_eq!(console.lines(b"o\r", false), []);
        assert_eq!(parse::text(&console.lines(b"\n", false)), "two");
    }
}
