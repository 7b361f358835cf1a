//! A WireGuard test network with a public hub and a machine behind a NAT router. The scenario supplies the
//! configurations.
//!
//! ```text
//! hub 198.51.100.10 ── 198.51.100.1 router 192.168.50.1 ── 192.168.50.10 machine
//! ```

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::exchange::{Exchange, connect, listen};
use super::guard::Guard;
use super::peer::{DAEMON, Peer, TOOL};
use super::record::Record;
use super::{is_live, lock, network, register_lab, teardown, unregister_lab};
use crate::process::{Missing, in_network, run, run_with_input, tool};
use crate::tofu::on_path;

/// The names and addresses of the two ends.
const ENDS: [(&str, &str); 2] = [("hub", "198.51.100.10"), ("machine", "192.168.50.10")];

/// The router's addresses in both networks.
const GATEWAYS: [&str; 2] = ["198.51.100.1", "192.168.50.1"];

/// The connect timeout. WireGuard retries a lost handshake only after five seconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// How long to try a connection that is expected to fail. This is long enough for a WireGuard handshake and for the
/// first TCP retransmission, which comes after one second.
const BLOCKED_TIMEOUT: Duration = Duration::from_millis(2500);

/// The two ends of a tunnel, initially unconfigured. Dropping this takes them down.
#[derive(Debug)]
pub struct Tunnel {
    /// The end with a public address.
    pub hub: Peer,
    /// The end behind the router, which drops incoming connections.
    pub machine: Peer,
    record: Record,
    guard: Option<Guard>,
}

/// A key pair from `wg`.
pub struct Keypair {
    /// The private key. Never pass it on a command line.
    pub private: String,
    pub public: String,
}

impl Keypair {
    pub fn generate() -> Result<Keypair> {
        let private = run(&mut tool(TOOL, &["genkey"]))?;
        let public = run_with_input(&mut tool(TOOL, &["pubkey"]), &private)?;
        Ok(Keypair {
            private: private.trim().to_owned(),
            public: public.trim().to_owned(),
        })
    }
}

impl Tunnel {
    /// Creates the networks and the router, and starts WireGuard at both ends. Leaves nothing behind on an error.
    pub fn up(slug: &str) -> Result<Tunnel> {
        Tunnel::check()?;
        let record = Record::create_tunnel(slug, &ENDS)?;
        let peer = |index: usize| Peer::new(record.members[index].clone());
        let mut tunnel = Tunnel {
            hub: peer(0),
            machine: peer(1),
            guard: None,
            record,
        };
        // From here on an early return drops the tunnel, which takes it down.
        tunnel.guard = Some(register_lab(&tunnel.record)?);
        tunnel
            .start()
            .with_context(|| format!("bringing up the tunnel {}", tunnel.record.id))?;
        Ok(tunnel)
    }

    /// Fails with [`Missing`] if this machine can't run WireGuard.
    pub fn check() -> Result<()> {
        if !Path::new("/dev/net/tun").exists() {
            return Err(Missing("/dev/net/tun".to_owned()).into());
        }
        for (program, package) in [(DAEMON, "wireguard-go"), (TOOL, "wireguard-tools")] {
            if on_path(program).is_none() {
                return Err(Missing(format!(
                    "{program} (run acceptance/prerequisites, it installs {package})"
                ))
                .into());
            }
        }
        Ok(())
    }

    fn start(&mut self) -> Result<()> {
        {
            // Creating namespaces concurrently with another lab can fail.
            let _alone = lock("network")?;
            network::create_behind_router(&self.record, GATEWAYS)?;
        }
        self.hub.start()?;
        self.machine.start()
    }

    pub fn directory(&self) -> &Path {
        &self.record.directory
    }

    /// Returns the router's public address, which the hub sees as the machine's source address.
    pub fn public_address(&self) -> &'static str {
        GATEWAYS[0]
    }

    /// Opens a TCP connection from one end to an address at the other, and sends a message each way.
    pub fn tcp_exchange(
        &self,
        from: &Peer,
        to: &Peer,
        address: Ipv4Addr,
        port: u16,
    ) -> Result<Exchange> {
        let at = SocketAddr::from((address, port));
        let listener = listen(to, at)?;
        connect(from, to, &listener, at, CONNECT_TIMEOUT)
            .with_context(|| format!("connecting {} to {} at {at}", from.name(), to.name()))
    }

    /// Checks that `from` can't connect to a listener at `to`.
    pub fn expect_no_tcp(
        &self,
        from: &Peer,
        to: &Peer,
        address: Ipv4Addr,
        port: u16,
    ) -> Result<()> {
        let at = SocketAddr::from((address, port));
        let _listener = listen(to, at)?;
        let connected = in_network(&from.network(), || {
            Ok(TcpStream::connect_timeout(&at, BLOCKED_TIMEOUT))
        })?;
        ensure!(
            connected.is_err(),
            "{} should not reach {} at {at}: {connected:?}",
            from.name(),
            to.name()
        );
        Ok(())
    }

    /// Takes the tunnel down. Unlike a drop, this returns the errors.
    pub fn down(mut self) -> Result<()> {
        self.take_down()
    }

    fn take_down(&mut self) -> Result<()> {
        let taken_down = teardown::take_down(&self.record);
        self.hub.reap();
        self.machine.reap();
        unregister_lab(&self.record);
        taken_down
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        if !is_live(&self.record) {
            return;
        }
        if let Err(error) = self.take_down() {
            eprintln!("{error:#}");
        }
    }
}
