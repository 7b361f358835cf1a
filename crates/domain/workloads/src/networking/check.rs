//! Checks the networks of an app against other apps and the cluster. A plan and an apply use the same checks.

use std::net::IpAddr;

use domain_fleet::facts::Facts;
use domain_fleet::store::Fleet;
use domain_fleet::store::private_network::Phase;
use domain_spec::app::networking::{Networking, Peer};
use domain_spec::app::{AppSpec, Replicas};
use domain_spec::value::issue::{Issue, attribute};
use domain_spec::value::mac::Mac;
use ipnet::Ipv4Net;

/// A host name, IP address or MAC address that only one app can have.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim {
    Name { network: String, name: String },
    Address(IpAddr),
    Mac(Mac),
}

impl Claim {
    pub fn of(app: &Peer) -> Vec<Self> {
        let mut claims = Vec::from_iter(
            app.service_address
                .map(|address| Self::Address(address.into())),
        );
        for network in &app.networking.private_networks {
            let names = app.networking.aliases_on(network).chain([&app.name]);
            claims.extend(names.map(|name| Self::Name {
                network: network.clone(),
                name: name.clone(),
            }));
        }
        if let Some(lan) = &app.networking.lan {
            claims.push(Self::Mac(lan.mac_of(&app.name)));
            claims.extend(lan.address.map(|one| Self::Address(one.addr().into())));
            claims.extend(lan.ipv6_address.map(|one| Self::Address(one.addr().into())));
        }
        claims
    }

    /// Returns the issue to report for `app` if `other` has this claim too.
    pub fn conflict(&self, app: &Peer, other: &Peer) -> Option<Issue> {
        let (at, what, help) = match self {
            _ if app.name == other.name => return None,
            Self::Name { network, name } => (
                "private_networks",
                format!("the name {name} on the private network {network}"),
                "Remove it from `private_aliases`, or put the apps on different networks.",
            ),
            // Both are service addresses, and the service checks already report that conflict.
            Self::Address(_) if app.networking.lan.is_none() && other.networking.lan.is_none() => {
                return None;
            }
            Self::Address(address) => (
                if app.networking.lan.is_some() {
                    "lan"
                } else {
                    "service"
                },
                format!("the address {address}"),
                "Give one of them another address.",
            ),
            Self::Mac(mac) => (
                "lan",
                format!("the MAC address {mac}"),
                "Give one of them another `lan.mac`.",
            ),
        };
        Some(Issue::new(
            attribute(at),
            format!("Apps {} and {} both claim {what}", other.name, app.name),
            help,
        ))
    }
}

/// Checks an app or a job against the published apps and networks.
pub fn in_fleet(spec: &AppSpec, fleet: &Fleet, facts: &Facts) -> Vec<Issue> {
    let app = spec.peer();
    let mut issues = Vec::from_iter(rivals(&app, fleet).into_iter().map(|(_, issue)| issue));
    for (name, record) in fleet
        .networks
        .iter()
        .filter(|(name, _)| spec.networking.private_networks.contains(*name))
    {
        issues.extend(capacity(&app, spec.replicas, name, record.cidr));
    }
    let networks = spec.networking.private_networks.iter();
    issues.extend(networks.filter_map(|network| network_exists(network, fleet, &facts.project)));
    issues.extend(network_owner(&app, published_owner(&app, fleet).as_ref()));
    issues.extend(project(&spec.networking, facts));
    if !spec.adopts.is_empty() {
        issues.extend(spec.networking.settings().map(|setting| {
            let summary = format!("An imported instance can't get `{}`", setting.name);
            Issue::new(setting.path(), summary, "The import leaves its cards as they are. Apply without the attribute first, and then add it.")
        }));
    }
    issues
}

/// Returns the published apps that have one of the names or addresses of `app`, each with the issue.
pub fn rivals(app: &Peer, fleet: &Fleet) -> Vec<(String, Issue)> {
    let claims = Claim::of(app);
    if claims.is_empty() {
        return Vec::new();
    }
    let conflict = |other: Peer| {
        let issue = Claim::of(&other)
            .iter()
            .filter(|one| claims.contains(one))
            .find_map(|one| one.conflict(app, &other))?;
        Some((other.name, issue))
    };
    // Check all live specs, because during a change or a destroy, the old workload still has its address.
    fleet
        .apps
        .values()
        .filter_map(|other| other.live_specs().map(AppSpec::peer).find_map(conflict))
        .collect()
}

/// Refuses an app whose replicas alone don't fit into a network. A stateless upgrade needs one more address.
pub fn capacity(app: &Peer, replicas: Replicas, network: &str, cidr: Ipv4Net) -> Option<Issue> {
    let Replicas::Count(count) = replicas else {
        return None;
    };
    let (needed, size) = (
        count as usize + usize::from(!app.is_exclusive),
        cidr.hosts().count().saturating_sub(1),
    );
    (needed > size).then(|| {
        Issue::new(
            attribute("replicas"),
            format!("The private network {network} is too small for app {}", app.name),
            format!("The app needs {needed} addresses, and {cidr} has {size}. Lower `replicas`, or use a network with a larger `cidr`."),
        )
    })
}

pub fn network_exists(name: &str, fleet: &Fleet, project: &str) -> Option<Issue> {
    let detail = match fleet.readable_network(name) {
        Ok(Some(record)) if record.project == project && record.phase == Phase::Active => return None,
        Ok(_) => "Declare a `homelab_private_network`, and refer to it as `homelab_private_network.NAME.name`, so that OpenTofu creates it first.".to_owned(),
        Err(reason) => format!("It may exist, but {reason}."),
    };
    Some(Issue::new(
        attribute("private_networks"),
        format!("There is no private network {name}"),
        detail,
    ))
}

/// Returns the published app that `network_of` names.
pub fn published_owner(app: &Peer, fleet: &Fleet) -> Option<Peer> {
    let record = fleet.apps.get(app.networking.network_of.as_ref()?);
    Some(record.filter(|one| !one.is_destroyed())?.spec()?.peer())
}

/// Checks the app that `network_of` names. `owner` is `None` if there is no such app.
pub fn network_owner(app: &Peer, owner: Option<&Peer>) -> Option<Issue> {
    let name = app.networking.network_of.as_ref()?;
    let detail = match owner {
        None => "There is no such app. Refer to it as `homelab_app.NAME.name`, so that OpenTofu creates it first.".to_owned(),
        Some(owner) if owner.stack != app.stack => "Both apps must run on one member. Put them into one `stack`.".to_owned(),
        Some(owner) if !owner.is_exclusive => format!("A stateless app has two networks during an upgrade. Set `type = \"generic-exclusive\"` in app {name}."),
        Some(owner) => format!("That app has no network of its own. Name app {} instead.", owner.networking.network_of.as_ref()?),
    };
    Some(Issue::new(
        attribute("network_of"),
        format!("App {} can't use the network of app {name}", app.name),
        detail,
    ))
}

/// Refuses what the restrictions of the project forbid.
pub fn project(networking: &Networking, facts: &Facts) -> Vec<Issue> {
    let setting = |key: &str| facts.project_config.as_ref()?.get(key).map(String::as_str);
    let is_restricted = setting("restricted").is_some_and(domain_spec::app::device::is_true);
    let mut issues = Vec::new();
    for used in networking.settings().filter(|_| is_restricted) {
        let needed = ["restricted.containers.lowlevel"]
            .into_iter()
            .chain((used.name == "lan").then_some("restricted.devices.nic"));
        issues.extend(
            needed
                .filter(|key| setting(key) != Some("allow"))
                .map(|key| {
                    Issue::new(
                        used.path(),
                        format!(
                            "The project {:?} forbids what `{}` needs",
                            facts.project, used.name
                        ),
                        format!(
                            "Remove the attribute, or run `incus project set {} {key}=allow`.",
                            facts.project
                        ),
                    )
                }),
        );
    }
    issues
}

/// Warns that a private network doesn't isolate an app: its ports stay reachable through its first network interface.
pub fn open_card_warning(app: &str) -> Issue {
    Issue::new(
        attribute("private_networks"),
        "Apps of a private network can still be reached at their first card",
        format!(
            "Each workload on its member reaches all ports of app {app}. To close that card, put the app into a `homelab_stack`."
        ),
    )
}

pub fn no_agent_warning(app: &str) -> Issue {
    Issue::new(
        attribute("network_of"),
        format!("Without the agent, app {app} stays off after a boot"),
        "Incus can't wait until the other app is healthy. Add a `homelab_app` with `type = \"agent\"`, or run `tofu apply` after each boot.",
    )
}

/// Warns that a new generation of `app` stops the apps that use its network.
pub fn clients_warning(app: &str, fleet: &Fleet) -> Option<Issue> {
    let clients =
        Vec::from_iter(fleet.network_clients(app).map(|(name, _)| name.as_str())).join(", ");
    (!clients.is_empty()).then(|| {
        Issue::new(
            Vec::new(),
            format!("The change of app {app} also stops {clients}"),
            format!(
                "An app with `network_of` stops first, and starts again once app {app} is healthy."
            ),
        )
    })
}
