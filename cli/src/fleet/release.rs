//! `homelabctl release-leases`: lets the apps of a member use the network again after most other members have died.

use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::time::{Duration, Instant};

use clap::Args;
use domain_protection::network_lease::release::{PORT, Proof, Reply, Request};
use incus::{Client, Endpoint, Identity};

use super::connection::Connection;
use super::{Result, text};

const TIMEOUT: Duration = Duration::from_secs(10);
const RESEND_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(crate) struct ReleaseLeases {
    /// The member that is still running
    member: String,
    /// Don't ask for a confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn run(args: ReleaseLeases) -> Result<String> {
    let (cluster, member) = (args.connection.cluster()?, args.member);
    let identity = cluster.client.identity().ok_or(
        "the command needs a client certificate. Use an https endpoint or a remote, not a Unix socket",
    )?;
    writeln!(
        io::stderr(),
        "Go on only if you have seen that more than half of the members are switched off,\n\
         and the apps of {member} still worked when the last of them went off. Otherwise an app may run twice."
    )?;
    text::confirm(&member, args.yes)?;
    let request = Request {
        fleet_project: cluster.fleet_project.clone(),
        member: member.clone(),
        proof: None,
    };
    match exchange(&cluster.client, identity, request)? {
        Some(Reply::Released(units)) if units.is_empty() => Err(format!(
            "no app of {member} waits for members that are off: its agent hears a majority, or needs none. `homelabctl status` shows what else is wrong"
        )
        .into()),
        Some(Reply::Released(units)) => Ok(format!(
            "{member} has released {}. Their addresses answer within seconds. Automatic failovers resume when the other members are back.",
            Vec::from_iter(units.iter().map(ToString::to_string)).join(", ")
        )),
        Some(Reply::Untrusted) => Err(format!(
            "{member} doesn't trust the certificate {} with full access. Use the certificate of your provider block, or the break-glass one",
            identity.fingerprint()
        )
        .into()),
        Some(Reply::Challenge(_)) | None => Err(format!(
            "no agent of a member {member:?} has answered. Check the name, and run the command on the members' own LAN: \
             its broadcast to UDP port {PORT} passes no router and no VPN"
        )
        .into()),
    }
}

/// Broadcasts the request and signs each challenge, until the agent has decided.
fn exchange(client: &Client, identity: &Identity, mut request: Request) -> Result<Option<Reply>> {
    let members = Vec::from_iter(client.endpoints().filter_map(address));
    let socket = UdpSocket::bind((local_address(&members), 0))?;
    socket.set_broadcast(true)?;
    socket.set_read_timeout(Some(RESEND_INTERVAL))?;
    let (began, mut buffer) = (Instant::now(), vec![0; 65_536]);
    while began.elapsed() < TIMEOUT {
        let datagram = serde_json::to_vec(&request)?;
        socket
            .send_to(&datagram, (Ipv4Addr::BROADCAST, PORT))
            .map_err(|error| format!("this computer can't broadcast on the LAN: {error}"))?;
        // This computer's firewall lets the reply in only after a datagram to its source.
        for member in &members {
            let _ = socket.send_to(&[], (*member, PORT));
        }
        let Ok(length) = socket.recv(&mut buffer) else {
            continue;
        };
        match serde_json::from_slice(&buffer[..length]) {
            Ok(Reply::Challenge(challenge)) => {
                let signature = identity.sign(&request.text_to_sign(challenge));
                request.proof = Some(Proof {
                    challenge,
                    fingerprint: identity.fingerprint().to_string(),
                    signature: signature.ok_or("the client key can't sign")?,
                });
            }
            Ok(reply) => return Ok(Some(reply)),
            Err(_) => {}
        }
    }
    Ok(None)
}

fn address(endpoint: &Endpoint) -> Option<Ipv4Addr> {
    let Endpoint::Https { host, port } = endpoint else {
        return None;
    };
    let mut found = (host.as_str(), *port).to_socket_addrs().ok()?;
    found.find_map(|address| match address {
        SocketAddr::V4(address) => Some(*address.ip()),
        SocketAddr::V6(_) => None,
    })
}

/// Returns this computer's address on the way to the members. It chooses the interface of the broadcast.
fn local_address(members: &[Ipv4Addr]) -> std::net::IpAddr {
    let route = |member: &Ipv4Addr| {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
        socket.connect((*member, PORT)).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    members
        .iter()
        .find_map(route)
        .unwrap_or(Ipv4Addr::UNSPECIFIED.into())
}
