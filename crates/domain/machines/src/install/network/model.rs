//! The parsed form of a network's configuration, from which addresses are assigned.

use core::fmt;
use core::net::{IpAddr, Ipv4Addr};
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::subnet::{Range, Subnet};

/// A parsed network. A field is `None` if its attribute is unknown or invalid. If the mistake is obvious, such as host
/// bits in the CIDR, the field holds the corrected value instead. The mistake is still reported.
#[derive(Debug, Default)]
pub(super) struct Network<'a> {
    pub(super) kind: Option<Kind>,
    pub(super) subnet: Option<Subnet>,
    pub(super) gateway: Option<Ipv4Addr>,
    pub(super) dns: Option<Vec<IpAddr>>,
    pub(super) static_range: Option<Range>,
    pub(super) claims: Option<BTreeMap<&'a str, Claim>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A local network with a router, whose DHCP server leaves a range free for static addresses.
    Lan,
    /// The WireGuard overlay. The hub has the first address, and machines get addresses from the rest of the subnet.
    Overlay,
}

/// A machine's request for an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claim {
    /// Keep the current address, or else take the next free one.
    Next,
    Pinned(Ipv4Addr),
    /// The user has pinned the machine to an address, but that address is unknown or invalid.
    Undecided,
}

/// The addresses that can be assigned to machines.
#[derive(Debug)]
pub(super) struct Pool {
    pub(super) range: Range,
    /// The addresses that no machine may have. They may lie outside the range.
    pub(super) reserved: BTreeMap<Ipv4Addr, Reserved>,
    /// The addresses of the LAN's DNS servers. Automatic assignment skips them, to avoid an address conflict. The user
    /// may still pin a machine to one of them, because that machine may be the DNS server.
    pub(super) resolvers: BTreeSet<Ipv4Addr>,
}

/// The reason why an address is reserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reserved {
    Network,
    Broadcast,
    Gateway,
    Hub,
    Probe,
}

impl Network<'_> {
    /// Returns the pool, or `None` while an attribute that defines it is unknown or invalid.
    pub(super) fn pool(&self) -> Option<Pool> {
        let (subnet, kind) = (self.subnet?, self.kind?);
        let range = match kind {
            Kind::Lan => self.static_range?,
            Kind::Overlay => subnet.to_range(),
        };
        let resolvers = match kind {
            Kind::Lan => {
                // Return `None` while the gateway is unknown. Otherwise a machine might get the gateway's address.
                self.gateway?;
                self.dns.as_ref()?.iter().filter_map(ipv4).collect()
            }
            Kind::Overlay => BTreeSet::new(),
        };
        Some(Pool {
            range,
            reserved: self.reserved(),
            resolvers,
        })
    }

    /// Returns the reserved addresses that are known so far.
    pub(super) fn reserved(&self) -> BTreeMap<Ipv4Addr, Reserved> {
        let mut reserved = BTreeMap::new();
        if let Some(gateway) = self.gateway {
            reserved.insert(gateway, Reserved::Gateway);
        }
        if let Some(subnet) = self.subnet {
            if self.kind == Some(Kind::Overlay) {
                // An overlay reserves its first and last host address, so a /30 overlay has none left for machines.
                reserved.insert(subnet.last_usable(), Reserved::Probe);
                reserved.insert(subnet.first_usable(), Reserved::Hub);
            }
            reserved.insert(subnet.network(), Reserved::Network);
            reserved.insert(subnet.broadcast(), Reserved::Broadcast);
        }
        reserved
    }
}

fn ipv4(address: &IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(*address),
        IpAddr::V6(_) => None,
    }
}

impl fmt::Display for Reserved {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Network => "the network address",
            Self::Broadcast => "the broadcast address",
            Self::Gateway => "the gateway",
            Self::Hub => "the hub of the overlay",
            Self::Probe => "reserved for a peer that probes the overlay",
        })
    }
}
