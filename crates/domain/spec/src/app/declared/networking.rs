//! Validates `private_networks`, `private_aliases` and `network_of`, and checks which apps may have them or `lan`. A
//! private network spans all members, and apps on it reach each other by name. `network_of` makes an app use the
//! network of another app.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::Declared;
use super::lan::{self, DeclaredLan};
use super::stack::{MAX_ALIASES, is_host_name};
use super::workload::read_list;
use crate::app::networking::{
    LAN_DEVICE, LAN_INTERFACE, Networking, PRIVATE_DEVICE, Peer, STACK_INTERFACE,
};
use crate::app::{AppType, Replicas};
use crate::image::Image;
use crate::value::given::Given;
use crate::value::input::without_nulls;
use crate::value::issue::{Issue, attribute, element, item};
use crate::value::name;

/// The limit for `private_networks`. Each network adds a network interface and slows down every start of the workload.
const MAX_NETWORKS: usize = 32;

type GivenList = Given<Vec<Given<String>>>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredNetworking {
    pub private_networks: GivenList,
    #[serde(default, deserialize_with = "without_nulls")]
    pub private_aliases: Given<BTreeMap<String, GivenList>>,
    pub lan: Given<DeclaredLan>,
    pub network_of: Given<String>,
    pub reaches_all_ports: Given<bool>,
}

impl Declared {
    /// Returns the app's name, stack and network settings as a `Peer`, or `None` while one of them is unknown.
    pub fn peer(&self) -> Option<Peer> {
        Some(Peer {
            name: self.name.known()?.clone(),
            stack: self.stack.optional(|stack| Some(stack.clone()))?,
            is_exclusive: self
                .r#type
                .optional(Some)?
                .is_some_and(|name| name == AppType::GenericExclusive.name()),
            service_address: self
                .service
                .known()
                .and_then(|service| service.address.known()?.parse().ok()),
            networking: read(self, &mut Vec::new())?,
        })
    }
}

pub(super) fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<Networking> {
    let given = &declared.networking;
    let networks = given
        .private_networks
        .optional(|list| read_networks(list, issues))
        .map(Option::unwrap_or_default);
    let aliases = given
        .private_aliases
        .optional(|all| read_aliases(all, networks.as_ref(), issues));
    let lan = given
        .lan
        .optional(|lan| lan::read(lan, declared.may_be_vm(), issues));
    let network_of = given.network_of.optional(|app| {
        issues.extend(name::issue(attribute("network_of"), "app", app));
        Some(app.clone())
    });
    Some(Networking {
        private_networks: networks?,
        private_aliases: aliases?.unwrap_or_default(),
        lan: lan?,
        network_of: network_of?,
        reaches_all_ports: given.reaches_all_ports.optional(|is_on| Some(*is_on))? == Some(true),
    })
}

fn read_networks(list: &[Given<String>], issues: &mut Vec<Issue>) -> Option<BTreeSet<String>> {
    if list.len() > MAX_NETWORKS {
        let detail = format!(
            "The list has {} networks, and the limit is {MAX_NETWORKS}.",
            list.len()
        );
        issues.push(Issue::new(
            attribute("private_networks"),
            "There are too many private networks",
            detail,
        ));
        return None;
    }
    for (index, network) in list.iter().enumerate() {
        issues.extend(network.known().and_then(|text| {
            name::issue(item("private_networks", index), "private network", text)
        }));
    }
    read_list(list).map(BTreeSet::from_iter)
}

fn read_aliases(
    all: &BTreeMap<String, GivenList>,
    networks: Option<&BTreeSet<String>>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, BTreeSet<String>>> {
    for (network, list) in all {
        let mut refuse = |detail| {
            issues.push(Issue::new(
                element("private_aliases", network),
                "The app can't have these aliases",
                detail,
            ))
        };
        if networks.is_some_and(|networks| !networks.contains(network)) {
            refuse(format!(
                "The app is not on the private network {network:?}. Add it to `private_networks`, or remove its aliases."
            ));
        }
        let list = list.known().map_or(&[][..], Vec::as_slice);
        if list.len() > MAX_ALIASES {
            refuse(format!(
                "The list has {} aliases, and the limit is {MAX_ALIASES}.",
                list.len()
            ));
            continue;
        }
        for alias in list
            .iter()
            .filter_map(Given::known)
            .filter(|alias| !is_host_name(alias))
        {
            refuse(format!(
                "The alias {alias:?} is not valid. Expected lower-case letters, digits, hyphens, underscores and dots, such as \"db\", and not \"localhost\"."
            ));
        }
    }
    let names = |list: &GivenList| read_list(list.known()?).map(BTreeSet::from_iter);
    all.iter()
        .map(|(network, list)| Some((network.clone(), names(list)?)))
        .collect()
}

/// Refuses `private_networks`, `lan` and `network_of` where they conflict with the app's other attributes.
pub(super) fn check(
    declared: &Declared,
    r#type: Option<AppType>,
    replicas: Option<Replicas>,
    image: Option<&Image>,
    issues: &mut Vec<Issue>,
) {
    let given = &declared.networking;
    let mut refuse = |name: &'static str, rules: &[(bool, &str)]| {
        let summary = format!("This {} can't have `{name}`", declared.noun);
        let broken = rules.iter().filter(|(is_broken, _)| *is_broken);
        issues.extend(broken.map(|(_, detail)| Issue::new(attribute(name), &summary, *detail)));
    };
    let is_not_oci = image.is_some_and(|image| !image.is_oci());
    let has_service = declared.service.known().is_some();
    let has_networks = given
        .private_networks
        .known()
        .is_some_and(|list| !list.is_empty());
    let exclusive = (
        r#type.is_some_and(|one| one != AppType::GenericExclusive),
        "The old and the new workload of an upgrade can't share one address. Set `type = \"generic-exclusive\"`.",
    );
    let devices = || {
        declared
            .workload
            .known()
            .and_then(|one| one.devices.known())
            .into_iter()
            .flatten()
    };
    let cards = || {
        let known = devices().filter_map(|(_, device)| device.known());
        known.filter(|device| {
            device
                .get("type")
                .and_then(Given::known)
                .is_some_and(|kind| kind == "nic")
        })
    };
    let reserved = (
        devices().any(|(name, _)| name == LAN_DEVICE || name.starts_with(PRIVATE_DEVICE)),
        "The provider calls its cards `lan_0` and `private_…`. Rename your device of such a name in `workload.devices`.",
    );
    if has_networks {
        refuse(
            "private_networks",
            &[
                (
                    declared.is_vm(),
                    "A virtual machine has no start hooks, which connect the members. Use a container, or reach the machine through `service`.",
                ),
                (
                    r#type == Some(AppType::Agent),
                    "The agent needs no private network. Remove the attribute.",
                ),
                reserved,
            ],
        );
    }
    if let Some(lan) = given.lan.known() {
        let configures_card = lan.gateway.known().is_some()
            || lan.ipv6_address.known().is_some()
            || lan.dns.known().is_some();
        let is_static = configures_card || lan.address.known().is_some();
        let is_taken = |name: &Given<String>| {
            name.known()
                .is_some_and(|name| [LAN_INTERFACE, STACK_INTERFACE].contains(&name.as_str()))
        };
        refuse(
            "lan",
            &[
                exclusive,
                (
                    replicas.is_some_and(|count| count != Replicas::Count(1)),
                    "Several replicas can't share one address on the LAN. Set `replicas = 1`, or use `service.address` instead.",
                ),
                (
                    has_service,
                    "All ports of the app are open at its own address. Remove `service`, and list its ports in `lan.ports`.",
                ),
                (
                    declared.is_vm() && configures_card,
                    "A virtual machine configures its own card, and `address` only says where it answers. Remove `gateway`, `dns` and `ipv6_address`.",
                ),
                (
                    is_not_oci && is_static && !declared.may_be_vm(),
                    "A system image configures its own cards. Write `lan = {}`, and reserve an address for `lan_mac` in your router.",
                ),
                (
                    is_not_oci && declared.stack.known().is_some(),
                    "A system image doesn't configure the second card that its stack needs. Remove `stack`, or use an OCI image.",
                ),
                (
                    cards().any(|card| card.get("name").is_none_or(is_taken)),
                    "`lan` uses the names eth0 and eth1. Remove your card from `workload.devices`, or give it another `name`, such as \"eth2\".",
                ),
                reserved,
            ],
        );
    }
    if given.reaches_all_ports.known() == Some(&true) {
        let lacks_card = given.network_of.known().is_some()
            || given.lan.known().is_some()
                && !declared.stack.is_set()
                && !declared.stack.is_unknown();
        refuse(
            "reaches_all_ports",
            &[(
                lacks_card,
                "The app has no card of its own on the member's bridge. Remove `reaches_all_ports`.",
            )],
        );
    }
    if given.network_of.known().is_some() {
        refuse(
            "network_of",
            &[
                exclusive,
                (
                    !declared.stack.is_set(),
                    "Both apps must run on one member. Put them into one `stack`.",
                ),
                (
                    given.network_of == declared.name,
                    "It names the app itself. Name the app that has the network.",
                ),
                (
                    is_not_oci,
                    "A system image would configure the other app's cards. Use an OCI image.",
                ),
                (
                    has_service,
                    "The app has no card of its own. Move `service` to the app that has the network.",
                ),
                (
                    has_networks || given.lan.known().is_some() || cards().next().is_some(),
                    "The app has no card of its own. Move `private_networks`, `lan` and the cards in `workload.devices` to the app that has the network.",
                ),
            ],
        );
    }
}
