//! Sends a write to a unit, and evaluates the writes of its client. Times count from 1970.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::http;
use crate::scenarios::moves::database::now;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Write {
    id: usize,
    sent_at: Duration,
    pub(crate) confirmed_at: Option<Duration>,
}

impl Write {
    /// Sends the write from this thread's network namespace.
    pub(super) fn send(address: SocketAddr, id: usize) -> Write {
        let ask = || -> Result<Duration> {
            let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
            stream.set_read_timeout(Some(READ_TIMEOUT))?;
            let (_, body) = http::ask(stream, ("GET", &format!("/cgi-bin/write?{id}")), &[], &[])?;
            ensure!(body == b"written", "the app has not confirmed the write");
            Ok(now())
        };
        Write {
            id,
            sent_at: now(),
            confirmed_at: ask().ok(),
        }
    }
}

/// The writes to one unit, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Writes(pub(super) Vec<Write>);

impl Writes {
    /// Returns when the unit has first confirmed a write that was sent after `time`.
    pub(crate) fn first_answer_after(&self, time: Duration) -> Option<Duration> {
        self.sent_after(time).find_map(|write| write.confirmed_at)
    }

    pub(crate) fn missed_after(&self, time: Duration) -> usize {
        let writes = self.sent_after(time);
        writes.filter(|write| write.confirmed_at.is_none()).count()
    }

    /// Returns the confirmed writes that one of the `logs` lacks.
    pub(super) fn missing_in(&self, logs: &[String]) -> Vec<Write> {
        let ids = |log: &String| BTreeSet::from_iter(log.lines().flat_map(str::parse::<usize>));
        let logs = Vec::from_iter(logs.iter().map(ids));
        let is_lost = |write: &Write| {
            write.confirmed_at.is_some() && logs.iter().any(|log| !log.contains(&write.id))
        };
        self.0.iter().copied().filter(is_lost).collect()
    }

    fn sent_after(&self, time: Duration) -> impl Iterator<Item = &Write> {
        self.0.iter().filter(move |write| write.sent_at >= time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The write with the id N is sent after N seconds. The ids 1 and 2 get no answer.
    fn writes() -> Writes {
        let write = |(id, is_confirmed): (usize, bool)| {
            let sent_at = Duration::from_secs(id as u64);
            Write {
                id,
                sent_at,
                confirmed_at: is_confirmed.then_some(sent_at + Duration::from_millis(500)),
            }
        };
        let answers = [true, false, false, true, true].into_iter();
        Writes(answers.enumerate().map(write).collect())
    }

    #[test]
    fn an_answer_to_a_write_from_before_a_fault_does_not_end_the_outage() {
        let fault = Duration::from_millis(200);
        assert_eq!(
            writes().first_answer_after(fault),
            Some(Duration::from_millis(3500))
        );
        assert_eq!(writes().missed_after(fault), 2);
    }

    #[test]
    fn a_confirmed_write_is_lost_if_one_app_lacks_it() {
        let lost = writes().missing_in(&["0\n3\n4\n".to_owned(), "0\n1\n4\n".to_owned()]);
        assert_eq!(Vec::from_iter(lost.iter().map(|write| write.id)), [3]);
    }
}
