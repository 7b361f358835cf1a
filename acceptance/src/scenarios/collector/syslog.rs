//! Sends datagrams as a syslog daemon does: from the member to its own address, with one socket that never pauses.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::lab::Lab;
use crate::process::in_network;

const PORT: u16 = 514;
const PAUSE: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_secs(120);

/// Checks that each member's datagrams reach generation 0 of its own collector, and generation 1 after `upgrade`.
/// A new TCP connection must reach them too.
pub(super) fn arrives_through(lab: &Lab, upgrade: impl FnOnce() -> Result<()>) -> Result<()> {
    let senders = lab
        .members()
        .iter()
        .map(|member| Ok((member, bind(&member.network(), 0)?)));
    let senders: Vec<_> = senders.collect::<Result<_>>()?;
    thread::scope(|scope| {
        // Dropping `_running` ends the thread.
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                for (member, socket) in &senders {
                    // A send may fail while no collector runs.
                    let _ = socket.send_to(member.name().as_bytes(), (member.address(), PORT));
                }
            }
        });
        expect_arrival(lab, 0)?;
        upgrade()?;
        expect_arrival(lab, 1)
    })
}

/// The image has no syslog server, so this binds sockets in the network namespace of each workload.
fn expect_arrival(lab: &Lab, generation: u32) -> Result<()> {
    for member in lab.members() {
        let workload = format!("collector-{}-g{generation}", member.name());
        let pid = lab.observer().pid(&workload)?;
        let network = PathBuf::from(format!("/proc/{pid}/ns/net"));
        let _listener = in_network(&network, || Ok(TcpListener::bind(("0.0.0.0", PORT))?))?;
        in_network(&member.network(), || {
            Ok(TcpStream::connect((member.address(), PORT))?)
        })
        .with_context(|| format!("connecting to {workload}"))?;
        let server = bind(&network, PORT)?;
        server.set_read_timeout(Some(PATIENCE))?;
        let mut buffer = [0; 64];
        let length = server
            .recv(&mut buffer)
            .with_context(|| format!("waiting for syslog in {workload}"))?;
        let sender = String::from_utf8_lossy(&buffer[..length]);
        ensure!(
            sender == member.name(),
            "{workload} has the syslog of {sender}"
        );
    }
    Ok(())
}

fn bind(network: &Path, port: u16) -> Result<UdpSocket> {
    in_network(network, || Ok(UdpSocket::bind(("0.0.0.0", port))?))
}
