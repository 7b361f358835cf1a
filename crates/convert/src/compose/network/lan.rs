//! Converts `network_mode: host`, and the networks of macvlan and ipvlan, to `lan`.

mod segment;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use segment::Segment;

use super::declaration::{Kind, Network};
use super::membership::{Card, Membership, Mode};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::text::Text;
use crate::compose::variables::VariableKind;
use crate::hcl::{Expr, Object};
use crate::report::{Location, Result};
use crate::yaml::Node;

/// How a service is on the LAN.
struct Link<'a> {
    /// `None` for `network_mode: host`.
    card: Option<(&'a Card<'a>, &'a Segment)>,
    mac: Option<&'a Node>,
    location: &'a Location,
}

impl Link<'_> {
    fn vlan(&self) -> Option<u16> {
        self.card?.1.vlan()
    }
}

pub(super) fn convert(
    apps: &mut [App<'_>],
    memberships: &[Membership<'_>],
    networks: &BTreeMap<String, Network>,
    has_stack: bool,
    context: &mut Context<'_>,
) {
    let mut linked = Vec::new();
    for (app, membership) in apps.iter_mut().zip(memberships) {
        linked.extend(choose(membership, networks, context).map(|link| (app, link)));
    }
    let has_job = linked.iter().any(|(app, _)| app.is_job());
    let has_one_lan = BTreeSet::from_iter(linked.iter().map(|(_, link)| link.vlan())).len() == 1;
    for (app, link) in linked {
        if link.card.is_none() {
            let reason = "Docker ignores `ports` with `network_mode: host`, too.";
            app.fields.ignore(&["ports"], reason, &mut context.report);
        }
        let variable = match link.vlan() {
            Some(vlan) if !has_one_lan => format!("vlan_{vlan}_interface"),
            _ => "lan_interface".to_owned(),
        };
        let parent = context
            .variables
            .ask(&variable, interface(&link, has_job), link.location);
        if app.is_job() {
            add_job_card(app, parent, has_stack);
            context.report.warn(link.location, "The job gets a macvlan card with a new MAC address, and an address from DHCP. `localhost` is no longer the host.");
        } else {
            let lan = settings(&link, context);
            let lan = context.report.ok(lan).unwrap_or_default();
            app.body
                .set("lan", lan.with("parent", parent))
                .origin(link.location);
        }
    }
}

/// Returns the link of a service, and reports the addresses that its other networks lose.
fn choose<'a>(
    membership: &'a Membership<'a>,
    networks: &'a BTreeMap<String, Network>,
    context: &mut Context<'_>,
) -> Option<Link<'a>> {
    let mut link = match &membership.mode {
        Mode::Host(location) => Some(Link {
            card: None,
            mac: membership.mac,
            location,
        }),
        _ => None,
    };
    for card in &membership.cards {
        match networks.get(&card.network).map(|one| &one.kind) {
            Some(Kind::Lan(_)) if link.is_some() => context.report.warn(&card.location, "The network is left out, because `lan` is one card. Add a second one to `workload.devices`."),
            Some(Kind::Lan(segment)) => {
                link = Some(Link { card: Some((card, segment)), mac: card.mac.or(membership.mac), location: &card.location });
            }
            _ => {
                for node in [card.ipv4, card.ipv6, card.mac].into_iter().flatten() {
                    context.report.warn(&node.location, "The address is left out, so other apps must use the app's name. If the network is in your LAN, declare it with `driver: macvlan`.");
                }
            }
        }
    }
    if let Some(mac) = membership.mac.filter(|_| link.is_none()) {
        context.report.warn(&mac.location, "`mac_address` is left out, because the app is not on the LAN. Set `hwaddr` in a device of type `nic` to keep yours.");
    }
    link
}

/// The members rarely call their interface as the Docker host does, so the provider finds it where it can.
fn interface(link: &Link<'_>, has_job: bool) -> VariableKind {
    if let Some(vlan) = link.vlan() {
        return VariableKind::Required(format!(
            "It names the members' network interface in VLAN {vlan}."
        ));
    }
    if has_job {
        return VariableKind::Required("It names the members' network interface in the LAN, such as enp1s0, or uplink on IncusOS.".to_owned());
    }
    let old = link
        .card
        .and_then(|(_, segment)| segment.parent.as_ref()?.known());
    let old = old
        .map(|name| format!(" Docker used {name}."))
        .unwrap_or_default();
    VariableKind::Optional(
        format!(
            "Set it only if the LAN is not at the interface with the member's own address.{old}"
        ),
        Expr::code("null"),
    )
}

/// Returns `lan` without its `parent`.
fn settings(link: &Link<'_>, context: &mut Context<'_>) -> Result<Object> {
    let mut lan = Object::default();
    if let Some((card, segment)) = link.card {
        if let Some(node) = card.ipv4 {
            let (address, gateway) = ipv4(node, segment, context)?;
            lan.set("address", address).origin(&node.location);
            lan.set("gateway", gateway).origin(&node.location);
            if context.options.running().is_none() {
                context.report.todo(
                    &node.location,
                    "Stop the old container before the apply, because the app takes its address.",
                );
            }
        } else {
            context.report.warn(link.location, "The app gets its LAN address from your router, and not from Docker's range. Reserve one there for its `lan_mac`.");
        }
        if let Some(node) = card.ipv6 {
            let subnet = segment
                .ipv6_pool()
                .map_or("::/64".into(), |pool| pool.subnet.clone());
            lan.set("ipv6_address", with_prefix(node, &subnet, context)?)
                .origin(&node.location);
        }
    } else {
        context.report.warn(link.location, "The app gets a LAN address of its own from your router, and all its ports are open there. `localhost` is no longer the host. Reserve the address for its `lan_mac`, or set `lan.address`.");
    }
    if let Some(node) = link.mac {
        lan.set("mac", context.expr(node)?).origin(&node.location);
    }
    Ok(lan)
}

/// Returns the address with its prefix, and the gateway. Docker's default is the first address of the subnet.
fn ipv4(node: &Node, segment: &Segment, context: &mut Context<'_>) -> Result<(Expr, Expr)> {
    let pool = segment.ipv4_pool(&context.text(node)?);
    let subnet = pool.map_or("0.0.0.0/24".into(), |pool| pool.subnet.clone());
    let address = with_prefix(node, &subnet, context)?;
    if let Some(gateway) = pool.and_then(|pool| pool.gateway.as_ref()) {
        return Ok((address, context.public(gateway, &node.location)?));
    }
    context.report.guess(&node.location, match pool {
        Some(_) => "The gateway is the first address of the subnet, because the network names none.",
        None => "The LAN is a /24 with the gateway at its first address, because the network has no `ipam`.",
    });
    let gateway = Expr::Call("cidrhost", vec![address.clone(), Expr::Number(1)]);
    Ok((address, gateway))
}

/// Appends the prefix length of `subnet` to the address in `node`.
fn with_prefix(node: &Node, subnet: &Text, context: &mut Context<'_>) -> Result<Expr> {
    let address = context.text(node)?;
    if let Some((_, prefix)) = subnet.rsplit_once('/') {
        return context.public(&Text::join([&address, &prefix], "/"), &node.location);
    }
    if subnet.known().is_some() {
        return Err(
            node.error("The `subnet` of the network has no size. Write it like `192.168.1.0/24`.")
        );
    }
    let prefix = Expr::Call(
        "regex",
        vec!["/.*".into(), context.public(subnet, &node.location)?],
    );
    Ok(Expr::Template(vec![
        context.public(&address, &node.location)?,
        prefix,
    ]))
}

/// A job has no `lan`. In a stack it keeps its card on the bridge, because the stack's names lead there.
fn add_job_card(job: &mut App<'_>, parent: Expr, has_stack: bool) {
    let name = if has_stack { "eth1" } else { "eth0" };
    let card = Object::default()
        .with("type", "nic")
        .with("nictype", "macvlan")
        .with("parent", parent)
        .with("name", name);
    job.workload().child("devices").set(name, card);
}
