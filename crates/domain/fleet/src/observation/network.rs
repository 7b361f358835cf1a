//! The observed managed bridges and network forwards of a cluster. Incus allows one forward per member and address,
//! so all apps on a member use the same forward. Each app changes only its own rules, called its [`Share`].

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use domain_spec::app::AppSpec;
use domain_spec::app::device::{self, Devices, devices_of_profiles, is_true};
use domain_spec::bridge_name;
use domain_spec::service::Port;
use domain_spec::value::subnet::Subnet;

use crate::observation::{Link, Observation, Workload};

/// The cluster's network state that services depend on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Network {
    /// Each member's own address. The key is `None` on a standalone server.
    pub hosts: BTreeMap<Option<String>, Ipv4Addr>,
    /// The managed bridges that hand out IPv4 addresses, by name.
    pub bridges: BTreeMap<String, Bridge>,
    /// The network forwards on these bridges.
    pub forwards: BTreeMap<ForwardKey, Forward>,
}

/// A managed bridge that hands out IPv4 addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bridge {
    pub gateway: Ipv4Addr,
    pub(super) subnet: Subnet,
    /// The inclusive range from which workloads get fixed addresses: the first DHCP range, or else the whole subnet.
    /// Addresses outside the DHCP range are avoided, because users may have assigned them by hand.
    pub range: (Ipv4Addr, Ipv4Addr),
}

impl Bridge {
    /// Parses the configuration of a managed bridge. Returns `None` if the bridge hands out no IPv4 addresses.
    pub fn read(config: &BTreeMap<String, String>) -> Option<Self> {
        let (gateway, subnet) = Subnet::parse_host(config.get("ipv4.address")?).ok()?;
        let has_dhcp = config.get("ipv4.dhcp").is_none_or(|text| is_true(text));
        let declared = config.get("ipv4.dhcp.ranges").and_then(|ranges| {
            let (first, last) = ranges.split(',').next()?.split_once('-')?;
            first.trim().parse().ok().zip(last.trim().parse().ok())
        });
        let declared = declared.filter(|(first, last)| {
            first <= last && subnet.contains(*first) && subnet.contains(*last)
        });
        let range = declared.unwrap_or((subnet.first_usable(), subnet.last_usable()));
        has_dhcp.then_some(Self {
            gateway,
            subnet,
            range,
        })
    }

    /// Whether the address is in the bridge's subnet, and so can be the target of a forward.
    pub fn contains(&self, address: Ipv4Addr) -> bool {
        self.subnet.contains(address)
    }
}

/// The member, bridge and listen address that identify a network forward.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ForwardKey {
    /// The cluster member that has the forward; `None` on a standalone server.
    pub member: Option<String>,
    /// The name of the bridge.
    pub network: String,
    /// The address that clients connect to.
    pub address: Ipv4Addr,
}

impl fmt::Display for ForwardKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.address)?;
        let mut member = self.member.iter();
        member.try_for_each(|member| write!(formatter, " (member {member})"))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forward {
    /// Whether homelab created this forward. homelab never changes a forward that someone else created.
    pub is_managed: bool,
    /// Each app's rules, keyed by `<project>/<app>`.
    pub shares: BTreeMap<String, Share>,
    /// The ports that a user added by hand, as pairs of protocol and port list, such as `("tcp", "80,8000-8010")`.
    pub manual_ports: Vec<(String, String)>,
}

impl Forward {
    /// Describes what uses `port` in this forward, for an error message. Ignores the rules of the app `owner`.
    pub fn holder(&self, port: Port, owner: &str) -> Option<String> {
        let mut others = self.shares.iter().filter(|(other, _)| *other != owner);
        if let Some((other, _)) = others.find(|(_, share)| share.has(port)) {
            let (project, app) = other.split_once('/')?;
            return Some(if owner.split('/').next() == Some(project) {
                format!("app {app}")
            } else {
                format!("app {app} of project {project}")
            });
        }
        let lists = self.manual_ports.iter();
        let lists = lists.filter(|(protocol, _)| protocol == port.protocol.as_str());
        let ranges = lists.flat_map(|(_, list)| list.split(','));
        ranges
            .filter_map(|text| domain_spec::app::device::listener::port_range(text.trim()))
            .any(|(first, last)| (first..=last).contains(&port.listen))
            .then(|| "an entry that was added by hand".to_owned())
    }
}

/// The rules of a forward that belong to one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Share {
    pub rules: Vec<Rule>,
    /// Whether `rules` must be written to Incus again, because the kernel may keep the previous rules after one write.
    pub is_pending: bool,
}

impl Share {
    /// Whether any rule listens on this port.
    pub fn has(&self, port: Port) -> bool {
        self.rules.iter().any(|rule| rule.port.collides(port))
    }

    /// Whether `rules` only name other workloads, so that the kernel's rules stay as they are. That is so when a new
    /// generation has taken over the address of the old one.
    pub fn is_only_renamed_by(&self, rules: &[Rule]) -> bool {
        let in_kernel = |rule: &Rule| (rule.port, rule.target);
        !self.is_pending
            && self.rules != rules
            && self
                .rules
                .iter()
                .map(in_kernel)
                .eq(rules.iter().map(in_kernel))
    }
}

/// One forwarded port and its target workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub port: Port,
    pub workload: String,
    /// The workload's address on the bridge.
    pub target: Ipv4Addr,
    /// Whether the rule exists only for a health check.
    pub is_check: bool,
}

/// The NIC device through which a service reaches new workloads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Nic {
    pub name: String,
    /// The name of the bridge.
    pub network: String,
    pub settings: BTreeMap<String, String>,
}

/// Returns the devices of the app's profiles, overridden by the app's own devices.
pub fn all_devices(spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Devices {
    let mut devices = devices_of_profiles(spec, profiles);
    devices.extend(spec.workload.devices.clone());
    devices
}

impl Network {
    /// Returns the first NIC of the app or its profiles that is on a managed bridge with DHCP.
    pub fn declared_nic(
        &self,
        spec: &AppSpec,
        profiles: &BTreeMap<String, Devices>,
    ) -> Option<Nic> {
        if !spec.has_profile_card() {
            return None;
        }
        all_devices(spec, profiles)
            .into_iter()
            .find_map(|(name, settings)| {
                let network = Link::of(&name, &settings)?.network;
                self.bridges.contains_key(&network).then_some(Nic {
                    name,
                    network,
                    settings,
                })
            })
    }

    /// Returns the NIC for new workloads of the app `owner`: the declared one, on the bridge of its isolated stack
    /// or on its own bridge, if it has one.
    pub fn nic(
        &self,
        spec: &AppSpec,
        owner: &str,
        profiles: &BTreeMap<String, Devices>,
    ) -> Option<Nic> {
        let mut nic = self.declared_nic(spec, profiles)?;
        let project = owner.split('/').next().unwrap_or_default();
        let own = || {
            self.uses_own_bridge(spec, owner)
                .then(|| bridge_name::of(owner))
        };
        if let Some(name) = spec.isolated_bridge(project).or_else(own) {
            device::attach_to_bridge(&mut nic.settings, &name);
            nic.network = name;
        }
        Some(nic)
    }

    /// Whether new workloads go to the app's own bridge. If a user has deleted it, they use the declared bridge.
    pub fn uses_own_bridge(&self, spec: &AppSpec, owner: &str) -> bool {
        spec.has_own_bridge && self.bridges.contains_key(&bridge_name::of(owner))
    }

    /// Whether `address` is the IP address of a cluster member or of the standalone server.
    pub fn is_host(&self, address: Ipv4Addr) -> bool {
        self.hosts.values().any(|host| *host == address)
    }

    /// Returns the rules of the app `owner` in each forward.
    pub fn shares<'a>(
        &'a self,
        owner: &'a str,
    ) -> impl Iterator<Item = (&'a ForwardKey, &'a Share)> {
        let forwards = self.forwards.iter();
        forwards.filter_map(move |(listen, forward)| Some((listen, forward.shares.get(owner)?)))
    }

    /// Whether the app `owner` has a forward on `address`, or, if `address` is `None`, forwards `port` of a member.
    pub fn forwards_to(&self, owner: &str, address: Option<Ipv4Addr>, port: Port) -> bool {
        self.shares(owner).any(|(listen, share)| match address {
            Some(address) => listen.address == address,
            None => self.is_host(listen.address) && share.has(port),
        })
    }
}

/// The network state of one app's service. `network` and `owner` are always set. Only a rollout sets the other fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceState {
    pub network: Arc<Network>,
    /// The app, as `<project>/<app>`.
    pub owner: String,
    /// The NIC that new workloads get.
    pub nic: Option<Nic>,
    /// The static addresses of instances that don't belong to this app.
    pub taken: BTreeSet<Ipv4Addr>,
    /// The NICs of the instances that don't belong to this app, each with the name of the instance's member.
    pub neighbours: Vec<(Option<String>, Link)>,
    /// The current address of each running workload.
    pub leases: BTreeMap<String, Ipv4Addr>,
    /// Whether a workload without an address counts as unhealthy, because a forward or a host name in its stack points
    /// to it.
    pub needs_lease: bool,
    /// Whether a workload has just started and has no address yet.
    pub awaits_lease: bool,
    /// The workloads whose connections have drained.
    pub drained: BTreeSet<String>,
    /// The members on which this process can't connect to workloads, because it has no route to the member's bridge.
    pub unrouted: BTreeSet<Option<String>>,
}

impl ServiceState {
    /// Returns the workload's first NIC that is on a managed bridge with DHCP.
    pub fn link<'a>(&self, observation: &'a Observation, workload: &str) -> Option<&'a Link> {
        let mut links = observation.nics.get(workload)?.links.iter();
        links.find(|link| self.network.bridges.contains_key(&link.network))
    }

    /// Whether a workload is on its app's own bridge.
    pub fn is_on_own_bridge(&self, observation: &Observation, workload: &str) -> bool {
        self.link(observation, workload)
            .is_some_and(|link| link.network == bridge_name::of(&self.owner))
    }

    /// Identifies the forward that listens on the address of the workload's member.
    pub fn on_member(&self, observation: &Observation, workload: &Workload) -> Option<ForwardKey> {
        Some(ForwardKey {
            member: workload.member.clone(),
            network: self.link(observation, &workload.name)?.network.clone(),
            address: *self.network.hosts.get(&workload.member)?,
        })
    }

    /// Returns the app's rules in all forwards.
    pub fn rules(&self) -> impl Iterator<Item = (&ForwardKey, &Rule)> {
        let shares = self.network.shares(&self.owner);
        shares.flat_map(|(listen, share)| share.rules.iter().map(move |rule| (listen, rule)))
    }

    /// Returns the workloads that receive client traffic, as opposed to health checks only.
    pub fn targets(&self) -> BTreeSet<&str> {
        let rules = self.rules().filter(|(_, rule)| !rule.is_check);
        rules.map(|(_, rule)| rule.workload.as_str()).collect()
    }
}
