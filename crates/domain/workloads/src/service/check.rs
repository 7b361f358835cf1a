//! The preflight checks for `service`: a network that can't forward, and ports or addresses that are in use.
//! Incus accepts a forward of any port on a member's address, even its own API port, so the provider must refuse those.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::facts::{ClusterInstance, Facts};
use domain_fleet::observation::Observation;
use domain_fleet::observation::network::{Forward, ForwardKey, Network, all_devices};
use domain_spec::app::AppSpec;
use domain_spec::app::device::listener::host_ports;
use domain_spec::bridge_name;
use domain_spec::service::{Port, Transport, port_in_use};
use domain_spec::value::issue::{Issue, Step, attribute};

/// The Incus server settings that open a listener, with their default ports.
const LISTENERS: [(&str, u16); 7] = [
    ("core.https_address", 8443),
    ("cluster.https_address", 8443),
    ("core.metrics_address", 9100),
    ("core.debug_address", 8080),
    ("core.bgp_address", 179),
    ("core.dns_address", 53),
    ("core.storage_buckets_address", 9000),
];

/// Returns the issue for an address that `holder` uses.
pub fn address_in_use(address: Ipv4Addr, holder: &str) -> Issue {
    Issue::new(
        [Step::Attribute("service"), Step::Attribute("address")],
        format!("The address {address} is used by {holder}"),
        "Choose a free address of your LAN. To reserve an address, add a claim to `homelab_network`.",
    )
}

/// Returns the issue for a port on which a program of the member accepts connections.
pub fn used_by_program(listen: &ForwardKey, port: Port) -> Issue {
    let why = "A network forward would take all connections away from the program that listens on this port.";
    port_in_use(port, &format!("a program on {listen}"), why)
}

/// Returns the `ports` on which Incus itself listens, according to server `settings` such as `core.https_address`.
pub fn used_by_incus(ports: &[Port], settings: &[(&str, &str)]) -> Vec<Port> {
    let listens = |port: Port, (key, address): (&str, &str)| {
        let number = address
            .rsplit_once(':')
            .and_then(|(_, number)| number.parse().ok());
        LISTENERS
            .iter()
            .any(|(known, default)| *known == key && number.unwrap_or(*default) == port.listen)
            && (port.protocol == Transport::Tcp || key == "core.dns_address")
    };
    ports
        .iter()
        .copied()
        .filter(|port| settings.iter().any(|setting| listens(*port, *setting)))
        .collect()
}

/// Returns the issue for a port on which Incus listens.
pub fn incus_port_issue(port: Port) -> Issue {
    let why =
        "A network forward of this port would cut the member off from its cluster or its clients.";
    port_in_use(port, "Incus", why)
}

/// Whether `spec` names a missing profile or network. Also true if it has no NIC and the cluster has no managed bridge.
pub fn lacks_network(spec: &AppSpec, facts: &Facts, network: &Network) -> bool {
    let devices = all_devices(spec, &facts.profiles);
    let is_card =
        |one: &BTreeMap<String, String>| one.get("type").is_some_and(|r#type| r#type == "nic");
    let mut networks = devices.values().filter_map(|one| one.get("network"));
    spec.workload
        .profiles
        .iter()
        .flatten()
        .any(|name| !facts.profiles.contains_key(name))
        || networks.any(|name| !facts.networks.contains_key(name))
        || (network.bridges.is_empty() && !devices.values().any(is_card))
}

/// Reports the ports or the address of `spec` that belong to another published app.
///
/// If two apps have published the same port at the same time, the port goes to the app that already has a forward for
/// it, or else to the app whose name sorts first.
pub fn check_other_apps(
    spec: &AppSpec,
    published: &[&AppSpec],
    network: &Network,
    project: &str,
) -> Vec<Issue> {
    let refusal = |port: &Port| {
        let declares = |app: &&&AppSpec| {
            app.address() == spec.address()
                && (spec.address().is_some()
                    || app.ports().iter().any(|other| other.collides(*port)))
        };
        let rank = |app: &AppSpec| {
            let has_it =
                network.forwards_to(&format!("{project}/{}", app.name), spec.address(), *port);
            (!has_it, app.name.clone())
        };
        let first = published
            .iter()
            .filter(declares)
            .min_by_key(|app| rank(app))?;
        let why = "A port belongs to one app in the whole cluster, because apps can move between members. To move the port to this app, remove it from the other app. Two apps need two applies to swap their ports.";
        let holder = format!("app {}", first.name);
        (first.name != spec.name).then(|| match spec.address() {
            Some(address) => address_in_use(address, &holder),
            None => port_in_use(*port, &holder, why),
        })
    };
    let mut issues: Vec<Issue> = spec.ports().iter().filter_map(refusal).collect();
    issues.dedup();
    issues
}

/// Whether `spec` declares an address, or a port of the members, that `other` has as a service or as a `proxy` device.
pub fn contends(spec: &AppSpec, other: &AppSpec) -> bool {
    if spec.address().is_some() {
        return spec.address() == other.address();
    }
    spec.ports().iter().any(|port| {
        let mut proxies = other.workload.devices.values().filter_map(host_ports);
        other.address().is_none() && other.ports().iter().any(|its| its.collides(*port))
            || proxies.any(|proxy| proxy.listens_on(*port))
    })
}

/// Reports why the app `owner` can't add `ports` to the existing network forward at `listen`.
pub fn check_forward(
    listen: &ForwardKey,
    forward: &Forward,
    owner: &str,
    ports: &[Port],
) -> Vec<Issue> {
    let ForwardKey {
        network,
        address,
        member,
    } = listen;
    if !forward.is_managed {
        let target = member.as_ref().map(|member| format!(" --target {member}"));
        return vec![Issue::new(
            attribute("service"),
            format!("A network forward for {listen} exists already"),
            format!(
                "Incus allows one forward for each address, and homelab changes only the forwards that it has created. If you \
                 no longer need the existing forward, run `incus network forward delete {network} {address}{}`.",
                target.unwrap_or_default()
            ),
        )];
    }
    let why = format!("`incus network forward list {network}` shows the forwards.");
    let refusal = |port: &Port| Some(port_in_use(*port, &forward.holder(*port, owner)?, &why));
    ports.iter().filter_map(refusal).collect()
}

/// The cluster state that the service checks read.
#[derive(Debug, Clone, Copy)]
pub struct ServiceContext<'a> {
    pub facts: &'a Facts,
    pub network: &'a Network,
    /// The workloads of the app.
    pub observation: &'a Observation,
    /// The `<project>/<app>` string that marks this app's ports in network forwards.
    pub owner: &'a str,
}

impl ServiceContext<'_> {
    /// Returns the forwards that the service may need: one for each online member that can run the app.
    ///
    /// # Errors
    /// If the workloads are on no managed bridge, or a member has no address.
    pub fn listens(&self, spec: &AppSpec) -> Result<Vec<ForwardKey>, Issue> {
        let nic = self.network.nic(spec, self.owner, &self.facts.profiles);
        let nic = nic.ok_or_else(|| self.no_bridge())?;
        if spec.has_own_bridge
            && nic
                .settings
                .get("ipv4.address")
                .is_some_and(|text| !text.is_empty())
        {
            return Err(Issue::new(
                attribute("workload"),
                format!(
                    "App {} has a bridge of its own, on which you can't choose an address",
                    spec.name
                ),
                "Remove `ipv4.address` from the NIC. To use the declared bridge instead, run `tofu apply -replace=…` for this app.",
            ));
        }
        let members = self.observation.members.iter().map(|member| &member.name);
        let open = members.filter(|name| {
            crate::rollout::placement::is_eligible(self.observation, name, spec.placement.as_ref())
        });
        let alone = self.observation.members.is_empty().then_some(None);
        let listen = |member: Option<String>| match self.network.hosts.get(&member) {
            Some(address) => Ok(ForwardKey {
                member,
                network: nic.network.clone(),
                address: *address,
            }),
            None => Err(Issue::new(
                attribute("service"),
                format!(
                    "{} has no IPv4 address",
                    member.as_deref().unwrap_or("The server")
                ),
                "`service` forwards ports of the machine's own IPv4 address. Give the machine an IPv4 address, or remove `service`.",
            )),
        };
        open.cloned().map(Some).chain(alone).map(listen).collect()
    }

    /// Whether a forward in `listens` already has all of the app's ports, and the app declares no `proxy` device.
    pub fn is_established(&self, spec: &AppSpec, listens: &[ForwardKey]) -> bool {
        let mut shares = self.network.shares(self.owner);
        shares.any(|(listen, share)| {
            listens.contains(listen) && spec.ports().iter().all(|port| share.has(*port))
        }) && spec
            .workload
            .devices
            .values()
            .all(|device| host_ports(device).is_none())
    }

    /// Describes what already uses `address`: a member, a bridge, or a network forward that isn't this app's.
    pub fn user_of(&self, address: Ipv4Addr) -> Option<String> {
        if self.network.is_host(address) {
            return Some("a member".to_owned());
        }
        if let Some((name, _)) = self
            .network
            .bridges
            .iter()
            .find(|(_, bridge)| bridge.contains(address))
        {
            return Some(format!("the bridge {name}"));
        }
        let mut forwards = self.network.forwards.iter();
        let (at, _) = forwards.find(|(at, forward)| {
            at.address == address && !forward.shares.contains_key(self.owner)
        })?;
        Some(format!("a network forward of {}", at.network))
    }

    fn no_bridge(&self) -> Issue {
        let bridge = self
            .network
            .bridges
            .keys()
            .find(|name| !bridge_name::is_ours(name))
            .map_or("incusbr0", String::as_str);
        Issue::new(
            attribute("service"),
            "`service` needs a network card on a managed bridge",
            format!(
                "Neither `workload.devices` nor a profile has a NIC on a bridge for which Incus hands out IPv4 addresses. \
                 Add such a NIC to `workload.devices`: `eth0 = {{ type = \"nic\", network = \"{bridge}\" }}`. A workload that is \
                 directly on the LAN needs no `service`: clients connect to the workload's own address."
            ),
        )
    }

    /// Reports the existing forwards and `proxy` devices that conflict with the forward at `listen`.
    pub fn conflicts(&self, spec: &AppSpec, listen: &ForwardKey) -> Vec<Issue> {
        self.conflicts_of(spec, listen, spec.ports())
    }

    /// Whether the forward at `listen` can get a temporary port for a health check. The app's own ports don't matter:
    /// with a `service.address`, another app may have the same ones on the member.
    pub fn allows_check_port(&self, spec: &AppSpec, listen: &ForwardKey) -> bool {
        self.conflicts_of(spec, listen, &[]).is_empty()
    }

    fn conflicts_of(&self, spec: &AppSpec, listen: &ForwardKey, ports: &[Port]) -> Vec<Issue> {
        let mut issues = Vec::new();
        let forwards = self.network.forwards.iter();
        for (at, forward) in
            forwards.filter(|(at, _)| at.member == listen.member && at.address == listen.address)
        {
            issues.extend(check_forward(at, forward, self.owner, ports));
            if at.network != listen.network
                && forward.shares.keys().any(|other| other != self.owner)
            {
                issues.push(Issue::new(
                    attribute("service"),
                    format!("Other apps have their services on the bridge {}", at.network),
                    format!("Incus forwards an address to one bridge only. Connect this app to the bridge {} instead of {}.", at.network, listen.network),
                ));
            }
        }
        let declared = all_devices(spec, &self.facts.profiles);
        let others = self.on(listen).filter(|one| !self.is_own_workload(one));
        let others = others.map(|one| (format!("instance {}", one.name), &one.devices));
        for (whose, devices) in others.chain([("this app".to_owned(), &declared)]) {
            for (name, proxy) in devices
                .iter()
                .filter_map(|(name, one)| Some((name, host_ports(one)?)))
            {
                let device = format!("the proxy device {name:?} of {whose}");
                let taken = ports.iter().filter(|port| proxy.listens_on(**port));
                issues.extend(taken.map(|port| {
                    port_in_use(
                        *port,
                        &device,
                        "Remove that device if `service` replaces it.",
                    )
                }));
                if proxy.address() == Some(listen.address) {
                    issues.push(Issue::new(
                        attribute("service"),
                        format!("The address {listen} is used by {device}"),
                        "Incus creates no network forward for an address on which a proxy device listens. Remove the device, or let \
                         it listen on 0.0.0.0.",
                    ));
                }
            }
        }
        issues
    }

    /// Returns the app's TCP ports that no network forward or `proxy` device uses. The caller connects to each port,
    /// to find out whether a program on the member listens there.
    pub fn ports_to_probe(&self, spec: &AppSpec, listen: &ForwardKey) -> Vec<Port> {
        let is_explained = |port: Port| {
            let mut proxies = self
                .on(listen)
                .flat_map(|one| one.devices.values())
                .filter_map(host_ports);
            let mut forwards = self
                .network
                .forwards
                .iter()
                .filter(|(at, _)| at.address == listen.address);
            proxies.any(|proxy| proxy.listens_on(port) || proxy.address() == Some(listen.address))
                || forwards.any(|(_, forward)| forward.holder(port, "").is_some())
        };
        let ports = spec.ports().iter().copied();
        ports
            .filter(|port| port.protocol == Transport::Tcp && !is_explained(*port))
            .collect()
    }

    fn on(&self, listen: &ForwardKey) -> impl Iterator<Item = &ClusterInstance> {
        self.facts
            .instances
            .iter()
            .filter(|one| one.member == listen.member)
    }

    fn is_own_workload(&self, instance: &ClusterInstance) -> bool {
        instance.project == self.facts.project && self.observation.nics.contains_key(&instance.name)
    }
}

/// How long an app is unreachable while `service` replaces a `proxy` device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outage {
    /// Until the new workload has started.
    Restart,
    /// Until the old workload is deleted, after the new workload's trial. The old `proxy` device listens on a specific
    /// address, and Incus refuses a network forward for that address while the device exists.
    Trial,
}

/// Returns the expected outage if the spec `before` has a `proxy` device and the spec `after` has a `service` instead.
pub fn outage(before: &AppSpec, after: &AppSpec) -> Option<Outage> {
    after
        .service
        .as_ref()
        .filter(|_| before.service.is_none())?;
    let devices = before.workload.devices.iter();
    let removed = devices.filter(|(name, _)| !after.workload.devices.contains_key(*name));
    let proxies = removed.filter_map(|(_, device)| host_ports(device));
    proxies
        .map(|proxy| proxy.address().map_or(Outage::Restart, |_| Outage::Trial))
        .max()
}
