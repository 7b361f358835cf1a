//! The command `hand-over`, which the provider or a user runs in the agent's container. It sends its request to the
//! running agent over a Unix socket.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

use super::Lan;

/// An abstract socket: only processes in the container reach it, and it needs no disk.
const SOCKET: &str = "\0homelab-hand-over";

/// `0.0.0.0`. As a `hand-over` request, it means "all addresses". In the response, it ends the list of addresses.
const ALL: Ipv4Addr = Ipv4Addr::UNSPECIFIED;

/// Asks the agent in this container to hand `address` (all addresses if `None`) over to other members. Returns the
/// addresses that no other member has taken.
pub async fn hand_over(address: Option<Ipv4Addr>) -> io::Result<Vec<Ipv4Addr>> {
    let mut agent = UnixStream::connect(SOCKET).await?;
    agent.write_u32(address.unwrap_or(ALL).into()).await?;
    let mut kept = Vec::new();
    loop {
        match agent.read_u32().await?.into() {
            ALL => return Ok(kept),
            address => kept.push(address),
        }
    }
}

/// Answers `hand-over` requests on [`SOCKET`] until the future is dropped.
pub(super) async fn serve(lan: Arc<Lan>) -> io::Result<()> {
    let listener = UnixListener::bind(SOCKET)?;
    loop {
        let (caller, _) = listener.accept().await?;
        // The process of the status page runs as another user, and must not move addresses.
        if caller
            .peer_cred()
            .is_ok_and(|peer| peer.uid() == rustix::process::getuid().as_raw())
        {
            tokio::spawn(answer(Arc::clone(&lan), caller));
        }
    }
}

async fn answer(lan: Arc<Lan>, mut caller: UnixStream) -> io::Result<()> {
    let wanted = Ipv4Addr::from(caller.read_u32().await?);
    let is_chosen = |address| wanted == ALL || wanted == address;
    lan.with(|state| {
        state
            .election
            .hand_over(|address, _| is_chosen(address), Duration::MAX)
    });
    lan.handed_over(is_chosen).await;
    let mut kept = lan.with(|state| state.election.held());
    kept.retain(|address| is_chosen(*address));
    for address in kept.into_iter().chain([ALL]) {
        caller.write_u32(address.into()).await?;
    }
    Ok(())
}
