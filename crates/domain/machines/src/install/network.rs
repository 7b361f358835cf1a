//! Assigns the static addresses of one network to machines. The result depends only on the configuration and on the
//! addresses in the prior state, so the plan shows the final addresses and the apply computes the same ones.

use core::net::Ipv4Addr;
use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use domain_spec::value::issue::Issue;

mod assign;
mod check;
mod model;

/// The configuration of a `homelab_network`, not validated yet.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Config {
    pub name: Given<String>,
    /// `lan`, which is the default, or `overlay`.
    pub kind: Given<String>,
    /// The subnet, such as `192.168.1.0/24`.
    pub cidr: Given<String>,
    /// The router's address. Only for a LAN.
    pub gateway: Given<String>,
    /// The addresses of the DNS servers. Only for a LAN.
    pub dns: Given<Vec<Given<String>>>,
    /// The addresses that the DHCP server doesn't hand out, as `first-last`. Only for a LAN.
    pub static_range: Given<String>,
    /// Maps each machine to its pinned address. A null value requests the next free address.
    pub claims: Given<BTreeMap<String, Given<String>>>,
}

/// Each machine's address from the last apply. Passing it to [`plan`] keeps the assignments stable.
pub type CurrentAddresses = BTreeMap<String, Ipv4Addr>;

/// The result of [`plan`]. A value is `None` only if it depends on an unknown input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignments {
    /// Maps each machine to its address. The map is `None` while `claims` is unknown.
    pub addresses: Option<BTreeMap<String, Option<Ipv4Addr>>>,
    /// The subnet's prefix length: 24 for `192.168.1.0/24`.
    pub prefix_length: Option<u8>,
    /// The number of addresses that are still free.
    pub free: Option<u64>,
}

/// Validates the configuration alone, without the assigned addresses. Skips unknown values.
pub fn check(config: &Config) -> Vec<Issue> {
    check::check(config).1
}

/// Assigns an address to every machine in `claims`, deterministically and in O(n log n).
///
/// 1. A pinned machine gets its pin. Two machines can swap addresses with two pins.
/// 2. A machine that already has an address keeps it.
/// 3. New machines get the lowest free addresses, in the order of their names.
///
/// Every address is unique and inside the range, and is not the network, broadcast, gateway or hub address. A machine
/// gets a DNS server's address only by pinning it. While a pin or the range is unknown, the result has only the
/// addresses that can't change in the apply.
///
/// A machine's address changes only if the user pins that machine, because certificates and people rely on the address.
///
/// # Errors
/// Returns all issues at once: those of [`check`], pins on an address that another machine keeps, current addresses
/// that a changed `cidr`, `gateway` or `static_range` excludes, and a range that is too small.
pub fn plan(config: &Config, held: &CurrentAddresses) -> Result<Assignments, Vec<Issue>> {
    let (network, mut issues) = check::check(config);
    let assigned = assign::assign(&network, held);
    issues.extend(assigned.issues);
    if issues.is_empty() {
        Ok(assigned.assignments)
    } else {
        Err(issues)
    }
}

#[cfg(test)]
mod properties;

#[cfg(test)]
mod tests;
