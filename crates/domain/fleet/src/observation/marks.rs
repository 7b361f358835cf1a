//! The keys, devices and hooks by which an observation recognises what other features have set on a workload.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::Mark;
use domain_spec::value::mac::Mac;

/// The config key in which an agent lists the addresses for which it answers ARP.
pub const ANNOUNCED: &str = "user.homelab-ops.addresses";

/// The config key that marks a workload whose autostart the agent has taken over.
pub const AUTOSTART_KEY: &str = "user.homelab-ops.autostart";

/// The config key with the IPv4 address of the card on the LAN. The health checks keep an address from DHCP current.
pub const LAN_ADDRESS: &str = "user.homelab-ops.lan-address";

/// The name of the proxy device.
pub const CHECK_DEVICE: &str = "homelab-check";

/// Returns the MAC addresses that an instance's hook guards; `None` if it has no hook.
pub fn guarded(config: &BTreeMap<String, String>) -> Option<BTreeSet<Mac>> {
    let mut lines = config.get(raw_lxc::KEY)?.lines();
    let macs = lines.find_map(|line| Mark::LEASE.words(line))?;
    Some(macs.filter_map(|mac| Mac::parse(mac).ok()).collect())
}
