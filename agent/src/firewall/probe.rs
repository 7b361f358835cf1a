//! Sends a probe of the member's firewall, and waits for the kernel's answer.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use domain_automation::agent::firewall::probe::Probe;
use domain_fleet::health::firewall::Rules;
use rustix::net::{AddressFamily, SocketFlags, SocketType, ipproto, socket_with};
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// The port of traceroute.
const PORT: u16 = 33434;

/// The kernel gives up on an address after three seconds.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Sends the probe again if the result is `doubtful`. Incus removes the address and the rules of a bridge for a moment
/// whenever it changes the bridge.
pub(super) async fn send(probe: Option<Probe>, doubtful: Rules) -> Rules {
    let Some(probe) = probe else {
        return Rules::Unknown;
    };
    match send_once(probe).await {
        rules if rules == doubtful => send_once(probe).await,
        rules => rules,
    }
}

async fn send_once(probe: Probe) -> Rules {
    match timeout(TIMEOUT, exchange(probe)).await {
        Ok(Ok(rules)) => rules,
        _ => Rules::Unknown,
    }
}

async fn exchange(probe: Probe) -> io::Result<Rules> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let raw = socket_with(
        AddressFamily::INET,
        SocketType::RAW,
        flags,
        Some(ipproto::ICMP),
    )?;
    // Tokio has no type for a raw socket, which receives as one for UDP does.
    let icmp = UdpSocket::from_std(raw.into())?;
    // A new port makes a new connection, so the kernel asks the rules again.
    let sender = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    sender.send_to(&[], (probe.destination(), PORT)).await?;
    let mut packet = [0; 128];
    loop {
        let length = icmp.recv(&mut packet).await?;
        if let Some(rules) = probe.judge(&packet[..length]) {
            return Ok(rules);
        }
    }
}
