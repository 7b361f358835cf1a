//! One end of a WireGuard tunnel, in a network namespace. Uses wireguard-go, because the kernel of a test machine may
//! lack WireGuard. Only `wg-quick` prefers the kernel's.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::Lab;
use super::exchange::{Exchange, connect, listen};
use super::network::ip;
use super::record::Host;
use crate::process::{in_network, run, run_with_input, spawn_logged, tool, wait_until};

pub(super) const DAEMON: &str = "wireguard-go";

pub(super) const TOOL: &str = "wg";

/// The name of the WireGuard interface.
const INTERFACE: &str = "wg0";

/// The connect timeout. WireGuard retries a lost handshake only after five seconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// How long to try a connection that is expected to fail. This is long enough for a WireGuard handshake and for the
/// first TCP retransmission, which comes after one second.
const BLOCKED_TIMEOUT: Duration = Duration::from_millis(2500);

/// A script that runs a command with the peer's own `/run` and `/etc/wireguard`. Otherwise all peers would use the
/// same socket and the same files. Arguments: the peer's folder, and the command.
const ENTER: &str = r#"
mount --bind "$1/run" /run
mount --bind "$1/etc" /etc/wireguard
shift
exec "$@"
"#;

/// Its processes end with its network namespace.
#[derive(Debug)]
pub struct Peer {
    place: Host,
}

impl Lab {
    /// Starts WireGuard in the operator's namespace, without a configuration.
    pub fn wireguard(&self) -> Result<Peer> {
        let peer = Peer::new(self.operators_place()?.clone())?;
        peer.start()?;
        Ok(peer)
    }
}

impl Peer {
    pub(super) fn new(place: Host) -> Result<Peer> {
        for folder in ["run", "etc"] {
            fs::create_dir_all(place.directory.join(folder))?;
        }
        Ok(Peer { place })
    }

    pub fn name(&self) -> &str {
        &self.place.name
    }

    /// Returns the peer's address outside the tunnel.
    pub fn address(&self) -> &str {
        &self.place.address
    }

    pub fn namespace(&self) -> &str {
        &self.place.namespace
    }

    /// Returns the path of the peer's network namespace.
    pub fn network(&self) -> PathBuf {
        PathBuf::from("/run/netns").join(&self.place.namespace)
    }

    pub(super) fn directory(&self) -> &Path {
        &self.place.directory
    }

    /// Starts wireguard-go without a configuration.
    pub(super) fn start(&self) -> Result<()> {
        let starting = || format!("starting WireGuard at {}", self.name());
        let output = File::create(self.directory().with_extension("out")).with_context(starting)?;
        let mut command = self.command(&[DAEMON, "--foreground", INTERFACE]);
        let mut daemon = spawn_logged(&mut command, output).with_context(starting)?;
        let has_socket = || {
            if let Some(status) = daemon.try_wait()? {
                bail!("WireGuard has exited ({status})");
            }
            Ok(self.is_wireguard_go())
        };
        let waited = wait_until("it has a socket", Duration::from_secs(30), has_socket);
        thread::spawn(move || daemon.wait());
        waited.with_context(starting)
    }

    /// Deletes the interface, which ends wireguard-go.
    pub fn stop(&self) -> Result<()> {
        ip(&["-n", self.namespace(), "link", "delete", INTERFACE])?;
        self.wait_until_stopped()
    }

    fn wait_until_stopped(&self) -> Result<()> {
        let has_stopped = || Ok(!self.is_wireguard_go());
        wait_until("WireGuard has ended", Duration::from_secs(30), has_stopped)
    }

    /// Whether wireguard-go runs here.
    pub fn is_wireguard_go(&self) -> bool {
        let socket = format!("run/wireguard/{INTERFACE}.sock");
        self.directory().join(socket).exists()
    }

    /// Replaces the configuration, which is in the format of `wg setconf`. Then sets the MTU and the address inside the
    /// tunnel, such as `10.100.0.1/24`.
    pub fn configure(&self, configuration: &str, address: &str, mtu: u16) -> Result<()> {
        let configuring = || format!("configuring WireGuard at {}", self.name());
        let mut setting = self.command(&[TOOL, "setconf", INTERFACE, "/dev/stdin"]);
        run_with_input(&mut setting, configuration).with_context(configuring)?;
        let namespace = self.namespace();
        let (card, mtu) = (["dev", INTERFACE], mtu.to_string());
        let replace = ["-n", namespace, "address", "replace", address];
        ip(&[&replace[..], &card].concat()).with_context(configuring)?;
        let set = ["-n", namespace, "link", "set", INTERFACE, "mtu", &mtu, "up"];
        ip(&set).with_context(configuring)
    }

    /// Configures the tunnel from a seed's `network.json`, as IncusOS would. Returns the address inside the tunnel.
    pub fn configure_from_seed(&self, network: &Value) -> Result<Ipv4Addr> {
        let rendered = &network["wireguard"][0];
        let text = |value: &Value| value.as_str().map(str::to_owned).context("a text");
        let key = text(&rendered["private_key"])?;
        let mut config = format!("[Interface]\nPrivateKey = {key}\n");
        for peer in rendered["peers"].as_array().context("peers")? {
            let allowed: Vec<String> = serde_json::from_value(peer["allowed_ips"].clone())?;
            write!(
                config,
                "[Peer]\nPublicKey = {}\nEndpoint = {}\nAllowedIPs = {}\nPersistentKeepalive = {}\n",
                text(&peer["public_key"])?,
                text(&peer["endpoint"])?,
                allowed.join(", "),
                peer["persistent_keepalive"]
            )?;
        }
        let address = text(&rendered["addresses"][0])?;
        let mtu = u16::try_from(rendered["mtu"].as_u64().context("an MTU")?)?;
        self.configure(&config, &address, mtu)?;
        Ok(address.split('/').next().unwrap_or_default().parse()?)
    }

    /// Writes a wg-quick file and its private key to the peer's `/etc/wireguard`.
    pub fn install(&self, configuration: &str, private_key: &str) -> Result<()> {
        let file = self.directory().join("etc").join(INTERFACE);
        fs::write(file.with_extension("conf"), configuration)?;
        Ok(fs::write(file.with_extension("key"), private_key)?)
    }

    /// Runs `wg-quick up` or `wg-quick down` with the installed file.
    pub fn wg_quick(&self, verb: &str) -> Result<()> {
        self.run(&["wg-quick", verb, INTERFACE])?;
        if verb == "down" {
            self.wait_until_stopped()?;
        }
        Ok(())
    }

    /// Returns the output of `wg show endpoints`. A peer shows `(none)` until it has sent a packet.
    pub fn endpoints(&self) -> Result<String> {
        self.run(&[TOOL, "show", INTERFACE, "endpoints"])
    }

    /// Runs a program at the peer, and returns its stdout.
    pub fn run(&self, words: &[&str]) -> Result<String> {
        run(&mut self.command(words))
    }

    fn command(&self, words: &[&str]) -> Command {
        let network = format!("--net={}", self.network().display());
        let enter = [&network, "unshare", "--mount", "sh", "-ec", ENTER, "sh"];
        let mut command = tool("nsenter", &enter);
        command.arg(self.directory()).args(words);
        command
    }

    /// Opens a TCP connection to an address at another peer, and sends a message each way.
    pub fn tcp_exchange(&self, to: &Peer, address: Ipv4Addr, port: u16) -> Result<Exchange> {
        let at = SocketAddr::from((address, port));
        let listener = listen(to, at)?;
        connect(self, to, &listener, at, CONNECT_TIMEOUT)
            .with_context(|| format!("connecting {} to {} at {at}", self.name(), to.name()))
    }

    /// Checks that this peer can't connect to a listener at `to`.
    pub fn expect_no_tcp(&self, to: &Peer, address: Ipv4Addr, port: u16) -> Result<()> {
        let at = SocketAddr::from((address, port));
        let _listener = listen(to, at)?;
        let connected = in_network(&self.network(), || {
            Ok(TcpStream::connect_timeout(&at, BLOCKED_TIMEOUT))
        })?;
        ensure!(
            connected.is_err(),
            "{} should not reach {} at {at}: {connected:?}",
            self.name(),
            to.name()
        );
        Ok(())
    }
}
