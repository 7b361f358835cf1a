//! A dry run of an app's config and devices. The apply creates a temporary profile with them, which Incus validates as
//! it would an instance. For a profile, Incus doesn't check project limits, or names and addresses in use.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{ListedInstance, Power};
use domain_spec::app::AppSpec;
use domain_spec::app::device::{Devices, device_path, workload_path};
use domain_spec::value::issue::{Issue, Step, element};

use crate::render::disks::mounts;

/// The name prefix of dry-run profiles. An interrupted apply leaves its profile behind, and the next apply deletes it.
pub const PREFIX: &str = "homelab-trial-";

/// The content of a dry-run profile. It has no secrets, because the spec has none.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DryRun {
    /// Config keys, including environment variables.
    pub config: BTreeMap<String, String>,
    pub devices: Devices,
}

/// A dry run of a single setting.
pub struct Part {
    pub trial: DryRun,
    path: Vec<Step>,
    what: SettingName,
}

enum SettingName {
    Key(String),
    Variable(String),
    Device(String),
}

impl DryRun {
    /// Collects the declared config keys, environment variables, devices and mounts.
    pub fn of(spec: &AppSpec) -> Self {
        let workload = &spec.workload;
        let variable = |(name, value): (&String, &String)| (variable_key(name), value.clone());
        let mut config = workload.config.clone();
        config.extend(workload.environment.iter().map(variable));
        // Incus treats an empty value as unset.
        config.retain(|_, value| !value.is_empty());
        let mut devices = workload.devices.clone();
        devices.extend(mounts(spec).map(|(_, name, device)| (name, device)));
        Self {
            config,
            devices: without_member_settings(devices),
        }
    }

    /// Whether a running workload of the app already has all these settings, which proves that Incus accepts them.
    pub fn is_already_accepted(
        &self,
        spec: &AppSpec,
        facts: &Facts,
        seen: &[ListedInstance],
    ) -> bool {
        let has_config = |one: &ListedInstance| {
            let config = one.config.as_ref();
            config.is_some_and(|there| {
                there.get(domain_spec::app::key::APP) == Some(&spec.name)
                    && self
                        .config
                        .iter()
                        .all(|(key, value)| there.get(key) == Some(value))
            })
        };
        let has_devices = |one: &ListedInstance| {
            let mut instances = facts.instances.iter();
            let found =
                instances.find(|other| other.project == facts.project && other.name == one.name);
            found.is_some_and(|instance| {
                let there = without_member_settings(instance.devices.clone());
                let mut devices = self.devices.iter();
                devices.all(|(name, declared)| {
                    let mut there = there.get(name).cloned().unwrap_or_default();
                    // Ignore a MAC address that the user didn't declare: Incus has generated it.
                    if !declared.contains_key("hwaddr") {
                        there.remove("hwaddr");
                    }
                    // Ignore the two NIC settings below unless declared: the provider adds them to turn DHCPv6 off.
                    there.retain(|key, value| {
                        declared.contains_key(key)
                            || !matches!(
                                (key.as_str(), value.as_str()),
                                ("ipv6.address", "none") | ("name", "eth0")
                            )
                    });
                    there == *declared
                })
            })
        };
        let mut running = seen.iter().filter(|one| one.power == Power::Running);
        running.any(|one| has_config(one) && has_devices(one))
    }

    /// Splits the dry run into single settings, to find those that Incus refuses.
    pub fn parts(&self, spec: &AppSpec) -> Vec<Part> {
        let at = |part, key: &str| {
            let mut path = workload_path(part);
            path.push(Step::Key(key.to_owned()));
            path
        };
        let of_config = |key: String, value: &String| Self {
            config: BTreeMap::from([(key, value.clone())]),
            devices: Devices::new(),
        };
        let keys = spec.workload.config.iter().map(|(key, value)| Part {
            trial: of_config(key.clone(), value),
            path: at("config", key),
            what: SettingName::Key(key.clone()),
        });
        let variables = spec.workload.environment.iter().map(|(name, value)| Part {
            trial: of_config(variable_key(name), value),
            path: at("environment", name),
            what: SettingName::Variable(name.clone()),
        });
        let devices = self.devices.iter().map(|(name, device)| Part {
            trial: Self {
                config: BTreeMap::new(),
                devices: BTreeMap::from([(name.clone(), device.clone())]),
            },
            path: match mounts(spec).find(|(_, device, _)| device == name) {
                Some((mount, ..)) => element("mounts", mount),
                None => at("devices", name),
            },
            what: SettingName::Device(name.clone()),
        });
        keys.chain(variables).chain(devices).collect()
    }
}

/// Removes the `recursive` option from disk devices. With that option, Incus checks that the disk's source folder
/// exists. But the member that validates the profile may not be the member that has the folder.
fn without_member_settings(mut devices: Devices) -> Devices {
    for device in devices.values_mut() {
        if device.get("type").is_some_and(|r#type| r#type == "disk") {
            device.remove("recursive");
        }
    }
    devices
}

fn variable_key(name: &str) -> String {
    format!("environment.{name}")
}

impl Part {
    /// Converts Incus's error for this setting into an issue at the setting's attribute.
    pub fn refusal(self, reason: &str) -> Issue {
        let reason = reason.trim().trim_end_matches('.');
        match self.what {
            SettingName::Key(key) if reason.starts_with("Unknown configuration key") => Issue::new(
                self.path,
                format!("Incus doesn't know {key}"),
                "Correct the spelling, or remove the key. Nothing was changed.",
            ),
            SettingName::Key(key) => Issue::new(
                self.path,
                format!("Incus refuses the value of {key}"),
                format!("Incus says: {reason}. Correct the value. Nothing was changed."),
            ),
            SettingName::Variable(name) => Issue::new(
                self.path,
                format!("Incus refuses the environment variable {name}"),
                format!("Incus says: {reason}. Correct the value. Nothing was changed."),
            ),
            SettingName::Device(name) => {
                let mut reason = reason;
                for doing in ["Device validation failed for", "Failed loading device"] {
                    let prefix = format!("{doing} {name:?}: ");
                    reason = reason.strip_prefix(&prefix).unwrap_or(reason);
                }
                let is_raw = self.path.starts_with(&workload_path("devices"));
                let path = match setting(reason).filter(|_| is_raw) {
                    Some(setting) => device_path(&name, setting),
                    None => self.path,
                };
                Issue::new(
                    path,
                    format!("Incus refuses the device {name}"),
                    format!("Incus says: {reason}. Correct the device. Nothing was changed."),
                )
            }
        }
    }
}

/// Extracts the name of the device option from an Incus error.
fn setting(reason: &str) -> Option<&str> {
    let (_, named) = reason.split_once("device option \"")?;
    Some(named.split_once('"')?.0)
}

/// Returns the issue for settings that Incus accepts one by one but refuses together.
pub fn refused_together(reason: &str) -> Issue {
    Issue::new(
        vec![Step::Attribute("workload")],
        "Incus refuses this combination of settings",
        format!(
            "Incus says: {}. Correct `config` or `devices`. Nothing was changed.",
            reason.trim().trim_end_matches('.')
        ),
    )
}
