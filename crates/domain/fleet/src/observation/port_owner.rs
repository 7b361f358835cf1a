//! Reads from the config of a workload whose unpublished ports it has, and which ones it may reach.

use std::collections::BTreeMap;

use domain_spec::app::key;
use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::Mark;
use domain_spec::stack;

/// A workload, as the firewall for unpublished ports sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PortOwner {
    pub stack: Option<String>,
    pub reaches_all_ports: bool,
    /// Whether each start closes the ports. A virtual machine has no hook, and neither has a workload of 0.4.0.
    pub has_hook: bool,
    /// The name of the member's end of each card, by device. Only a running workload has these.
    pub host_names: BTreeMap<String, String>,
}

impl PortOwner {
    /// Returns `None` if the instance is no workload.
    pub fn of(config: &BTreeMap<String, String>) -> Option<Self> {
        config.get(key::APP)?;
        let hooks = config.get(raw_lxc::KEY).map_or("", String::as_str);
        let host_name = |(key, name): (&String, &String)| {
            let device = key.strip_prefix("volatile.")?.strip_suffix(".host_name")?;
            Some((device.to_owned(), name.clone()))
        };
        Some(Self {
            stack: config.get(stack::KEY).cloned(),
            reaches_all_ports: config.contains_key(key::REACHES_ALL_PORTS),
            has_hook: hooks.lines().any(|line| Mark::PORTS.is_on(line)),
            host_names: config.iter().filter_map(host_name).collect(),
        })
    }
}
