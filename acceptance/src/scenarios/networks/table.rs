//! Reads the table of who reaches what in the household.

use std::path::Path;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::household::{DNS, PRIVATE};
use super::site::{OPERATOR, Site, sh_in};

/// The first four columns are names. `private` and `first` are the addresses of the broker's two cards, `published` is
/// the port of `flows` on its member, and `lan` is the address of `dns`. `-` stands where nothing is tried.
///
/// The LAN host has routes to both cards of the broker, through its member.
const EXPECTED: &str = "\
from      mqtt web flows dns private first published lan
flows     yes  yes yes   yes yes     no    yes       yes
web       yes  yes yes   yes yes     yes   yes       yes
dns       yes  yes yes   yes yes     no    yes       yes
outsider  no   no  no    no  no      no    yes       yes
member    -    -   -     -   no      -     yes       yes
LAN       -    -   -     -   no      no    yes       yes";

/// Checks the table once, without waiting for anything.
pub(super) fn check(site: &Site, event: &str) {
    site.check(&format!("the table after {event}"), expect_table(site));
    let tunnel = site.lan().and_then(|lan| expect_no_tunnel_from(site, &lan));
    site.check(&format!("no tunnel from the LAN after {event}"), tunnel);
}

pub(super) fn expect_table(site: &Site) -> Result<()> {
    let wrong = wrong_cells(site)?;
    ensure!(wrong.is_empty(), "{}", wrong.join("; "));
    site.app("flows")?.sh("timeout 10 mosquitto_pub -h mqtt -t lamp -m on -q 1; timeout 10 wget -q -O - http://web | grep Caddy").map(drop)
}

/// Checks only the connections that must fail.
pub(super) fn expect_closed(site: &Site) -> Result<()> {
    let mut open = wrong_cells(site)?;
    open.retain(|cell| cell.ends_with("should be no"));
    ensure!(open.is_empty(), "{}", open.join("; "));
    expect_no_tunnel_from(site, &site.lan()?)
}

fn wrong_cells(site: &Site) -> Result<Vec<String>> {
    let (broker, flows) = (site.app("broker")?, site.app("flows")?);
    let (private, first) = (broker.address("priv0")?, broker.address("eth0")?);
    let targets = [
        "mqtt 1883",
        "web 80",
        "flows 81",
        "dns 81",
        &format!("{private} 1883"),
        &format!("{first} 1883"),
        &format!("{} 8081", flows.member.address()),
        &format!("{DNS} 81"),
    ];
    let (lan, via) = (site.lan()?, broker.member.address());
    let routes = |verb| {
        sh_in(
            &lan,
            &format!("for to in {private} {first}; do ip route {verb} $to via {via}; done"),
        )
    };
    routes("add")?;
    let rows = thread::scope(|scope| {
        let read = |row| scope.spawn(move || differences(site, row, &targets));
        let threads = Vec::from_iter(EXPECTED.lines().skip(1).map(read));
        Result::<Vec<_>>::from_iter(
            threads
                .into_iter()
                .map(|one| one.join().ok().context("a client has panicked")?),
        )
    });
    routes("delete")?;
    Ok(rows?.concat())
}

/// Tries all connections of one row at once, and describes those that differ from it.
fn differences(site: &Site, row: &str, targets: &[&str]) -> Result<Vec<String>> {
    let (from, cells) = row.split_once(' ').context("an empty row")?;
    let cells = || {
        targets
            .iter()
            .zip(cells.split_whitespace())
            .filter(|(_, cell)| *cell != "-")
    };
    let attempts = cells().map(|(to, _)| {
        format!("busybox timeout 5 busybox nc -w 4 {to} -e /bin/true && echo {to} &\n")
    });
    let script = String::from_iter(attempts) + "wait";
    let reached = match from {
        "LAN" => sh_in(&site.lan()?, &script)?,
        "member" => sh_in(&site.app("broker")?.member.network(), &script)?,
        app => site.app(app)?.sh(&script)?,
    };
    let wrong =
        cells().filter(|(to, cell)| reached.lines().any(|line| line == **to) != (*cell == "yes"));
    Ok(wrong
        .map(|(to, cell)| format!("{from} to {to} should be {cell}"))
        .collect())
}

pub(super) fn expect_no_tunnel_from(site: &Site, host: &Path) -> Result<()> {
    ensure!(
        !tunnel_reaches_broker(site, host)?,
        "a host that is no member reaches the broker through a VXLAN device"
    );
    Ok(())
}

/// The control: the LAN host's VXLAN device works once the broker's member lists that host as a member.
pub(super) fn expect_tunnel_from_listed_host(site: &Site) -> Result<()> {
    let member = site.app("broker")?.member;
    // Only the member's `nft -i` may change the owned table.
    let list = |verb| {
        let line = |table| format!("{verb} element inet {table} members {{ {OPERATOR} }}");
        let (ordinary, owned) = (line("homelab-private"), line("homelab-private-owned"));
        let script = format!("nft '{ordinary}' && echo '{owned}' >/run/homelab-nft && sleep 1");
        member.run(&["sh", "-c", &script], "")
    };
    list("add")?;
    let is_reached = tunnel_reaches_broker(site, &site.lan()?);
    list("destroy")?;
    ensure!(
        is_reached?,
        "the VXLAN device doesn't work, so its failures show nothing"
    );
    Ok(())
}

/// Gives `host` a VXLAN device like that of the members, and connects to the broker through it.
fn tunnel_reaches_broker(site: &Site, host: &Path) -> Result<bool> {
    let broker = site.app("broker")?;
    let tunnels = sh_in(
        &broker.member.network(),
        "ip -details -json link show type vxlan",
    )?;
    let id = serde_json::from_str::<Value>(&tunnels)?[0]["linkinfo"]["info_data"]["id"].as_u64();
    let id = id.context("the broker's member has no tunnel")?;
    let (member, address) = (broker.member.address(), broker.address("priv0")?);
    // A former member may still have its tunnel, which occupies the id.
    let script = format!(
        "for old in $(ip -brief link show type vxlan | cut -d ' ' -f 1); do ip link delete $old; done
         ip link add own up type vxlan id {id} remote {member} dstport 8473 ttl 255
         ip address add {PRIVATE}.250/24 dev own
         busybox nc -w 3 {address} 1883 -e /bin/true && echo reached
         ip link delete own"
    );
    Ok(sh_in(host, &script)?.contains("reached"))
}
