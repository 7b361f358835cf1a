//! Reads `kind: Network`, and works out the ranges that its machines get their addresses from.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;

use super::document::{Mapping, Text, check_unique};
use crate::report::Report;
use crate::yaml::Node;

pub(super) type Range = RangeInclusive<Ipv4Addr>;

pub(super) struct Network<'a> {
    pub(super) name: Text<'a>,
    /// The whole document, for the lines of its keys.
    pub(super) document: &'a Node,
    pub(super) addressing: Addressing,
}

pub(super) enum Addressing {
    InRepository(Lan),
    /// The repository has only the name. The web app of homelab-ops has the rest.
    InWebApp,
    /// The report has the error.
    Invalid,
}

pub(super) struct Lan {
    /// From the network address to the broadcast address.
    pub(super) subnet: Range,
    pub(super) prefix_length: u32,
    pub(super) gateway: Option<Ipv4Addr>,
    pub(super) dns: Vec<Ipv4Addr>,
    /// The ranges for machines, in ascending order. There are two if they lie on both sides of the DHCP pool.
    pub(super) ranges: Vec<Range>,
}

pub(super) fn read_all<'a>(documents: &'a [Node], report: &mut Report) -> Vec<Network<'a>> {
    let networks = Vec::from_iter(documents.iter().filter_map(|one| read(one, report)));
    let names = networks
        .iter()
        .map(|one| (one.name.value, one.name.location));
    check_unique(names, "network has this name", report);
    networks
}

fn read<'a>(node: &'a Node, report: &mut Report) -> Option<Network<'a>> {
    let mut document = Mapping::document(node, report)?;
    let name = document.required("name");
    let (cidr, gateway) = (document.text("cidr"), document.text("gateway"));
    let excluded = document.text("dhcp_excluded_range");
    let dns = document.texts("dns");
    let (mode, pool) = document.child("dhcp").map(read_dhcp).unwrap_or_default();
    document.finish();

    let addressing = if let Some(cidr) = cidr {
        let gateway = gateway.and_then(|text| address(text, report));
        let dns = Vec::from_iter(dns.iter().filter_map(|text| dns_server(*text, report)));
        let [excluded, pool] = [excluded, pool].map(|text| range(text?, report));
        subnet(cidr, report).map_or(Addressing::Invalid, |(subnet, prefix_length)| {
            let is_full = mode.is_some_and(|mode| mode.value == "full");
            let ranges = match (is_full, excluded, pool) {
                (false, Some(own), _) | (true, _, Some(own)) => vec![own],
                (false, None, Some(other)) | (true, Some(other), None) => around(&other, &subnet),
                (true, None, None) => vec![subnet.clone()],
                (false, None, None) => Vec::new(),
            };
            Addressing::InRepository(Lan {
                subnet,
                prefix_length,
                gateway,
                dns,
                ranges,
            })
        })
    } else if let Some(text) = gateway.or(excluded).or(pool).or(dns.first().copied()) {
        report.error(
            text.location,
            "The network has addresses, but no `cidr`. Add it, such as `cidr: 192.168.1.0/24`.",
        );
        Addressing::Invalid
    } else {
        Addressing::InWebApp
    };
    Some(Network {
        name: name?,
        document: node,
        addressing,
    })
}

/// Returns the mode and the pool.
fn read_dhcp<'a>(mut dhcp: Mapping<'a, '_>) -> (Option<Text<'a>>, Option<Text<'a>>) {
    let mode = dhcp.one_of("mode", &["off", "proxy", "reservations", "full"]);
    let pool = dhcp.text("pool");
    match mode {
        Some(Text { value: "off", location }) => dhcp.report.ignore(location, "The provider runs no DHCP server either."),
        Some(mode) => dhcp.report.warn(
            mode.location,
            "The provider runs no DHCP server. Make sure that yours doesn't lease the addresses of `static_range`.",
        ),
        None => {}
    }
    if let Some(pool) = pool {
        dhcp.report.ignore(
            pool.location,
            "The provider needs no DHCP pool, only `static_range`.",
        );
    }
    dhcp.finish();
    (mode, pool)
}

pub(super) fn address(text: Text<'_>, report: &mut Report) -> Option<Ipv4Addr> {
    parse(
        text,
        "an IPv4 address, such as `192.168.1.10`",
        report,
        |value| value.parse().ok(),
    )
}

fn dns_server(text: Text<'_>, report: &mut Report) -> Option<Ipv4Addr> {
    if let Ok(IpAddr::V6(_)) = text.value.parse() {
        report.warn(
            text.location,
            "An IPv6 DNS server is left out, because `homelab_instance` takes only IPv4 addresses.",
        );
        return None;
    }
    address(text, report)
}

fn range(text: Text<'_>, report: &mut Report) -> Option<Range> {
    parse(
        text,
        "a range of IPv4 addresses, such as `192.168.1.200-192.168.1.250`",
        report,
        |value| {
            let (first, last) = value.split_once('-')?;
            Some(first.trim().parse().ok()?..=last.trim().parse().ok()?)
                .filter(|range: &Range| !range.is_empty())
        },
    )
}

/// Returns the addresses and the prefix length. Like homelab-ops, it ignores host bits.
fn subnet(text: Text<'_>, report: &mut Report) -> Option<(Range, u32)> {
    parse(
        text,
        "an IPv4 network, such as `192.168.1.0/24`",
        report,
        |value| {
            let (address, length) = value.split_once('/')?;
            let (bits, length) = (
                address.parse::<Ipv4Addr>().ok()?.to_bits(),
                length.parse().ok()?,
            );
            let hosts = u32::MAX.checked_shr(length)?;
            Some((
                Ipv4Addr::from(bits & !hosts)..=Ipv4Addr::from(bits | hosts),
                length,
            ))
        },
    )
}

fn parse<T>(
    text: Text<'_>,
    expected: &str,
    report: &mut Report,
    read: impl FnOnce(&str) -> Option<T>,
) -> Option<T> {
    let value = read(text.value);
    if value.is_none() {
        report.error(text.location, format!("Expected {expected}."));
    }
    value
}

/// Returns the parts of `subnet` below and above `range`.
fn around(range: &Range, subnet: &Range) -> Vec<Range> {
    let below = range
        .start()
        .to_bits()
        .checked_sub(1)
        .map(|last| *subnet.start()..=last.into());
    let above = range
        .end()
        .to_bits()
        .checked_add(1)
        .map(|first| first.into()..=*subnet.end());
    below
        .into_iter()
        .chain(above)
        .filter(|part| !part.is_empty())
        .collect()
}
