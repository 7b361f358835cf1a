//! Finds conflicts between networks, machines and apps, for the provider function `validate_fleet`. A provider plans
//! one resource at a time, so a normal plan can't find these conflicts.

use std::collections::BTreeMap;

use domain_spec::app::declared::GivenMap;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};

mod apps;
mod machines;
mod ports;

/// The user's map or list of networks, machines or apps. Each entry comes with its key or index.
pub type Entries<T> = Given<Vec<(Step, Given<T>)>>;

/// The declared resources, reduced to the attributes that can conflict.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Declarations {
    pub networks: Entries<Network>,
    pub machines: Entries<Machine>,
    pub apps: Entries<App>,
}

/// An entry of `networks`, or the `network` attribute of a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Network {
    pub name: Given<String>,
    pub cidr: Given<String>,
    pub gateway: Given<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Machine {
    pub name: Given<String>,
    pub mac: Given<String>,
    pub role: Given<String>,
    pub address: Given<String>,
    pub network: Given<Network>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct App {
    pub name: Given<String>,
    pub r#type: Given<String>,
    pub replicas: Given<String>,
    pub primary: Given<String>,
    /// The attribute `placement.group`.
    pub group: Given<String>,
    /// The attribute `workload.devices`.
    pub devices: Given<BTreeMap<String, Given<GivenMap>>>,
}

/// The result of [`check`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckResult {
    /// The conflicts between known values.
    pub issues: Vec<Issue>,
    /// Whether the lists of networks, machines and apps are known, which they may not be in `tofu validate`. While this
    /// is `false`, the caller should hold back `issues`, so that the user later sees all issues at once.
    pub listed: bool,
    /// Whether all relevant attributes are known. If not, a later check may find more issues.
    pub complete: bool,
}

/// Finds all conflicts. Skips unknown values. Also skips malformed values, because each resource validates its own.
pub fn check(fleet: &Declarations) -> CheckResult {
    let mut issues = Vec::new();
    machines::check(fleet, &mut issues);
    apps::check(fleet, &mut issues);
    CheckResult {
        issues,
        listed: fleet.is_listed(),
        complete: fleet.is_known(),
    }
}

impl Declarations {
    fn is_listed(&self) -> bool {
        entries_are_known(&self.networks, |_| true)
            && entries_are_known(&self.machines, |_| true)
            && entries_are_known(&self.apps, |_| true)
    }

    fn is_known(&self) -> bool {
        let network = |network: &Network| known([&network.name, &network.cidr, &network.gateway]);
        let machine = |machine: &Machine| {
            let texts = [&machine.name, &machine.mac, &machine.role, &machine.address];
            known(texts) && is_known(&machine.network, network)
        };
        let app = |app: &App| {
            let texts = [
                &app.name,
                &app.r#type,
                &app.replicas,
                &app.primary,
                &app.group,
            ];
            known(texts)
                && is_known(&app.devices, |devices| {
                    devices.values().all(ports::is_known)
                })
        };
        entries_are_known(&self.networks, network)
            && entries_are_known(&self.machines, machine)
            && entries_are_known(&self.apps, app)
    }
}

fn known<const N: usize>(texts: [&Given<String>; N]) -> bool {
    texts.iter().all(|text| !text.is_unknown())
}

fn is_known<T>(given: &Given<T>, inside: impl Fn(&T) -> bool) -> bool {
    !given.is_unknown() && given.known().is_none_or(inside)
}

fn entries_are_known<T>(entries: &Entries<T>, inside: impl Fn(&T) -> bool) -> bool {
    is_known(entries, |entries| {
        entries.iter().all(|(_, entry)| is_known(entry, &inside))
    })
}

/// Returns the known entries with their positions.
fn entries<'a, T>(
    kind: &'static str,
    entries: &'a Entries<T>,
) -> impl Iterator<Item = (Position<'a>, &'a T)> {
    let all = entries.known().into_iter().flatten();
    all.filter_map(move |(step, entry)| Some((Position { kind, step }, entry.known()?)))
}

/// The position of an entry in the input, such as `machines["a"]`.
#[derive(Debug, Clone, Copy)]
struct Position<'a> {
    kind: &'static str,
    step: &'a Step,
}

impl<'a> Position<'a> {
    /// Returns the path of one of the entry's attributes.
    fn at(self, attribute: &'static str) -> Vec<Step> {
        let kind = Step::Attribute(self.kind);
        vec![kind, self.step.clone(), Step::Attribute(attribute)]
    }

    /// Returns the entry's name, or its map key if it has no name.
    fn name(self, given: &'a Given<String>) -> Option<&'a str> {
        match (given, self.step) {
            (Given::Known(name), _) => Some(name),
            (Given::Absent, Step::Key(key)) => Some(key),
            _ => None,
        }
    }

    /// Formats the position for a message, such as `machines["a"]`.
    fn describe(self) -> String {
        match self.step {
            Step::Key(key) => format!("{}[{key:?}]", self.kind),
            Step::Index(index) => format!("{}[{index}]", self.kind),
            Step::Attribute(name) => format!("{}.{name}", self.kind),
        }
    }
}

/// Finds duplicate keys. For each duplicate, returns the key's first position, the duplicate's position, and the key.
fn duplicates<'a, K: Ord + Clone>(
    entries: impl Iterator<Item = (Position<'a>, K)>,
) -> Vec<(Position<'a>, Position<'a>, K)> {
    let mut first: BTreeMap<K, Position<'a>> = BTreeMap::new();
    let mut repeated = Vec::new();
    for (place, key) in entries {
        match first.get(&key) {
            Some(earlier) => repeated.push((*earlier, place, key)),
            None => {
                first.insert(key, place);
            }
        }
    }
    repeated
}

#[cfg(test)]
mod properties;

#[cfg(test)]
mod tests;
