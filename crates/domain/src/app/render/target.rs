//! The properties of the server, the project and the profiles that affect how a workload is rendered.

use std::collections::BTreeSet;

use super::Rendered;
use crate::app::preflight::{Devices, Facts, devices_of_profiles, used_profiles};
use crate::app::spec::{AppSpec, Extension};

const RAW_LXC: &str = "raw.lxc";

/// The Incus server and project in which a workload is created.
#[derive(Debug, Clone, Default)]
pub struct Target {
    /// The API extensions of Incus.
    pub extensions: BTreeSet<String>,
    /// Whether the project refuses low-level keys of containers, such as `raw.lxc`.
    pub forbids_low_level: bool,
    /// The `raw.lxc` of the app's profiles.
    pub profile_raw_lxc: Option<String>,
    /// The devices of the app's profiles that the app doesn't override.
    pub profile_devices: Devices,
    /// The managed bridges without IPv6.
    pub ipv4_only_bridges: BTreeSet<String>,
}

impl Target {
    pub fn new(spec: &AppSpec, facts: &Facts) -> Self {
        let raw_lxc = |profile: &String| facts.profile_config.get(profile)?.get(RAW_LXC).cloned();
        Self {
            extensions: facts.server.extensions.clone(),
            forbids_low_level: facts.forbids_low_level(),
            profile_raw_lxc: used_profiles(spec).iter().rev().find_map(raw_lxc),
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
    /// Returns the workload's effective `raw.lxc`: its own, or else that of its profiles.
    pub(crate) fn raw_lxc<'a>(&'a self, target: &'a Target) -> &'a str {
        let own = self.config.get(RAW_LXC).filter(|text| !text.is_empty());
        own.or(target.profile_raw_lxc.as_ref())
            .map_or("", String::as_str)
    }

    /// Appends a line to the workload's `raw.lxc`. That key overrides the profiles' value, so copy that value first.
    pub(crate) fn append_raw_lxc(&mut self, target: &Target, line: &str) {
        let before = self.raw_lxc(target).trim_end();
        let separator = if before.is_empty() { "" } else { "\n" };
        self.config
            .insert(RAW_LXC.to_owned(), format!("{before}{separator}{line}"));
    }
}
