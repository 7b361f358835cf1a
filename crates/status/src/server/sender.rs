//! Checks who has opened a connection. A member's port is open on all its addresses, also on public ones.

use std::net::IpAddr;

use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _};
use tokio::time::timeout;

use super::REQUEST_TIMEOUT;

/// The longest first line of the PROXY protocol, version 1.
const MAX_LINE_BYTES: u64 = 107;

/// Reads the first line of a connection. Returns the addresses of the sender and of the member, if the sender is private.
pub(crate) async fn read(stream: impl AsyncBufRead + Unpin) -> Option<[IpAddr; 2]> {
    let (mut head, mut line) = (stream.take(MAX_LINE_BYTES), String::new());
    let _ = timeout(REQUEST_TIMEOUT, head.read_line(&mut line)).await;
    parse(&line).filter(is_private)
}

fn parse(line: &str) -> Option<[IpAddr; 2]> {
    let mut addresses = line.strip_prefix("PROXY ")?.split(' ').skip(1);
    Some([
        addresses.next()?.parse().ok()?,
        addresses.next()?.parse().ok()?,
    ])
}

/// Whether the sender has a private address, or an IPv6 address of the member's own subnet.
fn is_private(&[sender, member]: &[IpAddr; 2]) -> bool {
    match (sender.to_canonical(), member) {
        (IpAddr::V4(sender), _) => {
            // Tailscale uses 100.64.0.0/10.
            let is_shared = matches!(sender.octets(), [100, 64..128, ..]);
            sender.is_private() || sender.is_loopback() || sender.is_link_local() || is_shared
        }
        (IpAddr::V6(sender), IpAddr::V6(member)) => {
            sender.is_unique_local() || sender.segments()[..4] == member.segments()[..4]
        }
        (IpAddr::V6(_), IpAddr::V4(_)) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_private_senders_and_ipv6_neighbours_get_an_answer() {
        for (addresses, expected) in [
            ("TCP4 192.168.1.20 192.168.1.210", true),
            ("TCP4 100.101.1.2 100.90.0.1", true),
            ("TCP4 203.0.113.7 192.168.1.210", false),
            ("TCP4 203.0.113.7 203.0.113.8", false),
            ("TCP6 fd00::2 fd01::1", true),
            ("TCP6 2001:db8:0:1::2 2001:db8:0:1::1", true),
            ("TCP6 2001:db8:0:2::2 2001:db8:0:1::1", false),
            ("UNKNOWN", false),
        ] {
            let line = format!("PROXY {addresses} 50000 9440\r\n");
            assert_eq!(
                parse(&line).is_some_and(|one| is_private(&one)),
                expected,
                "{line}"
            );
        }
        assert_eq!(parse("GET / 10.0.0.1 10.0.0.2\r\n"), None);
    }
}
