//! Decides whether a private network can be created, and chooses its subnet and its MTU.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::store::Fleet;
use domain_fleet::store::private_network::{NetworkRecord, Phase};
use domain_spec::app::Extension;
use domain_spec::bridge_name;
use domain_spec::private_network::NetworkSpec;
use domain_spec::service::stable_hash;
use domain_spec::value::issue::{Issue, attribute};
use ipnet::Ipv4Net;

use super::tunnels::{OVERHEAD, member_address};
use super::uplink::Uplinks;
use crate::service::bridge;

const DEFAULT_MTU: u32 = 1450;

/// The state of the cluster against which a new network is checked.
#[derive(Debug)]
pub struct Surroundings<'a> {
    pub fleet: &'a Fleet,
    pub facts: &'a Facts,
    pub members: &'a [Member],
    /// The URL of each member.
    pub urls: &'a BTreeMap<String, String>,
    pub uplinks: Uplinks,
}

pub fn overlaps(one: Ipv4Net, other: Ipv4Net) -> bool {
    one.contains(&other) || other.contains(&one)
}

impl Surroundings<'_> {
    /// Validates `spec` and returns the record to store for it, without an owner. An existing network of that name
    /// keeps its addresses.
    pub fn admit(&self, spec: &NetworkSpec) -> Result<NetworkRecord, Vec<Issue>> {
        let name = &spec.name;
        let mut reasons = Vec::from_iter(
            self.obstacles(name)
                .into_iter()
                .map(|reason| ("name", reason)),
        );
        let (before, taken) = (self.fleet.networks.get(name), self.taken(name));
        let user = |cidr| taken.iter().find(|(_, other)| overlaps(cidr, *other));
        let first = stable_hash(name).to_be_bytes()[0];
        let mut defaults = (first..=u8::MAX)
            .chain(0..first)
            .map(|third| Ipv4Net::new_assert(Ipv4Addr::new(10, 200, third, 0), 24));
        let cidr = spec
            .cidr
            .or(before.map(|one| one.cidr))
            .or_else(|| defaults.find(|one| user(*one).is_none()));
        match cidr.map(user) {
            None => reasons.push(("cidr", "No subnet of 10.200.0.0/16 is free. Set `cidr`".to_owned())),
            Some(Some((user, subnet))) => reasons.push(("cidr", format!("Its subnet overlaps {user}, which has {subnet}. Choose another `cidr`, or remove it"))),
            Some(None) => {}
        }
        let limit = self
            .uplinks
            .values()
            .flatten()
            .filter_map(|one| one.mtu.checked_sub(OVERHEAD))
            .min();
        let mtu = spec
            .mtu
            .or(before.map(|one| one.mtu))
            .unwrap_or(limit.unwrap_or(DEFAULT_MTU).min(DEFAULT_MTU));
        if let Some(limit) = limit.filter(|limit| mtu > *limit) {
            reasons.push(("mtu", format!("The tunnel needs {OVERHEAD} bytes of the LAN's packets. Set `mtu` to {limit} or less")));
        }
        let kept = before.filter(|one| (Some(one.cidr), one.mtu) == (cidr, mtu));
        let users = Vec::from_iter(self.fleet.network_users(name)).join(", ");
        if before.is_some() && kept.is_none() && !users.is_empty() {
            reasons.push(("name", format!("Its `cidr` and `mtu` can't change while {users} use it. Change its `name` too, and the apps move over")));
        }
        let verb = if before.is_some() {
            "changed"
        } else {
            "created"
        };
        let issue = |(at, reason)| {
            Issue::new(
                attribute(at),
                format!("The private network {name} can't be {verb}"),
                format!("{reason}."),
            )
        };
        let cidr = cidr
            .filter(|_| reasons.is_empty())
            .ok_or_else(|| Vec::from_iter(reasons.into_iter().map(issue)))?;
        Ok(NetworkRecord {
            project: self.facts.project.clone(),
            cidr,
            mtu,
            phase: Phase::Creating,
            ..kept.cloned().unwrap_or_default()
        })
    }

    fn obstacles(&self, name: &str) -> Vec<String> {
        let Facts {
            project, server, ..
        } = self.facts;
        let mut reasons = Vec::new();
        if !bridge::may_create(self.facts) {
            reasons.push(format!("It needs a bridge, but the project {project:?} is missing, is restricted or has networks of its own. Use another project"));
        }
        let needed = Extension::PORT_FORWARD;
        if !server.extensions.contains(needed.name) {
            reasons.push(format!(
                "Incus {} doesn't support it. Upgrade to Incus {} or newer",
                server.version, needed.since
            ));
        }
        for (member, url) in self
            .urls
            .iter()
            .filter(|(_, url)| member_address(url).is_none())
        {
            reasons.push(format!("Its tunnels need IPv4 addresses, but member {member} has joined as {url}. Use `service` instead"));
        }
        let bridge = bridge_name::of_network(project, name);
        if !self.facts.networks.contains_key(&bridge) {
            let offline = self
                .members
                .iter()
                .filter(|one| one.status == MemberStatus::Offline);
            reasons.extend(offline.map(|one| format!("Incus creates a bridge only while all members are online. Start or remove member {}", one.name)));
        }
        for (other, record) in &self.fleet.networks {
            if (other == name) != (bridge_name::of_network(&record.project, other) == bridge) {
                reasons.push(format!("Its name collides with the network {other} of the project {:?}. Choose another name", record.project));
            }
        }
        reasons
    }

    /// Returns the subnets that the network must not overlap, because its apps must still reach them. Each comes with a
    /// description.
    fn taken(&self, name: &str) -> Vec<(String, Ipv4Net)> {
        let others = self
            .fleet
            .networks
            .iter()
            .filter(|(other, _)| *other != name);
        let others =
            others.map(|(other, record)| (format!("the private network {other}"), record.cidr));
        let bridges = self
            .facts
            .subnets
            .iter()
            .map(|(bridge, subnet)| (format!("the bridge {bridge}"), subnet.trunc()));
        let lans = self
            .uplinks
            .values()
            .flatten()
            .filter_map(|one| Some(("the LAN".to_owned(), one.address?.trunc())));
        others.chain(bridges).chain(lans).collect()
    }
}

/// Refuses to create a network that already exists, and so belongs to an OpenTofu state.
pub fn check_is_new(name: &str, before: Option<&NetworkRecord>) -> Option<Issue> {
    before.filter(|one| one.phase == Phase::Active).map(|_| {
        Issue::new(
            attribute("name"),
            format!("The private network {name} already exists"),
            format!("To manage it here, run `tofu import homelab_private_network.NAME {name}`. To only join it, write its name in `private_networks`."),
        )
    })
}
