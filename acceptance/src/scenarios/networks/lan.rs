//! Checks that the household's DNS app is a machine of the LAN: its addresses, those of its clients, and multicast.

use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::household::{ANSWER, DNS, DNS_V6};
use super::site::{OPERATOR, Site, sh_in};
use crate::process::in_network;

const OPERATOR_V6: &str = "fd00:99::2";

const MDNS: (Ipv4Addr, u16) = (Ipv4Addr::new(224, 0, 0, 251), 5353);

/// The question for the address of `dns.local`, and its answer without the address.
const MDNS_QUESTION: &[u8] = b"\0\0\0\0\0\x01\0\0\0\0\0\0\x03dns\x05local\0\0\x01\0\x01";
const MDNS_ANSWER: &[u8] =
    b"\0\0\x84\0\0\0\0\x01\0\0\0\0\x03dns\x05local\0\0\x01\x80\x01\0\0\0\x78\0\x04";

/// Returns the addresses that the product chooses once: the MAC address on the LAN, and two private ones.
pub(super) fn lasting_addresses(site: &Site) -> Result<String> {
    let (dns, broker) = (site.app("dns")?, site.app("broker")?);
    let mac = dns.sh("cat /sys/class/net/eth0/address")?;
    Ok(format!(
        "{mac} {} {}",
        dns.address("priv0")?,
        broker.address("priv0")?
    ))
}

/// `before` is an earlier result of [`lasting_addresses`].
pub(super) fn check(site: &Site, before: &str, event: &str) {
    site.check(&format!("DNS after {event}"), expect_dns(site, before));
    site.check(&format!("mDNS after {event}"), expect_mdns(site));
}

fn expect_dns(site: &Site, before: &str) -> Result<()> {
    let now = lasting_addresses(site)?;
    ensure!(now == before, "the addresses were {before}, and are {now}");
    let (lan, dns) = (site.lan()?, site.app("dns")?);
    sh_in(
        &lan,
        &format!("ip address replace {OPERATOR_V6}/64 dev eth0 nodad"),
    )?;
    for (server, client) in [(DNS, OPERATOR), (DNS_V6, OPERATOR_V6)] {
        let name = format!("host{}.home.arpa", fastrand::u32(..));
        let answer = sh_in(&lan, &format!("busybox nslookup -type=a {name} {server}"))?;
        ensure!(answer.contains(ANSWER), "{server} answers {answer}");
        let logged = dns.sh(&format!("grep -m 1 {name} /tmp/queries"))?;
        ensure!(
            logged.ends_with(&format!("from {client}")),
            "{client} has asked, but dnsmasq logs {logged}"
        );
    }
    Ok(())
}

/// The image has no mDNS responder, so a socket in the workload's network stands in for one.
fn expect_mdns(site: &Site) -> Result<()> {
    let lan = site.lan()?;
    sh_in(&lan, "ip route replace 224.0.0.0/4 dev eth0")?;
    let (client, responder) = (
        mdns_socket(&lan)?,
        mdns_socket(&site.app("dns")?.network())?,
    );
    let answer = [MDNS_ANSWER, &DNS.parse::<Ipv4Addr>()?.octets()].concat();
    for (from, to, packet, sender) in [
        (&client, &responder, MDNS_QUESTION, OPERATOR),
        (&responder, &client, &answer, DNS),
    ] {
        from.send_to(packet, MDNS)?;
        let mut buffer = [0; 512];
        let (length, source) = to
            .recv_from(&mut buffer)
            .with_context(|| format!("receiving the multicast of {sender}"))?;
        ensure!(
            buffer[..length] == *packet && source.ip().to_string() == sender,
            "expected the multicast of {sender}, and got {length} bytes from {source}"
        );
    }
    Ok(())
}

/// Joins the group on the card that the routes choose, as a program without settings does.
fn mdns_socket(network: &Path) -> Result<UdpSocket> {
    let socket = in_network(network, || {
        Ok(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, MDNS.1))?)
    })?;
    socket.join_multicast_v4(&MDNS.0, &Ipv4Addr::UNSPECIFIED)?;
    socket.set_multicast_loop_v4(false)?;
    socket.set_read_timeout(Some(Duration::from_secs(5)))?;
    Ok(socket)
}
