//! Helps the agent find a pending member on the network. A pending member is a machine with `wait = false` that the
//! agent has not joined to the cluster yet.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::member::decision::Waiting;

/// The prefix length of the largest network that the agent searches.
const SHORTEST_PREFIX: u8 = 22;

impl Waiting {
    /// Whether the wait is for a machine that is not installed or updated yet, which can take hours.
    pub fn is_for_machine(&self) -> bool {
        matches!(
            self,
            Self::Host(_)
                | Self::Trust
                | Self::Initializing
                | Self::Version { .. }
                | Self::VersionRefused(_)
                | Self::Blocked { .. }
        )
    }
}

/// Returns the addresses to scan: all other hosts in the subnet of `own`. A larger subnet is cut to the /22 around
/// `own`.
pub fn search_range(own: Ipv4Net) -> Vec<Ipv4Addr> {
    let range = Ipv4Net::new(own.addr(), own.prefix_len().max(SHORTEST_PREFIX));
    range
        .iter()
        .flat_map(Ipv4Net::hosts)
        .filter(|host| *host != own.addr())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_stays_within_the_subnet_and_a_slash_22() {
        let range = |text: &str| search_range(text.parse().expect("a subnet"));
        assert_eq!(range("10.0.0.1/30"), [Ipv4Addr::new(10, 0, 0, 2)]);
        let large = range("10.9.5.1/8");
        assert_eq!((large.len(), large[0]), (1021, Ipv4Addr::new(10, 9, 4, 1)));
    }
}
