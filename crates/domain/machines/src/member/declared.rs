//! Validates the configuration of a `homelab_cluster_member` and turns it into a [`MemberSpec`]. Skips values that
//! OpenTofu doesn't know yet, because the checks run again once they are known.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::member::{Address, MemberSpec, OnDestroy, Role, State, Storage};
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, attribute};
use domain_spec::value::{duration, name};
use serde::Deserialize;

use crate::member::declared::os::DeclaredOs;

mod address;
mod identity;
pub mod os;
mod settings;
#[cfg(test)]
mod tests;

/// A member's configuration, without defaults applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Declared {
    pub name: Given<String>,
    pub address: Given<String>,
    /// `bootstrap`, or `join`, which is the default.
    pub role: Given<String>,
    pub server_fingerprint: Given<String>,
    pub groups: Given<Vec<Given<String>>>,
    pub config: Given<BTreeMap<String, Given<String>>>,
    pub failure_domain: Given<String>,
    /// `online` or `evacuated`.
    pub state: Given<String>,
    pub storage: Given<DeclaredStorage>,
    pub metrics_certificate: Given<String>,
    #[serde(skip)]
    pub os: Given<DeclaredOs>,
    pub wait: Given<bool>,
    pub on_destroy: Given<DeclaredOnDestroy>,
    #[serde(default)]
    pub timeouts: DeclaredTimeouts,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredStorage {
    pub pool: Given<String>,
    pub driver: Given<String>,
    pub source: Given<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredOnDestroy {
    pub evacuate: Given<bool>,
    pub force: Given<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredTimeouts {
    pub create: Given<String>,
    pub update: Given<String>,
    pub delete: Given<String>,
}

/// The timeouts of a member's operations, with defaults applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// Covers installing, booting and joining the machine. The default is one hour.
    pub create: Duration,
    /// Defaults to 30 minutes, because an evacuation can be slow.
    pub update: Duration,
    /// Covers emptying and removing the member. The default is 30 minutes.
    pub delete: Duration,
}

/// The reason why a configuration can't be turned into a spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpecError {
    Refused(Vec<Issue>),
    /// Some value is still unknown.
    Unknown,
}

impl Declared {
    /// Validates the known values and returns all issues.
    pub fn check(&self) -> Vec<Issue> {
        self.read().1
    }

    /// Returns the normalised spec, if the configuration is valid and fully known.
    pub fn spec(&self) -> Result<MemberSpec, SpecError> {
        match self.read() {
            (_, issues) if !issues.is_empty() => Err(SpecError::Refused(issues)),
            (Some(spec), _) => Ok(spec),
            (None, _) => Err(SpecError::Unknown),
        }
    }

    /// Returns the `on_destroy` options. An unknown option counts as `false`.
    pub fn on_destroy(&self) -> OnDestroy {
        let given = self.on_destroy.known();
        let is = |given: Option<&Given<bool>>| given.and_then(Given::known) == Some(&true);
        OnDestroy {
            evacuate: is(given.map(|given| &given.evacuate)),
            force: is(given.map(|given| &given.force)),
        }
    }

    /// Returns the timeouts. Uses the default for each one that is absent, unknown or invalid.
    pub fn deadlines(&self) -> Timeouts {
        let read = |given: &Given<String>, default: u64| {
            let declared = given.known().and_then(|text| duration::parse(text).ok());
            declared.unwrap_or(Duration::from_secs(default))
        };
        Timeouts {
            create: read(&self.timeouts.create, 60 * 60),
            update: read(&self.timeouts.update, 30 * 60),
            delete: read(&self.timeouts.delete, 30 * 60),
        }
    }

    /// Parses all attributes and collects all issues. An unknown value makes the spec `None`, but adds no issue.
    fn read(&self) -> (Option<MemberSpec>, Vec<Issue>) {
        let mut issues = Vec::new();
        let name = read_name(&self.name, &mut issues);
        let address = address::read(&self.address, &mut issues);
        let role = read_keyword(&self.role, "role", &ROLES, &mut issues);
        let server_fingerprint = identity::read_fingerprint(&self.server_fingerprint, &mut issues);
        let groups = settings::read_groups(&self.groups, &mut issues);
        let config = settings::read_config(&self.config, &mut issues);
        let failure_domain = settings::read_failure_domain(&self.failure_domain, &mut issues);
        let state = read_keyword(&self.state, "state", &STATES, &mut issues);
        let storage = settings::read_storage(&self.storage, &mut issues);
        let metrics_certificate =
            identity::read_certificate(&self.metrics_certificate, &mut issues);
        settings::check_timeouts(&self.timeouts, &mut issues);
        let os = self.os.optional(|os| os.read(&mut issues));
        if self.wait == Given::Known(false) {
            check_later_join(role.flatten(), address.as_ref(), &mut issues);
        }
        let spec = || {
            Some(MemberSpec {
                name: name?,
                address: address?,
                role: role?.unwrap_or(Role::Join),
                server_fingerprint: server_fingerprint?,
                groups: groups?,
                config: config?,
                failure_domain: failure_domain?,
                state: state?,
                storage: storage?,
                metrics_certificate: metrics_certificate?,
                os: os?.unwrap_or_default(),
            })
        };
        (spec(), issues)
    }
}

/// Checks that the agent can join a member with `wait = false`.
fn check_later_join(role: Option<Role>, address: Option<&Address>, issues: &mut Vec<Issue>) {
    let mut refuse = |summary, detail| issues.push(Issue::new(attribute("wait"), summary, detail));
    if role == Some(Role::Bootstrap) {
        refuse(
            "The apply must wait for the first member",
            "No agent runs before the cluster exists. Remove `wait = false` from the member whose role is \"bootstrap\".",
        );
    }
    if address.is_some_and(|address| address.host.parse::<std::net::Ipv4Addr>().is_err()) {
        refuse(
            "The agent can only join a machine at an IPv4 address",
            "The agent's network has neither DNS nor IPv6. Declare the machine's IPv4 address, or remove `wait = false`.",
        );
    }
}

const ROLES: [(&str, Role); 2] = [("bootstrap", Role::Bootstrap), ("join", Role::Join)];
const STATES: [(&str, State); 2] = [("online", State::Online), ("evacuated", State::Evacuated)];

/// An optional attribute: `None` if it is unknown or invalid, `Some(None)` if it is absent.
type Optional<T> = Option<Option<T>>;

/// Parses an optional attribute with `read`, which returns `None` for an invalid value.
fn optional<T, U>(given: &Given<T>, read: impl FnOnce(&T) -> Option<U>) -> Optional<U> {
    match given {
        Given::Absent => Some(None),
        Given::Unknown => None,
        Given::Known(value) => read(value).map(Some),
    }
}

fn read_name(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<String> {
    let text = given.known()?;
    issues.extend(name::issue(attribute("name"), "member", text));
    Some(text.clone())
}

fn read_keyword<T: Copy>(
    given: &Given<String>,
    name: &'static str,
    words: &[(&str, T); 2],
    issues: &mut Vec<Issue>,
) -> Optional<T> {
    optional(given, |text| {
        let known = words.iter().find(|(word, _)| word == text);
        if known.is_none() {
            issues.push(Issue::new(
                attribute(name),
                format!("Unknown {name} of a member"),
                format!(
                    "It is {text:?}. Expected {:?} or {:?}.",
                    words[0].0, words[1].0
                ),
            ));
        }
        known.map(|(_, meaning)| *meaning)
    })
}

/// Converts `storage`. Returns `None` while any of its attributes is unknown.
fn storage(declared: &DeclaredStorage) -> Optional<Storage> {
    let source = optional(&declared.source, |text| Some(text.clone()))?;
    Some(Some(Storage {
        pool: declared.pool.known()?.clone(),
        driver: declared.driver.known()?.clone(),
        source,
    }))
}
