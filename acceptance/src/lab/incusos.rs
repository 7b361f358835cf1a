//! Makes a member resemble IncusOS, as its source and one real boot show it: the layout of its network, no `br_netfilter`, and a
//! stand-in for its API. The real Incus believes it. Nothing else of IncusOS is imitated.

mod api;

use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use anyhow::Result;

use super::Member;
use super::network::ip;
use super::record::Host;
use crate::process::{self, run_with_input, tool, wait_until};

pub use api::serve;

/// The name of the interface in the seed. IncusOS gives this name to a bridge, and the address to the veth `_vuplink`.
const BRIDGE: &str = "uplink";

/// IncusOS gives the bridge and its ports the highest MTU of the NIC. Only the veth with the address has that of the LAN.
const MAX_MTU: u32 = 9000;

/// IncusOS routes nothing from one of its interfaces to another.
const FIREWALL: &str = "table inet incus-osd {
    chain forward { type filter hook forward priority 0; policy accept; iifname _vuplink oifname _vuplink drop; }
}";

/// Returns the MAC address of the machine's NIC, which IncusOS moves to the veth.
fn hwaddr(address: &str) -> String {
    format!(
        "10:66:6a:00:00:{}",
        address.rsplit('.').next().unwrap_or_default()
    )
}

/// Returns the name of one of the devices that IncusOS names after the MAC address.
fn device(prefix: &str, address: &str) -> String {
    format!("{prefix}{}", hwaddr(address).replace(':', ""))
}

fn run_ip(place: &Host, lines: &[&str]) -> Result<()> {
    lines.iter().try_for_each(|line| {
        let words: Vec<&str> = ["-n", &place.namespace]
            .into_iter()
            .chain(line.split(' '))
            .collect();
        ip(&words)
    })
}

/// Puts the member's NIC into a bridge, and moves its address to a veth of that bridge.
pub(super) fn lay_out_network(place: &Host) -> Result<()> {
    let nic = device("_p", &place.address);
    run_ip(
        place,
        &[
            "address flush dev eth0",
            "link set eth0 down",
            &format!("link set eth0 name {nic}"),
            &format!("link add name {BRIDGE} mtu {MAX_MTU} type bridge"),
            &format!("link set {nic} mtu {MAX_MTU} master {BRIDGE} up"),
            &format!("link set {BRIDGE} up"),
        ],
    )?;
    // Not every kernel can filter VLANs, and the lab has none.
    let _ = run_ip(
        place,
        &[&format!("link set {BRIDGE} type bridge vlan_filtering 1")],
    );
    add_veth(place)?;
    let network = namespace(place);
    process::in_network(&network, || {
        fs::write("/proc/sys/net/ipv4/conf/all/arp_ignore", "1")?;
        disable_bridge_netfilter()?;
        run_with_input(&mut tool("nft", &["-f", "-"]), FIREWALL).map(drop)
    })
}

/// Makes `br_netfilter` do nothing in the current network namespace.
fn disable_bridge_netfilter() -> Result<()> {
    // The folder exists only if the kernel has the module.
    for setting in fs::read_dir("/proc/sys/net/bridge").into_iter().flatten() {
        fs::write(setting?.path(), "0")?;
    }
    Ok(())
}

fn add_veth(place: &Host) -> Result<()> {
    let address = &place.address;
    let peer = device("_i", address);
    run_ip(
        place,
        &[
            &format!(
                "link add _v{BRIDGE} address {} type veth peer name {peer}",
                hwaddr(address)
            ),
            &format!("link set {peer} mtu {MAX_MTU} master {BRIDGE} up"),
            &format!("address add {address}/24 dev _v{BRIDGE}"),
            &format!("link set _v{BRIDGE} up"),
        ],
    )
}

impl Member {
    /// Makes a member of plain Linux behave as if `br_netfilter` were not loaded.
    pub fn disable_bridge_netfilter(&self) -> Result<()> {
        process::in_network(&self.network(), disable_bridge_netfilter)
    }

    /// Leaves only the links and rules that IncusOS creates at its boot. The namespace would keep all others.
    pub(super) fn reset_network(&self) -> Result<()> {
        let nic = device("_p", self.address());
        // The kernel removes the veth of a killed container by itself, but only some time later.
        let script = format!(
            "for link in $(ip -brief link show | cut -d ' ' -f 1 | cut -d @ -f 1); do
                case $link in lo | {BRIDGE} | {nic}) ;; *) ip link delete $link || true ;; esac
            done
            nft -f -"
        );
        self.run(
            &["sh", "-ec", &script],
            &format!("flush ruleset\n{FIREWALL}\n"),
        )?;
        add_veth(self.place())
    }

    /// Deletes the interface that has the address and creates it again, as IncusOS does after a change of its network.
    pub fn recreate_interface(&self) -> Result<()> {
        run_ip(self.place(), &[&format!("link delete _v{BRIDGE}")])?;
        add_veth(self.place())
    }
}

fn namespace(place: &Host) -> PathBuf {
    Path::new("/run/netns").join(&place.namespace)
}

/// Starts the stand-in for the API, unless it runs. It is a process of the member, and so ends with it.
pub(super) fn start_api(place: &Host) -> Result<()> {
    let folder = place.directory.with_extension("os");
    let socket = folder.join("unix.socket");
    if UnixStream::connect(&socket).is_ok() {
        return Ok(());
    }
    super::remove_folder(&folder)?;
    fs::create_dir_all(&folder)?;
    let mut server = process::in_network(&namespace(place), || {
        let mut command = Command::new(process::THIS_PROGRAM);
        command
            .args(["lab", "incusos"])
            .arg(&socket)
            .arg(&place.address);
        Ok(command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?)
    })?;
    thread::spawn(move || server.wait());
    wait_until(
        "the API of IncusOS listens",
        Duration::from_secs(60),
        || Ok(socket.exists()),
    )
}

impl Member {
    /// Makes IncusOS report an update that waits for a reboot.
    pub fn stage_update(&self) -> Result<()> {
        Ok(fs::write(
            self.directory()
                .with_extension("os")
                .join(api::UPDATE_STAGED),
            "",
        )?)
    }

    /// Like [`Member::stage_update`], for an image after which the machine boots the old one again.
    pub fn stage_failing_update(&self) -> Result<()> {
        fs::write(self.directory().with_extension(api::UPDATE_FAILS), "")?;
        self.stage_update()
    }

    /// Waits until IncusOS is asked to restart Incus, and does that in place of the stand-in.
    pub fn serve_restart(&self) -> Result<()> {
        let request = self
            .directory()
            .with_extension("os")
            .join(api::RESTART_REQUESTED);
        wait_until(
            "IncusOS is asked to restart Incus",
            Duration::from_secs(180),
            || Ok(request.exists()),
        )?;
        fs::remove_file(request)?;
        // IncusOS waits this long, so that its answer arrives.
        thread::sleep(Duration::from_secs(1));
        self.stop()?;
        self.start()
    }

    /// Switches the machine off, and erases its disk.
    pub fn wipe(&self) -> Result<()> {
        self.power_off()?;
        // The network namespace outlasts the power cut, but a new system has no bridges of Incus.
        for network in fs::read_dir(self.directory().join("networks"))
            .into_iter()
            .flatten()
        {
            let _ = run_ip(
                self.place(),
                &[&format!("link delete {}", network?.file_name().display())],
            );
        }
        let _ = process::in_network(&self.network(), || {
            process::run(&mut tool("nft", &["delete table inet incus"]))
        });
        for file in api::KEPT {
            let _ = fs::remove_file(self.directory().with_extension(file));
        }
        super::remove_folder(self.directory())
    }

    /// Whether IncusOS was asked to power off.
    pub fn wants_power_off(&self) -> bool {
        let folder = self.directory().with_extension("os");
        folder.join(api::POWER_OFF_REQUESTED).exists()
    }

    /// Whether IncusOS was asked to reboot. The stand-in can't do that itself, so the caller runs [`Member::reboot`].
    pub fn wants_reboot(&self) -> bool {
        self.directory()
            .with_extension("os")
            .join(api::REBOOT_REQUESTED)
            .exists()
    }
}
