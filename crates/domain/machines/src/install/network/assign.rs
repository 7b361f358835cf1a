//! Assigns addresses in a parsed network: first to pinned machines, which request a specific address, then to machines
//! that keep their address, then to new ones.

use core::net::Ipv4Addr;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::issue::{Issue, attribute, element};

use super::model::{Claim, Kind, Network, Pool, Reserved};
use super::{Assignments, CurrentAddresses};

/// The assignments, which are valid only if `issues` is empty.
pub(super) struct Assigned {
    pub(super) assignments: Assignments,
    pub(super) issues: Vec<Issue>,
}

pub(super) fn assign(network: &Network<'_>, held: &CurrentAddresses) -> Assigned {
    let mut assignments = Assignments {
        addresses: None,
        prefix_length: network.subnet.map(|subnet| subnet.prefix_length()),
        free: None,
    };
    let Some(claims) = &network.claims else {
        return Assigned {
            assignments,
            issues: Vec::new(),
        };
    };
    let pool = network.pool();
    let keepers = kept_addresses(claims, held);
    let mut issues = collisions(claims, &keepers);
    if let Some(pool) = &pool {
        issues.extend(check_kept_addresses(network, pool, &keepers));
    }

    let mut addresses: BTreeMap<&str, Option<Ipv4Addr>> = claims
        .iter()
        .map(|(machine, claim)| (*machine, fixed_address(machine, *claim, held)))
        .collect();
    if let Some(pool) = &pool {
        match newcomers(pool, &mut addresses, claims) {
            Ok(free) => assignments.free = free,
            Err(shortage) => issues.push(shortage.issue(network, pool)),
        }
    }
    let owned = |(machine, address): (&str, _)| (machine.to_owned(), address);
    assignments.addresses = Some(addresses.into_iter().map(owned).collect());
    Assigned {
        assignments,
        issues,
    }
}

/// Returns a machine's pinned address, or else its current address. Returns `None` if the pinned address is unknown.
fn fixed_address(machine: &str, claim: Claim, held: &CurrentAddresses) -> Option<Ipv4Addr> {
    match claim {
        Claim::Pinned(pin) => Some(pin),
        Claim::Next => held.get(machine).copied(),
        Claim::Undecided => None,
    }
}

/// Returns the machines that have an address and no pin, and therefore keep their address.
fn kept_addresses<'a>(
    claims: &BTreeMap<&'a str, Claim>,
    held: &CurrentAddresses,
) -> BTreeMap<&'a str, Ipv4Addr> {
    claims
        .iter()
        .filter(|(_, claim)| **claim == Claim::Next)
        .filter_map(|(machine, _)| Some((*machine, *held.get(*machine)?)))
        .collect()
}

/// Reports an unpinned machine's address if another machine is pinned to that address or also has it in the state.
fn collisions(claims: &BTreeMap<&str, Claim>, keepers: &BTreeMap<&str, Ipv4Addr>) -> Vec<Issue> {
    let mut issues = Vec::new();
    let mut kept_by: BTreeMap<Ipv4Addr, &str> = BTreeMap::new();
    for (machine, address) in keepers {
        // Only a state that was edited by hand can have one address for two machines.
        if let Some(other) = kept_by.insert(*address, machine) {
            let detail = format!(
                "The state gives the address {address} to both {other:?} and {machine:?}. Expected one machine for \
                 each address. Pin one of these machines to another address in `claims`."
            );
            let summary = format!("Machine {machine:?} holds the address of another machine");
            issues.push(Issue::new(element("claims", machine), summary, detail));
        }
    }
    for (machine, claim) in claims {
        if let Claim::Pinned(pin) = claim
            && let Some(holder) = kept_by.get(pin)
        {
            let detail = format!(
                "Machine {machine:?} is pinned to {pin}, which machine {holder:?} got in an earlier apply. Pin \
                 {machine:?} to a free address, or pin {holder:?} to another one, or remove the claim of {holder:?}."
            );
            let summary =
                format!("Machine {machine:?} is pinned to the address of machine {holder:?}");
            issues.push(Issue::new(element("claims", machine), summary, detail));
        }
    }
    issues
}

/// Reports machines whose current address is no longer allowed after a change of the network, with one issue per cause.
/// The provider never gives them new addresses itself: the user must pin the machines or undo the change.
fn check_kept_addresses(
    network: &Network<'_>,
    pool: &Pool,
    keepers: &BTreeMap<&str, Ipv4Addr>,
) -> Vec<Issue> {
    let mut by_cause: BTreeMap<(&'static str, String), Vec<String>> = BTreeMap::new();
    for (machine, address) in keepers {
        let range_attribute = range_attribute(network.kind);
        let cause = match pool.reserved.get(address) {
            Some(Reserved::Gateway) => ("gateway", "the gateway's".to_owned()),
            Some(reserved) => ("cidr", format!("{reserved} now")),
            None if !pool.range.contains(*address) => {
                (range_attribute, format!("outside of {}", pool.range))
            }
            None => continue,
        };
        by_cause
            .entry(cause)
            .or_default()
            .push(format!("{machine} ({address})"));
    }
    by_cause
        .into_iter()
        .map(|((name, reason), machines)| {
            let detail = format!(
                "These machines hold an address that is {reason}: {}. The provider never changes a machine's \
                 address by itself. Change {name} so that it allows these addresses, or pin each of these \
                 machines to a free address in claims. Changing the name of the network replaces it and gives \
                 every machine a new address.",
                machines.join(", ")
            );
            let summary = format!("The new value of {name} would leave machines without their address");
            Issue::new(attribute(name), summary, detail)
        })
        .collect()
}

/// Returns the name of the attribute that defines the address range.
fn range_attribute(kind: Option<Kind>) -> &'static str {
    match kind {
        Some(Kind::Overlay) => "cidr",
        Some(Kind::Lan) | None => "static_range",
    }
}

/// The data for the error message that a network has too few addresses for its machines.
struct Shortage {
    claims: u64,
    usable: u64,
    taken: u64,
    without: Vec<String>,
    /// The DNS servers' addresses inside the range. A machine gets such an address only if the user pins it.
    resolvers: Vec<Ipv4Addr>,
}

impl Shortage {
    fn issue(self, network: &Network<'_>, pool: &Pool) -> Issue {
        let name = range_attribute(network.kind);
        let Self {
            claims,
            usable,
            taken,
            without,
            resolvers,
        } = self;
        let plural = |count: u64| if count == 1 { "" } else { "s" };
        let mut detail = format!(
            "{claims} machine{} claim{} an address of {}, which has {usable} usable one{}, {taken} of them pinned or held.",
            plural(claims),
            if claims == 1 { "s" } else { "" },
            pool.range,
            plural(usable),
        );
        let mut ways_out = format!("Widen {name}, or remove claims");
        if !resolvers.is_empty() {
            detail += &format!(
                " The range also contains the resolvers {}, from dns. A machine gets such an address only if you pin it.",
                format_first_few(&resolvers)
            );
            ways_out = format!(
                "Widen {name}, pin a machine to a resolver's address in claims, or remove claims"
            );
        }
        detail += &format!(
            " {} without an address: {}. {ways_out}.",
            without.len(),
            without.join(", ")
        );
        Issue::new(
            attribute(name),
            format!(
                "The network has {usable} address{} for {claims} machine{}",
                if usable == 1 { "" } else { "es" },
                plural(claims)
            ),
            detail,
        )
    }
}

/// Formats the first four addresses and the number of the remaining ones.
fn format_first_few(addresses: &[Ipv4Addr]) -> String {
    const SHOWN: usize = 4;
    let shown: Vec<String> = addresses
        .iter()
        .take(SHOWN)
        .map(Ipv4Addr::to_string)
        .collect();
    match addresses.len().saturating_sub(SHOWN) {
        0 => shown.join(" and "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Assigns addresses to new machines, ordered by machine name, and returns how many addresses are left. Assigns nothing
/// while a pinned address is unknown, because it could turn out to be any free address.
fn newcomers(
    pool: &Pool,
    addresses: &mut BTreeMap<&str, Option<Ipv4Addr>>,
    claims: &BTreeMap<&str, Claim>,
) -> Result<Option<u64>, Shortage> {
    let taken: BTreeSet<Ipv4Addr> = addresses.values().flatten().copied().collect();
    let undecided = claims.values().any(|claim| *claim == Claim::Undecided);
    let mut walk = FreeAddresses::new(pool, &taken);
    let available = walk.remaining();
    let usable = pool.range.size() - count_in_range(pool, pool.reserved.keys());
    let waiting = |claim: &Claim| matches!(claim, Claim::Next);
    let newcomers: Vec<&str> = addresses
        .iter()
        .filter(|(machine, address)| address.is_none() && claims.get(*machine).is_some_and(waiting))
        .map(|(machine, _)| *machine)
        .collect();
    let claiming = addresses.len() as u64;
    if newcomers.len() as u64 > available || claiming > usable {
        let served = usize::try_from(available).unwrap_or(usize::MAX);
        let spare = |address: &&Ipv4Addr| {
            pool.range.contains(**address)
                && !taken.contains(address)
                && !pool.reserved.contains_key(address)
        };
        let resolvers: Vec<Ipv4Addr> = pool.resolvers.iter().filter(spare).copied().collect();
        return Err(Shortage {
            claims: claiming,
            usable: usable - resolvers.len() as u64,
            resolvers,
            taken: count_in_range(pool, taken.iter()),
            without: newcomers
                .into_iter()
                .skip(served)
                .map(str::to_owned)
                .collect(),
        });
    }
    if undecided {
        return Ok(None);
    }
    let left = available - newcomers.len() as u64;
    for machine in newcomers {
        addresses.insert(machine, walk.next());
    }
    Ok(Some(left))
}

/// Counts the addresses that are inside the pool's range.
fn count_in_range<'a>(pool: &Pool, addresses: impl Iterator<Item = &'a Ipv4Addr>) -> u64 {
    addresses
        .filter(|address| pool.range.contains(**address))
        .count() as u64
}

/// An iterator over the free addresses of a pool, lowest first. All new machines share one pass over the range, which
/// avoids quadratic time.
struct FreeAddresses<'a> {
    pool: &'a Pool,
    taken: &'a BTreeSet<Ipv4Addr>,
    /// The next address to try. It is a `u64` so that it can point past the last IPv4 address.
    position: u64,
}

impl<'a> FreeAddresses<'a> {
    fn new(pool: &'a Pool, taken: &'a BTreeSet<Ipv4Addr>) -> Self {
        Self {
            pool,
            taken,
            position: u64::from(pool.range.first.to_bits()),
        }
    }

    /// Counts the pool's free addresses, regardless of `position`. Doesn't iterate, because a range may have millions.
    fn remaining(&self) -> u64 {
        let unavailable: BTreeSet<&Ipv4Addr> = self
            .taken
            .iter()
            .chain(self.pool.reserved.keys())
            .chain(&self.pool.resolvers)
            .collect();
        self.pool.range.size() - count_in_range(self.pool, unavailable.into_iter())
    }
}

impl Iterator for FreeAddresses<'_> {
    type Item = Ipv4Addr;

    fn next(&mut self) -> Option<Ipv4Addr> {
        while self.position <= u64::from(self.pool.range.last.to_bits()) {
            let address = Ipv4Addr::from_bits(u32::try_from(self.position).ok()?);
            self.position += 1;
            let unavailable = self.taken.contains(&address)
                || self.pool.reserved.contains_key(&address)
                || self.pool.resolvers.contains(&address);
            if !unavailable {
                return Some(address);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::value::subnet::Range;

    use super::*;

    /// Guards against quadratic time by counting the visited addresses.
    #[test]
    fn assigning_many_machines_visits_each_address_once() {
        let range = Range::parse("10.0.0.0-10.1.255.255").expect("a valid range");
        let pool = Pool {
            range,
            reserved: BTreeMap::from([(range.first, Reserved::Network)]),
            resolvers: BTreeSet::new(),
        };
        // The lower half is taken, so restarting the search for each machine would take 65,000 × 65,000 steps.
        let taken: BTreeSet<Ipv4Addr> = (1..=65_000)
            .map(|offset| Ipv4Addr::from_bits(range.first.to_bits() + offset))
            .collect();
        let mut walk = FreeAddresses::new(&pool, &taken);
        assert_eq!(walk.remaining(), 131_072 - 65_000 - 1);
        let given: Vec<Ipv4Addr> = walk.by_ref().take(65_000).collect();
        assert!(given.is_sorted() && given.iter().all(|address| !taken.contains(address)));
        let looked_at = walk.position - u64::from(range.first.to_bits());
        assert_eq!(looked_at, 1 + 65_000 + 65_000);
    }
}
