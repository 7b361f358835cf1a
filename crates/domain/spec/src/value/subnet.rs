//! Parses IPv4 addresses, subnets and address ranges, with a specific error for each mistake. IPv6 is refused, because
//! each machine gets one IPv4 address.

use core::fmt;
use core::net::{Ipv4Addr, Ipv6Addr};

use ipnet::{IpAdd, IpSub, Ipv4Net};

/// The shortest allowed prefix, that of 10.0.0.0/8. A larger subnet could include unusable addresses, such as loopback.
const MIN_PREFIX: u8 = 8;

/// The longest allowed prefix. A /30 just fits the network address, a gateway, a machine and the broadcast address.
const MAX_PREFIX: u8 = 30;

/// An IPv4 subnet from /8 to /30, without host bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subnet(Ipv4Net);

/// An inclusive address range with `first <= last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Range {
    pub first: Ipv4Addr,
    pub last: Ipv4Addr,
}

/// The reason why an address, subnet or range is invalid. Each message completes a sentence such as `The CIDR "x" …`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("is not an IPv4 address")]
    NotAnAddress,
    #[error("is IPv6, and machines get IPv4 addresses only")]
    Ipv6,
    #[error("has no prefix length")]
    MissingPrefix,
    #[error("has the prefix length {0:?}, which is not a number from {MIN_PREFIX} to {MAX_PREFIX}")]
    Prefix(String),
    #[error("has host bits set; the network of that address is {0}")]
    HostBits(Subnet),
    #[error("is in a special-purpose block (0.0.0.0/8, loopback, multicast or reserved)")]
    Unusable,
    #[error("is not two addresses with a hyphen between")]
    NotARange,
    #[error("ends before it starts; the correct order is {0}")]
    Reversed(Range),
}

pub fn parse_address(text: &str) -> Result<Ipv4Addr, Error> {
    text.parse().map_err(|_| {
        if text.parse::<Ipv6Addr>().is_ok() {
            Error::Ipv6
        } else {
            Error::NotAnAddress
        }
    })
}

impl Subnet {
    pub fn parse(text: &str) -> Result<Self, Error> {
        match Self::parse_host(text)? {
            (address, subnet) if address == subnet.network() => Ok(subnet),
            (_, subnet) => Err(Error::HostBits(subnet)),
        }
    }

    /// Parses a CIDR that may have host bits, such as `10.0.0.1/24`, into its address and its subnet.
    pub fn parse_host(text: &str) -> Result<(Ipv4Addr, Self), Error> {
        let Some((address, prefix)) = text.split_once('/') else {
            parse_address(text)?;
            return Err(Error::MissingPrefix);
        };
        let address = parse_address(address)?;
        // Compare the prefix length as text, to refuse "+24" and "08". `Ipv4Net::from_str` would accept "08".
        let net = (MIN_PREFIX..=MAX_PREFIX)
            .find(|length| length.to_string() == prefix)
            .and_then(|length| Ipv4Net::new(address, length).ok())
            .ok_or_else(|| Error::Prefix(prefix.to_owned()))?;
        if matches!(address.octets()[0], 0 | 127 | 224..) {
            return Err(Error::Unusable);
        }
        Ok((address, Self(net.trunc())))
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        self.0.contains(&address)
    }

    pub fn network(self) -> Ipv4Addr {
        self.0.network()
    }

    pub fn broadcast(self) -> Ipv4Addr {
        self.0.broadcast()
    }

    /// Returns the first host address. In a WireGuard overlay, the hub gets this address.
    pub fn first_usable(self) -> Ipv4Addr {
        self.network().saturating_add(1)
    }

    pub fn last_usable(self) -> Ipv4Addr {
        self.broadcast().saturating_sub(1)
    }

    pub fn prefix_length(self) -> u8 {
        self.0.prefix_len()
    }

    pub fn to_range(self) -> Range {
        Range {
            first: self.network(),
            last: self.broadcast(),
        }
    }
}

impl Range {
    pub fn parse(text: &str) -> Result<Self, Error> {
        let (first, last) = text.split_once('-').ok_or(Error::NotARange)?;
        let either = |text| match parse_address(text) {
            Err(Error::NotAnAddress) => Err(Error::NotARange),
            other => other,
        };
        let (first, last) = (either(first)?, either(last)?);
        if first > last {
            let turned = Self {
                first: last,
                last: first,
            };
            return Err(Error::Reversed(turned));
        }
        Ok(Self { first, last })
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        (self.first..=self.last).contains(&address)
    }

    pub fn size(self) -> u64 {
        u64::from(self.last.to_bits()) - u64::from(self.first.to_bits()) + 1
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.0)
    }
}

impl fmt::Display for Range {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.first, self.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_subnets_report_the_reason() {
        for (text, part) in [
            ("", "is not an IPv4 address"),
            ("lan", "is not an IPv4 address"),
            ("192.168.1.0", "has no prefix length"),
            ("192.168.1/24", "is not an IPv4 address"),
            ("192.168.01.0/24", "is not an IPv4 address"),
            ("192.168.1.0 /24", "is not an IPv4 address"),
            ("fd00::/64", "is IPv6"),
            ("192.168.1.0/", "prefix length \"\""),
            ("192.168.1.0/33", "prefix length \"33\""),
            ("192.168.1.0/31", "not a number from 8 to 30"),
            ("192.0.0.0/7", "not a number from 8 to 30"),
            ("192.168.1.0/024", "prefix length \"024\""),
            ("10.0.0.0/08", "prefix length \"08\""),
            ("192.168.1.0/+24", "prefix length \"+24\""),
            ("192.168.1.0/24/1", "prefix length \"24/1\""),
            (
                "192.168.1.5/24",
                "the network of that address is 192.168.1.0/24",
            ),
            ("10.1.0.0/8", "the network of that address is 10.0.0.0/8"),
            ("0.0.0.0/8", "is in a special-purpose block"),
            ("127.0.0.0/8", "is in a special-purpose block"),
            ("224.0.0.0/24", "is in a special-purpose block"),
        ] {
            let message = Subnet::parse(text).expect_err(text).to_string();
            assert!(message.contains(part), "{text}: {message}");
        }
    }

    #[test]
    fn a_subnet_spans_network_to_broadcast_address() {
        for (text, network, broadcast) in [
            ("192.168.1.0/24", "192.168.1.0", "192.168.1.255"),
            ("10.0.0.0/8", "10.0.0.0", "10.255.255.255"),
            ("10.0.0.4/30", "10.0.0.4", "10.0.0.7"),
        ] {
            let subnet = Subnet::parse(text).expect(text);
            assert_eq!(subnet.to_string(), text);
            assert_eq!(subnet.network().to_string(), network);
            assert_eq!(subnet.broadcast().to_string(), broadcast);
            assert!(subnet.contains(subnet.network()) && subnet.contains(subnet.broadcast()));
            let behind = Ipv4Addr::from_bits(subnet.broadcast().to_bits() + 1);
            assert!(!subnet.contains(behind), "{text} contains {behind}");
        }
    }

    #[test]
    fn invalid_ranges_report_the_reason() {
        for (text, part) in [
            ("", "is not two addresses"),
            ("192.168.1.10", "is not two addresses"),
            ("192.168.1.10-", "is not two addresses"),
            ("192.168.1.10-20", "is not two addresses"),
            ("192.168.1.10 - 192.168.1.20", "is not two addresses"),
            (
                "192.168.1.1-192.168.1.2-192.168.1.3",
                "is not two addresses",
            ),
            ("fd00::1-fd00::2", "is IPv6"),
            (
                "192.168.1.20-192.168.1.10",
                "the correct order is 192.168.1.10-192.168.1.20",
            ),
        ] {
            let message = Range::parse(text).expect_err(text).to_string();
            assert!(message.contains(part), "{text}: {message}");
        }
    }

    #[test]
    fn a_range_includes_both_ends() {
        let range = Range::parse("10.0.0.9-10.0.0.11").expect("a valid range");
        assert_eq!(range.size(), 3);
        for (last_octet, inside) in [(8, false), (9, true), (11, true), (12, false)] {
            assert_eq!(range.contains(Ipv4Addr::new(10, 0, 0, last_octet)), inside);
        }
        let one = Range::parse("10.0.0.9-10.0.0.9").expect("a range of one");
        assert_eq!(one.size(), 1);
    }
}
