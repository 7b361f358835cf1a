//! Names the config keys, devices and hooks that other features set on a workload, so that an observation can recognise
//! them.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::Mark;
use domain_spec::value::mac::Mac;

/// The config key in which an agent lists the addresses for which it answers ARP.
pub const ANNOUNCED: &str = "user.homelab-ops.addresses";

/// The config key that marks a workload whose autostart the agent has taken over.
pub const AUTOSTART_KEY: &str = "user.homelab-ops.autostart";

/// The config key with the IPv4 address of the LAN card. If the address comes from DHCP, the health checks keep the key
/// up to date.
pub const LAN_ADDRESS: &str = "user.homelab-ops.lan-address";

/// The NIC setting that keeps a workload from sending with another MAC address than the one that its lease guards.
pub const MAC_FILTERING: &str = "security.mac_filtering";

/// The name of the temporary proxy device for health checks.
pub const CHECK_DEVICE: &str = "homelab-check";

/// Returns the MAC addresses that an instance's network lease hook guards; `None` if it has no such hook.
pub fn guarded(config: &BTreeMap<String, String>) -> Option<BTreeSet<Mac>> {
    let mut lines = config.get(raw_lxc::KEY)?.lines();
    let macs = lines.find_map(|line| Mark::LEASE.words(line))?;
    Some(macs.filter_map(|mac| Mac::parse(mac).ok()).collect())
}
