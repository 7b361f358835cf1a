//! Detects when a draining workload has finished its open connections.
//!
//! The workload's network counters show whether it has traffic. A slow request causes no traffic, so a quiet workload
//! has finished only if its kernel also lists no open connection.

use core::time::Duration;
use std::collections::BTreeSet;

/// The files in which the kernel of a workload lists its TCP sockets.
pub const SOCKET_TABLES: [&str; 2] = ["/proc/1/net/tcp", "/proc/1/net/tcp6"];

/// A workload is quiet when it has had almost no traffic for this long.
const IDLE_TIME: Duration = Duration::from_secs(2);

/// The bytes that an idle workload may send and receive within [`IDLE_TIME`], for ARP, DHCP and neighbour discovery.
const IDLE_BYTES: u64 = 1024;

/// The traffic history of one draining workload.
#[derive(Debug, Clone, Copy, Default)]
pub struct Drain {
    /// The time of the workload's last traffic, and its total of sent and received bytes at that time.
    moved: Option<(Duration, u64)>,
}

impl Drain {
    /// Returns whether the workload is quiet. `elapsed` is its draining time, and `bytes` is the total that it has sent
    /// and received.
    pub fn is_quiet(&mut self, elapsed: Duration, bytes: Option<u64>) -> bool {
        bytes.is_some_and(|bytes| {
            self.moved
                .take_if(|(_, before)| bytes.abs_diff(*before) > IDLE_BYTES);
            let (since, _) = *self.moved.get_or_insert((elapsed, bytes));
            elapsed.saturating_sub(since) >= IDLE_TIME
        })
    }
}

/// Whether the [`SOCKET_TABLES`] list a connection that another machine has opened to a listening port.
pub fn has_open_connections(tables: &str) -> bool {
    const ESTABLISHED: &str = "01";
    /// The client has sent everything, and may still wait for the answer.
    const CLOSE_WAIT: &str = "08";
    const LISTEN: &str = "0A";
    let (mut listening, mut connected) = (BTreeSet::new(), BTreeSet::new());
    for line in tables.lines() {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let mut socket = || fields.next()?.split_once(':');
        let Some(((local, port), (remote, _))) = socket().zip(socket()) else {
            continue;
        };
        match fields.next() {
            Some(LISTEN) => listening.insert(port),
            Some(ESTABLISHED | CLOSE_WAIT) if local != remote => connected.insert(port),
            _ => continue,
        };
    }
    !listening.is_disjoint(&connected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workload_is_quiet_after_two_seconds_without_traffic() {
        let end = |bytes: fn(u64) -> Option<u64>| {
            let mut drain = Drain::default();
            (0..100).find(|at| drain.is_quiet(Duration::from_secs(*at), bytes(*at)))
        };
        assert_eq!(end(|at| Some(at * 100)), Some(2), "idle");
        assert_eq!(end(|at| Some(at.min(20) * 5000)), Some(22), "a download");
        assert_eq!(end(|at| Some(at * 5000)), None, "a stream");
        assert_eq!(end(|_| None), None, "Incus doesn't answer");
    }

    #[test]
    fn only_a_client_of_another_machine_keeps_a_workload_draining() {
        let listening = "  sl  local_address rem_address   st tx_queue\n   0: 00000000:0050 00000000:0000 0A 00000000:00000000\n";
        for (socket, is_open, what) in [
            ("05004D0A:0050 0200630A:C350 01", true, "a slow request"),
            (
                "05004D0A:0050 0200630A:C350 08",
                true,
                "a client that has sent everything",
            ),
            (
                "05004D0A:0050 0200630A:C350 06",
                false,
                "a closed connection",
            ),
            (
                "05004D0A:C350 09004D0A:1538 01",
                false,
                "a connection to a database",
            ),
            (
                "0100007F:0050 0100007F:C350 01",
                false,
                "a connection inside the workload",
            ),
        ] {
            let tables = format!("{listening}   1: {socket} 00000000:00000000\n");
            assert_eq!(has_open_connections(&tables), is_open, "{what}");
        }
    }
}
