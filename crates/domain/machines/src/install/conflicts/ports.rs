//! Parses the `listen` key of Incus `proxy` devices, such as `udp:[::]:53,5353`, `tcp:0.0.0.0:8000-8010` or
//! `unix:/run/web.socket`, to find clashes on the host. Skips malformed values, because Incus reports those.

use core::net::IpAddr;
use std::collections::BTreeMap;

use domain_spec::app::declared::GivenMap;
use domain_spec::value::given::Given;

type Devices = Given<BTreeMap<String, Given<GivenMap>>>;

/// A proxy device that listens on the host.
pub(super) struct Listener<'a> {
    pub(super) device: &'a str,
    /// The raw value of `listen`.
    pub(super) text: &'a str,
    on: Socket<'a>,
}

enum Socket<'a> {
    Path(&'a str),
    Ports {
        protocol: &'a str,
        address: IpAddr,
        /// Inclusive port ranges.
        ports: Vec<(u16, u16)>,
    },
}

/// Whether the plan knows the device's `type`. For a proxy device, `listen` and `bind` must be known too.
pub(super) fn is_known(device: &Given<GivenMap>) -> bool {
    let Some(keys) = device.known() else {
        return !device.is_unknown();
    };
    let is_unknown = |key: &str| keys.get(key).is_some_and(Given::is_unknown);
    match keys.get("type").and_then(Given::known) {
        Some(r#type) if r#type == "proxy" => !is_unknown("listen") && !is_unknown("bind"),
        _ => !is_unknown("type"),
    }
}

/// Returns the proxy devices that listen on the host.
pub(super) fn listeners(devices: &Devices) -> Vec<Listener<'_>> {
    let devices = devices.known().into_iter().flatten();
    let listeners = devices.filter_map(|(device, keys)| {
        let keys = keys.known()?;
        let key = |name: &str| keys.get(name).unwrap_or(&Given::Absent);
        let at_host = match key("bind") {
            Given::Absent => true,
            Given::Unknown => false,
            Given::Known(bind) => bind == "host",
        };
        let text = key("listen").known()?;
        let is_proxy = key("type").known().is_some_and(|own| own == "proxy");
        let on = parse(text).filter(|_| is_proxy && at_host)?;
        Some(Listener { device, text, on })
    });
    listeners.collect()
}

fn parse(text: &str) -> Option<Socket<'_>> {
    let (protocol, rest) = text.split_once(':')?;
    match protocol {
        "unix" => Some(Socket::Path(rest)),
        "tcp" | "udp" => {
            let (address, ports) = rest.rsplit_once(':')?;
            let address = address.trim_start_matches('[').trim_end_matches(']');
            let address: IpAddr = address.parse().ok()?;
            let ports = ports.split(',').map(range).collect::<Option<_>>()?;
            Some(Socket::Ports {
                protocol,
                address,
                ports,
            })
        }
        _ => None,
    }
}

fn range(text: &str) -> Option<(u16, u16)> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some((first.parse().ok()?, last.parse().ok()?))
}

impl Listener<'_> {
    /// Whether the two listeners would conflict on the same host.
    pub(super) fn clashes(&self, other: &Listener<'_>) -> bool {
        match (&self.on, &other.on) {
            (Socket::Path(own), Socket::Path(other)) => own == other,
            (
                Socket::Ports {
                    protocol,
                    address,
                    ports,
                },
                Socket::Ports {
                    protocol: other_protocol,
                    address: other_address,
                    ports: other_ports,
                },
            ) => {
                let same_address = addresses_overlap(*address, *other_address);
                let overlap = |own: &(u16, u16)| {
                    other_ports
                        .iter()
                        .any(|other| own.0 <= other.1 && other.0 <= own.1)
                };
                protocol == other_protocol && same_address && ports.iter().any(overlap)
            }
            _ => false,
        }
    }
}

/// Whether two listen addresses overlap. `[::]` covers all addresses, and `0.0.0.0` all IPv4 addresses.
fn addresses_overlap(one: IpAddr, other: IpAddr) -> bool {
    let takes_in = |all: IpAddr, one: IpAddr| match all {
        IpAddr::V6(all) => all.is_unspecified(),
        IpAddr::V4(all) => all.is_unspecified() && one.is_ipv4(),
    };
    one == other || takes_in(one, other) || takes_in(other, one)
}

#[cfg(test)]
mod tests {
    use super::addresses_overlap;

    #[test]
    fn wildcard_addresses_overlap_specific_ones() {
        for (one, other, same) in [
            ("0.0.0.0", "10.0.0.1", true),
            ("10.0.0.1", "10.0.0.1", true),
            ("10.0.0.1", "10.0.0.2", false),
            ("::", "10.0.0.1", true),
            ("::", "::1", true),
            // The IPv4 wildcard doesn't cover IPv6 addresses.
            ("0.0.0.0", "::1", false),
        ] {
            let address = |text: &str| text.parse().expect("an address");
            assert_eq!(
                addresses_overlap(address(one), address(other)),
                same,
                "{one} {other}"
            );
            assert_eq!(
                addresses_overlap(address(other), address(one)),
                same,
                "{other} {one}"
            );
        }
    }
}
