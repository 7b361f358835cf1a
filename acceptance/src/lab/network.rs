//! Creates the network namespaces of a lab, and connects them with veth pairs to a bridge or to a NAT router. Both ends
//! of each pair are inside namespaces, so the host never sees them, and they vanish with the namespaces.

use anyhow::Result;

use super::record::{Host, Record};
use super::{Incus, incusos};
use crate::process::{run, run_with_input, tool};

/// The nftables rules of a home router: it masquerades outgoing connections and drops incoming ones.
const ROUTER: &str = "
table ip router {
    chain out { type nat hook postrouting priority srcnat; oifname wan masquerade; }
    chain through {
        type filter hook forward priority filter; policy drop;
        ct state established,related accept
        iifname lan accept
    }
}
";

/// Creates all namespaces of a lab, and connects them to the bridge.
pub(super) fn create(record: &Record) -> Result<()> {
    let hub = record.hub.as_str();
    ip(&["netns", "add", hub])?;
    ip(&["-n", hub, "link", "add", "hub", "type", "bridge"])?;
    ip(&["-n", hub, "link", "set", "hub", "up"])?;
    record.places().try_for_each(|place| {
        connect(hub, place, &place.name)?;
        if place.incus == Some(Incus::Os) {
            incusos::lay_out_network(place)?;
        }
        ip(&["-n", hub, "link", "set", &place.name, "up"])?;
        plug(hub, place)
    })?;
    record.operator.iter().try_for_each(disable_arp_for_aliases)
}

/// Attaches the veth of `place` to the bridge.
pub(super) fn plug(hub: &str, place: &Host) -> Result<()> {
    ip(&["-n", hub, "link", "set", &place.name, "master", "hub"])
}

/// Detaches the veth from the bridge. The link stays up, so packets are lost silently.
pub(super) fn unplug(hub: &str, place: &Host) -> Result<()> {
    ip(&["-n", hub, "link", "set", &place.name, "nomaster"])
}

/// Stops the operator's namespace from answering ARP requests for member addresses that `Lab::divert` assigns to it.
fn disable_arp_for_aliases(operator: &Host) -> Result<()> {
    let namespace = format!("--net=/run/netns/{}", operator.namespace);
    let silent = "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore";
    run(&mut tool("nsenter", &[&namespace, "sh", "-c", silent])).map(drop)
}

/// Adds an address to the loopback interface of `place`.
pub(super) fn add_address(place: &Host, address: &str) -> Result<()> {
    let address = format!("{address}/32");
    let namespace = place.namespace.as_str();
    ip(&["-n", namespace, "address", "add", &address, "dev", "lo"])
}

/// Creates two networks and the router between them. The first member is outside, the second is behind the router.
pub(super) fn create_behind_router(record: &Record, gateways: [&str; 2]) -> Result<()> {
    let router = record.hub.as_str();
    ip(&["netns", "add", router])?;
    for ((place, cable), gateway) in record.members.iter().zip(["wan", "lan"]).zip(gateways) {
        connect(router, place, cable)?;
        let gateway = format!("{gateway}/24");
        ip(&["-n", router, "address", "add", &gateway, "dev", cable])?;
        ip(&["-n", router, "link", "set", cable, "up"])?;
    }
    let inside = &record.members[1].namespace;
    ip(&["-n", inside, "route", "add", "default", "via", gateways[1]])?;
    let namespace = format!("--net=/run/netns/{router}");
    let forward = "echo 1 >/proc/sys/net/ipv4/ip_forward";
    run(&mut tool("nsenter", &[&namespace, "sh", "-c", forward]))?;
    run_with_input(
        &mut tool("nsenter", &[&namespace, "nft", "-f", "-"]),
        ROUTER,
    )
    .map(drop)
}

fn connect(hub: &str, place: &Host, cable: &str) -> Result<()> {
    let namespace = place.namespace.as_str();
    ip(&["netns", "add", namespace])?;
    ip(&["-n", namespace, "link", "set", "lo", "up"])?;
    ip(&[
        "-n", namespace, "link", "add", "eth0", "type", "veth", "peer", "name", cable, "netns", hub,
    ])?;
    ip(&[
        "-n",
        namespace,
        "address",
        "add",
        &format!("{}/24", place.address),
        "dev",
        "eth0",
    ])?;
    ip(&["-n", namespace, "link", "set", "eth0", "up"])
}

pub(super) fn ip(arguments: &[&str]) -> Result<()> {
    run(&mut tool("ip", arguments)).map(drop)
}
