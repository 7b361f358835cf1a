//! The writes that a database has confirmed, and the rules that they must keep. All times are durations since 1970.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};

/// One run of PostgreSQL, from its start to its end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Server {
    pub(super) started_at: Duration,
    pub(super) host: String,
}

#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) id: u32,
    /// The member on which the client runs, or `LAN`.
    pub(super) client: String,
    pub(super) server: Server,
    pub(super) sent_at: Duration,
    pub(super) confirmed_at: Duration,
}

/// The confirmed writes of one database, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Writes {
    pub(super) all: Vec<Write>,
    /// The ids that an earlier failover was allowed to lose.
    pub(super) excused: BTreeSet<u32>,
}

impl Writes {
    /// Returns a client's first confirmed write that it has sent after `time`.
    pub(super) fn first_after(&self, client: &str, time: Duration) -> Option<&Write> {
        self.all
            .iter()
            .find(|write| write.client == client && write.sent_at > time)
    }

    pub(super) fn servers(&self) -> BTreeSet<&Server> {
        self.all.iter().map(|write| &write.server).collect()
    }

    /// Returns the first write of the newest server.
    pub(super) fn first_of_newest_server(&self) -> Option<&Write> {
        let newest = self.servers().pop_last()?;
        self.all.iter().find(|write| write.server == *newest)
    }

    /// Returns the writes that `rows` lacks without an excuse.
    pub(super) fn missing_in(&self, rows: &BTreeSet<u32>) -> Vec<&Write> {
        let is_missing =
            |write: &&Write| !rows.contains(&write.id) && !self.excused.contains(&write.id);
        self.all.iter().filter(is_missing).collect()
    }

    /// Returns the longest time between two confirmed writes, of which the second is after `time`.
    pub(super) fn longest_pause_after(&self, time: Duration) -> Duration {
        let pairs = self
            .all
            .windows(2)
            .filter(|pair| pair[1].confirmed_at > time);
        let pauses = pairs.map(|pair| pair[1].confirmed_at.saturating_sub(pair[0].confirmed_at));
        pauses.max().unwrap_or_default()
    }

    /// Checks that no server has confirmed a write after a later one had started.
    pub(super) fn expect_one_writer(&self) -> Result<()> {
        for later in self.servers() {
            let is_late =
                |write: &&Write| write.server < *later && write.confirmed_at > later.started_at;
            if let Some(write) = self.all.iter().rfind(is_late) {
                bail!(
                    "two writers: {} has confirmed a write of the client on {} {:.1?} after the start of {}: {write:?}",
                    write.server.host,
                    write.client,
                    write.confirmed_at - later.started_at,
                    later.host
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns writes from the second at which their server started, and the second of their confirmation.
    fn writes(times: &[(u64, u64)]) -> Writes {
        let write = |(&(started, confirmed), id): (&(u64, u64), u32)| Write {
            id,
            client: "m1".to_owned(),
            server: Server {
                started_at: Duration::from_secs(started),
                host: "db".to_owned(),
            },
            sent_at: Duration::from_secs(confirmed),
            confirmed_at: Duration::from_secs(confirmed),
        };
        Writes {
            all: times.iter().zip(0..).map(write).collect(),
            excused: BTreeSet::new(),
        }
    }

    #[test]
    fn a_write_after_the_start_of_a_successor_is_found() {
        for (times, is_right) in [
            ([(0, 1), (0, 9), (10, 12)], true),
            ([(0, 1), (0, 11), (10, 12)], false),
            ([(0, 1), (10, 12), (0, 30)], false),
        ] {
            assert_eq!(
                writes(&times).expect_one_writer().is_ok(),
                is_right,
                "{times:?}"
            );
        }
    }
}
