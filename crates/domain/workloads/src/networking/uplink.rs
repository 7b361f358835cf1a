//! A member's uplink is the interface through which it reaches the LAN. This checks whether an app's own LAN interface
//! (`lan`) can be attached to it.

use std::collections::BTreeMap;

use domain_spec::app::networking::Lan;
use domain_spec::value::issue::{Issue, attribute};
use ipnet::Ipv4Net;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Uplink {
    pub name: String,
    /// Whether the uplink is a bridge. On any other interface, apps need macvlan.
    pub is_bridge: bool,
    /// The member's own address on it.
    pub address: Option<Ipv4Net>,
    pub mtu: u32,
    /// Whether IncusOS drops outgoing frames with another MAC address than the member's.
    pub has_strict_hwaddr: bool,
}

/// The uplink of each online machine, or `None` if it has none.
pub type Uplinks = BTreeMap<String, Option<Uplink>>;

/// Says that a machine has no uplink for `lan`.
pub fn missing(machine: &str, lan: &Lan) -> String {
    match &lan.parent {
        Some(parent) => {
            format!("{machine} has no interface {parent}. Correct or remove `lan.parent`")
        }
        None => format!(
            "{machine} shows no interface with its own address. Set `lan.parent` to the interface of your LAN"
        ),
    }
}

/// Refuses `lan` if the app's interface can't be attached to the uplink of one of the members.
pub fn check(app: &str, lan: &Lan, has_auto_failover: bool, uplinks: &Uplinks) -> Vec<Issue> {
    let reason = |(machine, uplink): (&String, &Option<Uplink>)| {
        let Some(uplink) = uplink else {
            return Some(missing(machine, lan));
        };
        match lan.address.zip(uplink.address) {
            _ if uplink.has_strict_hwaddr => Some(format!(
                "IncusOS on {machine} drops the frames of other MAC addresses. Turn `strict_hwaddr` off there, or use `service`"
            )),
            _ if has_auto_failover && !uplink.is_bridge => Some(format!(
                "{machine} has no bridge on the LAN, and can't cut off a macvlan card in an automatic failover. Put {} into a bridge, or remove `failover = \"auto\"`",
                uplink.name
            )),
            Some((own, member)) if own.addr() == member.addr() => Some(format!(
                "{machine} itself has the address {}. Choose a free one",
                own.addr()
            )),
            Some((own, member)) if lan.parent.is_none() && !member.contains(&own.addr()) => {
                Some(format!(
                    "{machine} is on the LAN {}, which doesn't have {}. Correct `lan.address`, or set `lan.parent` to the interface of that network",
                    member.trunc(),
                    own.addr()
                ))
            }
            _ => None,
        }
    };
    let reasons = Vec::from_iter(
        uplinks
            .iter()
            .filter_map(reason)
            .map(|reason| format!("Machine {reason}.")),
    );
    Vec::from_iter((!reasons.is_empty()).then(|| {
        Issue::new(
            attribute("lan"),
            format!("App {app} can't get a card on the LAN"),
            reasons.join("\n"),
        )
    }))
}

pub fn macvlan_warning(app: &str, uplinks: &Uplinks) -> Option<Issue> {
    let (machine, uplink) = uplinks
        .iter()
        .find_map(|(machine, one)| Some((machine, one.as_ref().filter(|one| !one.is_bridge)?)))?;
    Some(Issue::new(
        attribute("lan"),
        format!("App {app} and its own machine can't reach each other over the LAN"),
        format!(
            "{machine} has no bridge on the LAN, so the app gets a macvlan card, which also doesn't work over Wi-Fi. The other apps of that \
             machine and this one reach each other only through a stack or a private network. If the app is a virtual \
             machine, the agent there can't run its `http` or `tcp` check. To lift the limit, put {} into a bridge.",
            uplink.name
        ),
    ))
}
