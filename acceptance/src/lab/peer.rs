//! One end of a WireGuard tunnel, in its own network namespace. Uses wireguard-go, because the kernel of a test machine
//! may lack WireGuard.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::network::ip;
use super::record::Host;
use crate::process::{run, run_with_input, spawn_logged, tool, wait_until};

pub(super) const DAEMON: &str = "wireguard-go";

pub(super) const TOOL: &str = "wg";

/// The name of the WireGuard interface.
const INTERFACE: &str = "wg0";

/// A script that starts wireguard-go with a private `/run`. Otherwise all peers would use the same socket path.
const ENTER: &str = r#"
mount --make-rprivate /
exec nsenter --net="/run/netns/$1" sh -ec '
    mount -t tmpfs tmpfs /run
    exec "$1" --foreground "$2"
' sh "$2" "$3"
"#;

#[derive(Debug)]
pub struct Peer {
    place: Host,
    daemon: Option<Child>,
}

impl Peer {
    pub(super) fn new(place: Host) -> Peer {
        Peer {
            place,
            daemon: None,
        }
    }

    /// Returns `hub` or `machine`.
    pub fn name(&self) -> &str {
        &self.place.name
    }

    /// Returns the peer's address outside the tunnel.
    pub fn address(&self) -> &str {
        &self.place.address
    }

    /// Returns the path of the peer's network namespace.
    pub fn network(&self) -> PathBuf {
        PathBuf::from("/run/netns").join(&self.place.namespace)
    }

    pub(super) fn start(&mut self) -> Result<()> {
        let starting = || format!("starting WireGuard at the {}", self.place.name);
        let output = File::create(self.place.directory.with_extension("out"));
        let output = output.with_context(starting)?;
        let mut command = Command::new("unshare");
        command.args(["-m", "sh", "-ec", ENTER, "sh"]);
        command.args([self.place.namespace.as_str(), DAEMON, INTERFACE]);
        let mut daemon = spawn_logged(&mut command, output).with_context(starting)?;
        let socket = format!("/proc/{}/root/run/wireguard/{INTERFACE}.sock", daemon.id());
        let waited = wait_until(
            "WireGuard has created its socket",
            Duration::from_secs(10),
            || {
                if let Some(status) = daemon.try_wait()? {
                    bail!("WireGuard has exited ({status})");
                }
                Ok(std::fs::exists(&socket).unwrap_or(false))
            },
        );
        waited.with_context(starting)?;
        self.daemon = Some(daemon);
        Ok(())
    }

    /// Replaces the configuration, which is in the format of `wg setconf`. Then sets the MTU and the address inside the
    /// tunnel, such as `10.100.0.1/24`.
    pub fn configure(&self, configuration: &str, address: &str, mtu: u16) -> Result<()> {
        let configuring = || format!("configuring WireGuard at the {}", self.name());
        let mut setting = self.tool(&["setconf", INTERFACE, "/dev/stdin"])?;
        run_with_input(&mut setting, configuration).with_context(configuring)?;
        let namespace = self.place.namespace.as_str();
        let (card, mtu) = (["dev", INTERFACE], mtu.to_string());
        let replace = ["-n", namespace, "address", "replace", address];
        ip(&[&replace[..], &card].concat()).with_context(configuring)?;
        let set = ["-n", namespace, "link", "set", INTERFACE, "mtu", &mtu, "up"];
        ip(&set).with_context(configuring)
    }

    /// Returns the output of `wg show endpoints`. A peer shows `(none)` until it has sent a packet.
    pub fn endpoints(&self) -> Result<String> {
        run(&mut self.tool(&["show", INTERFACE, "endpoints"])?)
    }

    fn tool(&self, arguments: &[&str]) -> Result<Command> {
        let daemon = self.daemon.as_ref().context("WireGuard does not run")?;
        let beside = format!("--target={}", daemon.id());
        let mut command = tool("nsenter", &[&beside, "--mount", "--net", TOOL]);
        command.args(arguments);
        Ok(command)
    }

    pub(super) fn reap(&mut self) {
        if let Some(mut daemon) = self.daemon.take() {
            // Reap the killed process.
            let _ = daemon.wait();
        }
    }
}
