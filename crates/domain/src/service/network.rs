//! The managed bridges and network forwards of a cluster, and what one app sees of them.
//!
//! Before: `reconcile/src/service/observe.rs` reads them. Incus has one forward for each member and address, so the apps of a
//! member share one. Each app changes only its own [`Share`].

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use super::Port;
use crate::app::observation::{Link, Observation, Workload};
use crate::app::preflight::{Devices, devices_of_profiles, is_true};
use crate::app::spec::AppSpec;
use crate::install::network::subnet::{self, Subnet};

/// What a cluster has for services.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Network {
    /// The own address of each member. The key is `None` where Incus is not clustered.
    pub hosts: BTreeMap<Option<String>, Ipv4Addr>,
    /// The managed bridges that hand out IPv4 addresses, by name.
    pub bridges: BTreeMap<String, Bridge>,
    /// The forwards of these bridges.
    pub forwards: BTreeMap<Listen, Forward>,
}

/// A managed bridge that hands out IPv4 addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bridge {
    pub(super) gateway: Ipv4Addr,
    pub(super) subnet: Subnet,
    /// The first and the last address that we may choose. Outside of its first DHCP range, people may have set addresses by hand.
    pub(super) range: (Ipv4Addr, Ipv4Addr),
}

impl Bridge {
    /// Reads the configuration of a managed bridge; `None` if it hands out no IPv4 addresses.
    pub fn read(config: &BTreeMap<String, String>) -> Option<Self> {
        let address = config.get("ipv4.address")?;
        let gateway = address.split_once('/')?.0.parse().ok()?;
        let (Ok(subnet) | Err(subnet::Error::HostBits(subnet))) = Subnet::parse(address) else {
            return None;
        };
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

    /// Whether a forward of the bridge can lead to this address.
    pub fn contains(&self, address: Ipv4Addr) -> bool {
        self.subnet.contains(address)
    }
}

/// Where a forward listens.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listen {
    /// The member; `None` where Incus is not clustered.
    pub member: Option<String>,
    /// The bridge.
    pub network: String,
    /// The address that users open.
    pub address: Ipv4Addr,
}

impl fmt::Display for Listen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.address)?;
        let mut member = self.member.iter();
        member.try_for_each(|member| write!(formatter, " (member {member})"))
    }
}

/// A network forward.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forward {
    /// Whether homelab created it. It never changes other forwards.
    pub is_managed: bool,
    /// The part of each app, by `<project>/<app>`.
    pub shares: BTreeMap<String, Share>,
    /// The ports that a person has added: the protocol, and a list such as `80,8000-8010`.
    pub by_hand: Vec<(String, String)>,
}

impl Forward {
    /// Who has a port, apart from `owner`, in words for a message.
    pub fn holder(&self, port: Port, owner: &str) -> Option<String> {
        let mut others = self.shares.iter().filter(|(other, _)| *other != owner);
        if let Some((other, _)) = others.find(|(_, share)| share.has(port)) {
            let (project, app) = other.split_once('/')?;
            return Some(match owner.split('/').next() == Some(project) {
                true => format!("app {app}"),
                false => format!("app {app} of project {project}"),
            });
        }
        let lists = self.by_hand.iter();
        let lists = lists.filter(|(protocol, _)| protocol == port.protocol.word());
        let ranges = lists.flat_map(|(_, list)| list.split(','));
        ranges
            .filter_map(|text| crate::app::preflight::port_range(text.trim()))
            .any(|(first, last)| (first..=last).contains(&port.listen))
            .then(|| "an entry that was added by hand".to_owned())
    }
}

/// The part of a forward that belongs to one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Share {
    /// Its ports.
    pub rules: Vec<Rule>,
    /// Whether the second write of the last change is missing, so that the kernel may still have older rules.
    pub is_pending: bool,
}

impl Share {
    /// Whether it listens on this port.
    pub fn has(&self, port: Port) -> bool {
        self.rules.iter().any(|rule| rule.port.collides(port))
    }
}

/// One port of a forward, and the workload that it leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The port.
    pub port: Port,
    /// The name of the workload.
    pub workload: String,
    /// Its address on the bridge.
    pub target: Ipv4Addr,
    /// Whether the rule exists only for a health check.
    pub is_check: bool,
}

/// The network card through which a service reaches new workloads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Card {
    /// The name of the device.
    pub name: String,
    /// The bridge.
    pub network: String,
    /// The settings of the device.
    pub settings: BTreeMap<String, String>,
}

/// The devices of a declaration and of its profiles.
pub(super) fn all_devices(spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Devices {
    let mut devices = devices_of_profiles(spec, profiles);
    devices.extend(spec.workload.devices.clone());
    devices
}

impl Network {
    /// The first card of a declaration or its profiles that is on a usable bridge.
    pub fn card(&self, spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Option<Card> {
        all_devices(spec, profiles)
            .into_iter()
            .find_map(|(name, settings)| {
                let network = Link::of(&name, &settings)?.network;
                self.bridges.contains_key(&network).then_some(Card {
                    name,
                    network,
                    settings,
                })
            })
    }

    /// Whether this is a member's own address.
    pub fn is_host(&self, address: Ipv4Addr) -> bool {
        self.hosts.values().any(|host| *host == address)
    }

    /// The parts of all forwards that belong to one app.
    pub fn shares<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = (&'a Listen, &'a Share)> {
        let forwards = self.forwards.iter();
        forwards.filter_map(move |(listen, forward)| Some((listen, forward.shares.get(owner)?)))
    }

    /// Whether a forward leads to an app: from its own `address`, or else from this port of a member.
    pub fn leads_to(&self, owner: &str, address: Option<Ipv4Addr>, port: Port) -> bool {
        self.shares(owner).any(|(listen, share)| match address {
            Some(address) => listen.address == address,
            None => self.is_host(listen.address) && share.has(port),
        })
    }
}

/// How the workloads of one app can be reached. A plain look fills in `network` and `owner`, and a rollout adds the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reach {
    /// What the cluster has.
    pub network: Arc<Network>,
    /// `<project>/<app>`.
    pub owner: String,
    /// The card of new workloads.
    pub card: Option<Card>,
    /// The addresses that instances of other apps and of other people have fixed.
    pub taken: BTreeSet<Ipv4Addr>,
    /// The cards of all other instances, each with its member.
    pub neighbours: Vec<(Option<String>, Link)>,
    /// The address that each running workload really has.
    pub leases: BTreeMap<String, Ipv4Addr>,
    /// Whether a workload has started a moment ago and has no address yet.
    pub awaits_lease: bool,
    /// The workloads that have finished their connections.
    pub drained: BTreeSet<String>,
    /// The members to whose bridge this computer has no route.
    pub unrouted: BTreeSet<Option<String>>,
}

impl Reach {
    /// The first card of a workload that is on a usable bridge.
    pub fn link<'a>(&self, observation: &'a Observation, workload: &str) -> Option<&'a Link> {
        let mut links = observation.cards.get(workload)?.links.iter();
        links.find(|link| self.network.bridges.contains_key(&link.network))
    }

    /// The forward on the own address of a workload's member.
    pub fn on_member(&self, observation: &Observation, workload: &Workload) -> Option<Listen> {
        Some(Listen {
            member: workload.member.clone(),
            network: self.link(observation, &workload.name)?.network.clone(),
            address: *self.network.hosts.get(&workload.member)?,
        })
    }

    /// All rules of the app.
    pub fn rules(&self) -> impl Iterator<Item = (&Listen, &Rule)> {
        let shares = self.network.shares(&self.owner);
        shares.flat_map(|(listen, share)| share.rules.iter().map(move |rule| (listen, rule)))
    }

    /// The workloads that get the traffic of users.
    pub fn targets(&self) -> BTreeSet<&str> {
        let rules = self.rules().filter(|(_, rule)| !rule.is_check);
        rules.map(|(_, rule)| rule.workload.as_str()).collect()
    }
}
