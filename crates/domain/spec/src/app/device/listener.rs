//! Parses the host ports of `proxy` devices. A proxy device listens on the host unless it has `bind=instance`.

use std::net::Ipv4Addr;

use super::Device;
use crate::service::Port;

/// The host address and ports on which a proxy device listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    protocol: String,
    address: String,
    /// Inclusive port ranges.
    ports: Vec<(u16, u16)>,
}

/// Returns the host ports of a device; `None` if it has none, or if `listen` is invalid, which Incus refuses later.
pub fn host_ports(device: &Device) -> Option<Listener> {
    let text = |key: &str| device.get(key).map(String::as_str);
    let is_inside = matches!(text("bind"), Some("instance" | "guest" | "container"));
    if text("type") != Some("proxy") || is_inside {
        return None;
    }
    let (protocol, rest) = text("listen")?.split_once(':')?;
    let (address, ports) = rest.rsplit_once(':')?;
    let ports = ports
        .split(',')
        .map(port_range)
        .collect::<Option<Vec<_>>>()?;
    Some(Listener {
        protocol: protocol.to_owned(),
        address: address.trim_matches(['[', ']']).to_owned(),
        ports,
    })
}

/// Parses `80` or `8000-8010`.
pub fn port_range(text: &str) -> Option<(u16, u16)> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some((first.parse().ok()?, last.parse().ok()?))
}

impl Listener {
    /// Returns the listen address, unless it is a wildcard, loopback or IPv6 address.
    pub fn address(&self) -> Option<Ipv4Addr> {
        let address: Ipv4Addr = self.address.parse().ok()?;
        (!address.is_unspecified() && !address.is_loopback()).then_some(address)
    }

    /// Whether the device listens on `port` on all addresses of the host.
    pub fn listens_on(&self, port: Port) -> bool {
        let mut ranges = self.ports.iter();
        is_any(&self.address)
            && self.protocol == port.protocol.as_str()
            && ranges.any(|(first, last)| (*first..=*last).contains(&port.listen))
    }

    pub fn overlaps(&self, other: &Listener) -> bool {
        let meets =
            self.address == other.address || is_any(&self.address) || is_any(&other.address);
        let crosses = |(first, last): &(u16, u16)| {
            let mut others = other.ports.iter();
            others.any(|(from, to)| first <= to && from <= last)
        };
        self.protocol == other.protocol && meets && self.ports.iter().any(crosses)
    }
}

fn is_any(address: &str) -> bool {
    matches!(address, "0.0.0.0" | "::" | "")
}
