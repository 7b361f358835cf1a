//! Renders the LXC start hooks that load the nftables table for network leases. The table drops the packets of a
//! *guarded* MAC address unless it has a lease. The hooks run as root on the member, and contain no user-supplied text.

use std::collections::BTreeMap;

use domain_fleet::observation::marks::MAC_FILTERING;
use domain_fleet::observation::{Nics, marks};
use domain_spec::app::device::{Devices, is_true};
use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::{Hook, Mark, Script, one_line};
use domain_spec::service::stable_hash;

const TABLE: &str = include_str!("lease.nft");
const OWNED_TABLE: &str = include_str!("lease_owned.nft");

/// The folder on the member with the [`folder`] of each fleet. Only root may enter it.
const FOLDERS: &str = "/run/homelab-lease";

/// The file in [`folder`] with the errors of nft. It exists once an agent's hook has run.
pub const ERROR_FILE: &str = "nft.error";

/// The keys and devices to set on an instance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Patch {
    pub config: BTreeMap<String, String>,
    pub devices: Devices,
}

/// Returns the member's folder that the agents of a fleet share. A reboot empties it.
pub fn folder(fleet_project: &str) -> String {
    format!("{FOLDERS}/{:08x}", stable_hash(fleet_project))
}

/// Returns the owner and the config of the bridge between an agent's two lease NICs. The bridge has no address. The
/// agents' other bridge can't be used, because Incus refuses two NICs of one instance on a bridge with DNS.
pub fn bridge(agent_app: &str) -> (String, BTreeMap<String, String>) {
    let keys = ["ipv4.address", "ipv6.address", "dns.mode"];
    let config = keys.map(|key| (key.to_owned(), "none".to_owned()));
    (format!("{agent_app}.lease"), config.into())
}

/// Returns the host-side name of the NIC through which an agent sends commands to the nftables table.
pub fn gate_name(project: &str, agent: &str) -> String {
    format!("hlgate{:08x}", stable_hash(&format!("{project}/{agent}")))
}

/// Returns the change that guards a container at each start, or an error if a guard couldn't cut the container off. If
/// the hook fails, the container doesn't start. `config` and `devices` include the profiles.
pub fn for_workload(config: &BTreeMap<String, String>, devices: &Devices) -> Result<Patch, String> {
    let nics = Nics::of(config, devices, false);
    let mut filtered = Devices::new();
    for (name, device) in devices {
        let is_bridged =
            |one: &domain_fleet::observation::Link| one.device == *name && one.hwaddr.is_some();
        match device.get("type").map(String::as_str) {
            Some("proxy") if name != marks::CHECK_DEVICE => {
                return Err(format!("it has the proxy device {name}"));
            }
            Some("nic" | "infiniband") if !nics.links.iter().any(is_bridged) => {
                return Err(format!("its NIC {name} is not on a bridge"));
            }
            Some("nic") if !device.get(MAC_FILTERING).is_some_and(|text| is_true(text)) => {
                let mut device = device.clone();
                device.insert(MAC_FILTERING.to_owned(), "true".to_owned());
                filtered.insert(name.clone(), device);
            }
            _ => {}
        }
    }
    let macs = || nics.hwaddrs().iter();
    let guarding = |text, table| {
        let guards = macs().map(|mac| format!(" add element bridge {table} guarded {{ {mac} }};"));
        one_line(text) + &String::from_iter(guards)
    };
    let hook = Hook::marked(Mark::LEASE, macs().map(ToString::to_string))
        .set("owned", &guarding(OWNED_TABLE, "homelab-owned"))
        .run(Script::OWN_RULES)
        .set("rules", &guarding(TABLE, "homelab"))
        .run(Script::LOAD_RULES);
    Ok(Patch {
        devices: filtered,
        ..with_hook(config, Some(hook))
    })
}

/// Returns the change that extends the guard of an edited workload to its present NICs. A failover still counts on that
/// guard, because the workload keeps its name. A workload without a guard gets none.
pub fn after_edit(config: &BTreeMap<String, String>, devices: &Devices) -> Result<Patch, String> {
    match marks::guarded(config) {
        Some(_) => for_workload(config, devices),
        None => Ok(Patch::default()),
    }
}

/// Returns the change that adds an agent's start hook, which loads the tables and creates the agent's [`folder`]. That
/// hook always succeeds. `bridge` is the one through which the agents reach the network.
pub fn for_agent(
    config: &BTreeMap<String, String>,
    fleet_project: &str,
    bridge: &str,
) -> Result<Patch, String> {
    check_autorestart(config)?;
    let folder = folder(fleet_project);
    let [lease, reset] = [TABLE, include_str!("reset.nft")].map(one_line);
    let hook = Hook::marked(Mark::LEASE, [])
        .set("owned", &one_line(OWNED_TABLE))
        .run(Script::OWN_RULES)
        .set("folder", &folder)
        .set("errors", ERROR_FILE)
        .set("table", &lease)
        .run(Script::PREPARE_LEASES)
        .set(
            "rules",
            &format!("{reset} add element inet homelab bridges {{ {bridge} }};"),
        )
        .run(Script::TRY_RULES);
    Ok(with_hook(config, Some(hook)))
}

/// Fails unless Incus restarts an agent that exits. The agent needs that restart to run its start hooks.
pub fn check_autorestart(config: &BTreeMap<String, String>) -> Result<(), String> {
    if !config
        .get("boot.autorestart")
        .is_some_and(|text| is_true(text))
    {
        return Err("the agent must restart once, but its boot.autorestart is off".to_owned());
    }
    Ok(())
}

/// Returns the change that removes the hook of a workload or an agent.
pub fn removal(config: &BTreeMap<String, String>) -> Patch {
    with_hook(config, None)
}

fn with_hook(config: &BTreeMap<String, String>, hook: Option<Hook>) -> Patch {
    let hook = hook.map(|hook| hook.to_string());
    let before = config.get(raw_lxc::KEY).map_or("", String::as_str);
    let after = Mark::LEASE.replace(before, hook.as_deref());
    let is_changed = after != before.trim_end_matches('\n');
    Patch {
        config: BTreeMap::from_iter(is_changed.then(|| (raw_lxc::KEY.to_owned(), after))),
        devices: Devices::new(),
    }
}

#[cfg(test)]
mod tests {
    use domain_fleet::observation::marks::guarded;
    use domain_spec::value::mac::Mac;

    use super::*;
    use crate::network_lease::{LEASE_TIME, TICKET_TIME};

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(pair).collect()
    }

    fn guard(raw: &str, device: &[(&str, &str)]) -> Result<Patch, String> {
        let config = map(&[
            ("raw.lxc", raw),
            ("volatile.eth0.hwaddr", "10:66:6a:00:00:01"),
        ]);
        for_workload(&config, &[("eth0".to_owned(), map(device))].into())
    }

    #[test]
    fn the_hook_comes_and_goes_beside_the_other_lines() {
        let (own, nic) = ("lxc.uts.name = db", [("type", "nic"), ("network", "br0")]);
        let patch = guard(own, &nic).expect("a patch");
        let macs = guarded(&patch.config).expect("a hook");
        assert_eq!(
            Vec::from_iter(macs.iter().map(Mac::to_string)),
            ["10:66:6a:00:00:01"]
        );
        assert_eq!(patch.devices["eth0"][MAC_FILTERING], "true");
        let again = guard(&patch.config["raw.lxc"], &nic).expect("a patch");
        assert_eq!(again.config, BTreeMap::new());
        assert_eq!(removal(&patch.config).config["raw.lxc"], own);
    }

    #[test]
    fn the_hook_has_a_fixed_path_and_the_mark_of_earlier_releases() {
        let start = "lxc.hook.pre-start = /bin/sh -c ': homelab-lease 10:66:6a:00:00:01; ";
        let earlier = format!("{start}PATH=$PATH:/usr/sbin:/sbin; nft'");
        let patch = guard(&earlier, &[("type", "nic"), ("network", "br0")]).expect("a patch");
        let hook = &patch.config["raw.lxc"];
        assert!(
            hook.starts_with(&format!("{start}export PATH=/"))
                && !hook.contains("$PATH")
                && !hook.contains('\n'),
            "{hook}"
        );
        assert_eq!(
            guarded(&map(&[("raw.lxc", &earlier)])),
            guarded(&patch.config)
        );
    }

    #[test]
    fn an_edit_extends_a_guard_and_adds_none() {
        let nic = [("type", "nic"), ("network", "br0")];
        let mut config = map(&[
            ("volatile.eth0.hwaddr", "10:66:6a:00:00:01"),
            ("volatile.eth1.hwaddr", "10:66:6a:00:00:02"),
        ]);
        let devices = ["eth0", "eth1"].map(|name| (name.to_owned(), map(&nic)));
        let devices = Devices::from(devices);
        assert_eq!(after_edit(&config, &devices), Ok(Patch::default()));
        config.extend(guard("", &nic).expect("a patch").config);
        let patch = after_edit(&config, &devices).expect("a patch");
        assert_eq!(guarded(&patch.config).map(|macs| macs.len()), Some(2));
        assert_eq!(patch.devices["eth1"][MAC_FILTERING], "true");
    }

    #[test]
    fn a_device_that_bypasses_the_bridge_is_refused() {
        let macvlan = [("type", "nic"), ("nictype", "macvlan"), ("parent", "lan")];
        assert_eq!(
            guard("", &macvlan),
            Err("its NIC eth0 is not on a bridge".to_owned())
        );
        assert_eq!(
            guard("", &[("type", "proxy")]),
            Err("it has the proxy device eth0".to_owned())
        );
    }

    #[test]
    fn the_table_has_the_times_of_the_protocol_and_fits_between_quotes() {
        let tables = [TABLE, OWNED_TABLE].map(one_line);
        for (set, time) in [("tickets", TICKET_TIME), ("leased", LEASE_TIME)] {
            let declared = format!(
                "set {set} {{ type ether_addr; flags dynamic,timeout; timeout {}s;",
                time.as_secs()
            );
            assert!(
                tables.iter().all(|table| table.contains(&declared)),
                "{declared}"
            );
        }
        let both = tables.concat() + &one_line(include_str!("reset.nft"));
        assert!(!both.contains(['\'', '"', '$', '`', '\\', '#']), "{both}");
    }
}
