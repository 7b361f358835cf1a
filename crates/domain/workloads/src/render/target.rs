//! The properties of the server, the project and the profiles that affect how a workload is rendered.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::Facts;
use domain_spec::app::device::{Devices, devices_of_profiles, used_profiles};
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::{AppSpec, Extension};

use super::Rendered;
use crate::networking::ports::PortRules;

/// The Incus server and project in which a workload is created.
#[derive(Debug, Clone, Default)]
pub struct Target {
    pub project: String,
    /// The API extensions of Incus.
    pub extensions: BTreeSet<String>,
    /// The ports at which Incus listens.
    pub api_ports: BTreeSet<u16>,
    /// Whether the project refuses low-level keys of containers, such as `raw.lxc`.
    pub forbids_low_level: bool,
    /// The config keys of the app's profiles.
    pub profile_config: BTreeMap<String, String>,
    /// The devices of the app's profiles that the app doesn't override.
    pub profile_devices: Devices,
    /// The managed bridges without IPv6.
    pub ipv4_only_bridges: BTreeSet<String>,
    /// The managed bridges that hand out IPv4 addresses.
    pub dhcp_bridges: BTreeSet<String>,
    pub port_rules: PortRules,
}

impl Target {
    pub fn new(spec: &AppSpec, facts: &Facts) -> Self {
        let config = |profile: &String| facts.profile_config.get(profile).cloned();
        Self {
            project: facts.project.clone(),
            extensions: facts.server.extensions.clone(),
            api_ports: facts.server.api_ports.clone(),
            forbids_low_level: facts.forbids_low_level(),
            profile_config: used_profiles(spec)
                .iter()
                .filter_map(config)
                .flatten()
                .collect(),
            dhcp_bridges: facts.dhcp_bridges.clone(),
            port_rules: PortRules::of_stack(spec.stack.as_deref(), facts),
            profile_devices: devices_of_profiles(spec, &facts.profiles),
            ipv4_only_bridges: facts.ipv4_only_bridges.clone(),
        }
    }

    /// Whether Incus has an API extension.
    pub fn has(&self, extension: Extension) -> bool {
        self.extensions.contains(extension.name)
    }
}

impl Rendered {
    /// Returns the workload's config with that of its profiles. Incus drops empty values.
    pub(super) fn expanded_config(&self, target: &Target) -> BTreeMap<String, String> {
        let all = target
            .profile_config
            .clone()
            .into_iter()
            .chain(self.config.clone());
        all.filter(|(_, value)| !value.is_empty()).collect()
    }

    /// Whether the effective `raw.lxc` sets a key of LXC.
    pub(super) fn sets_lxc(&self, target: &Target, key: &str) -> bool {
        raw_lxc::get(self.raw_lxc(target), key).is_some()
    }

    pub(super) fn set_lxc(&mut self, target: &Target, key: &str, value: &str) {
        self.append_raw_lxc(target, format!("{key} = {value}").trim_end());
    }

    /// Returns the workload's effective `raw.lxc`: its own, or else that of its profiles.
    pub(crate) fn raw_lxc<'a>(&'a self, target: &'a Target) -> &'a str {
        let own = self
            .config
            .get(raw_lxc::KEY)
            .filter(|text| !text.is_empty());
        own.or(target.profile_config.get(raw_lxc::KEY))
            .map_or("", String::as_str)
    }

    /// Appends a line to the workload's `raw.lxc`. That key overrides the profiles' value, so copy that value first.
    pub(crate) fn append_raw_lxc(&mut self, target: &Target, line: &str) {
        let before = self.raw_lxc(target).trim_end();
        let separator = if before.is_empty() { "" } else { "\n" };
        self.config.insert(
            raw_lxc::KEY.to_owned(),
            format!("{before}{separator}{line}"),
        );
    }
}
