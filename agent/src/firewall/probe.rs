//! Sends a probe of the member's firewall, and waits for the kernel's answer.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use domain_automation::agent::firewall::probe::{PORT, Probe};
use domain_fleet::health::firewall::Rules;
use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, ipproto, socket_with};
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// The kernel gives up on an address after three seconds.
const TIMEOUT: Duration = Duration::from_secs(5);

const FLAGS: SocketFlags = SocketFlags::CLOEXEC.union(SocketFlags::NONBLOCK);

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

/// Returns `Missing` if a firewall rejects the first probe, or drops it twice while the member answers the second.
pub(super) async fn send_through_firewall(probes: Option<[Probe; 2]>) -> Rules {
    let Some([forwarded, expiring]) = probes else {
        return Rules::Unknown;
    };
    for _ in 0..2 {
        let rules = send_once(forwarded).await;
        if rules != Rules::Unknown || send_once(expiring).await == Rules::Unknown {
            return rules;
        }
    }
    Rules::Missing
}

async fn send_once(probe: Probe) -> Rules {
    match timeout(TIMEOUT, exchange(probe)).await {
        Ok(Ok(rules)) => rules,
        _ => Rules::Unknown,
    }
}

async fn exchange(probe: Probe) -> io::Result<Rules> {
    let icmp = raw_socket(ipproto::ICMP)?;
    if let Some((gateway, packet)) = probe.detour() {
        raw_socket(ipproto::RAW)?
            .send_to(&packet, (gateway, 0))
            .await?;
    } else {
        // A new port makes a new connection, so the kernel asks the rules again.
        connect(probe.destination()).await?.send(&[]).await?;
    }
    let mut packet = [0; 128];
    loop {
        let length = icmp.recv(&mut packet).await?;
        if let Some(rules) = probe.judge(&packet[..length]) {
            return Ok(rules);
        }
    }
}

/// Tokio has no type for a raw socket, which sends and receives as one for UDP does.
fn raw_socket(protocol: Protocol) -> io::Result<UdpSocket> {
    let raw = socket_with(AddressFamily::INET, SocketType::RAW, FLAGS, Some(protocol))?;
    UdpSocket::from_std(raw.into())
}

/// A socket that is only bound would accept datagrams from everyone while the probe lasts.
async fn connect(destination: Ipv4Addr) -> io::Result<UdpSocket> {
    let unbound = socket_with(AddressFamily::INET, SocketType::DGRAM, FLAGS, None)?;
    let socket = UdpSocket::from_std(unbound.into())?;
    socket.connect((destination, PORT)).await?;
    Ok(socket)
}

/// Whether the member refuses a TCP port. Its own kernel answers at once.
pub(super) async fn is_refused(member: Option<std::net::Ipv4Addr>, port: u16) -> bool {
    let Some(member) = member else { return false };
    let answer = tokio::time::timeout(
        Duration::from_millis(100),
        tokio::net::TcpStream::connect((member, port)),
    )
    .await;
    matches!(answer, Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_probe_opens_no_port_for_other_senders() {
        let socket = connect(Ipv4Addr::LOCALHOST).await.expect("a socket");
        let only_peer = (Ipv4Addr::LOCALHOST, PORT).into();
        assert_eq!(socket.peer_addr().ok(), Some(only_peer));
    }
}
