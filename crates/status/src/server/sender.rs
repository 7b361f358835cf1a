//! Checks who has opened a connection. A member's port is open on all its addresses, also on public ones.

use std::net::IpAddr;

/// The longest first line of the PROXY protocol, version 1.
pub(super) const MAX_LINE_BYTES: u64 = 107;

/// Whether the sender in such a line has a private address, or an IPv6 address of the member's own subnet.
pub(super) fn is_private(line: &str) -> bool {
    let words = line.strip_prefix("PROXY ").unwrap_or_default().split(' ');
    let mut addresses = words.skip(1).map(|word| word.parse::<IpAddr>());
    let (Some(Ok(sender)), Some(Ok(member))) = (addresses.next(), addresses.next()) else {
        return false;
    };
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
            assert_eq!(is_private(&line), expected, "{line}");
        }
        assert!(!is_private("GET / 10.0.0.1 10.0.0.2\r\n"));
    }
}
