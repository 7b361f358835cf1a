//! Decides what else has to happen when a member's IncusOS settings change: a restart of Incus, or a handover of the
//! member's service addresses.

use domain_fleet::member::os::{OsSettings, Section};
use serde_json::Value;

/// The names of the IncusOS applications that provide Incus.
pub const INCUS_APPLICATIONS: [&str; 2] = ["incus", "incus-lts-7.0"];

/// A change to one section of the settings. It holds all values of the section, because IncusOS replaces a section as a
/// whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SectionChange {
    pub config: Value,
    /// Whether Incus must restart. It checks only at startup whether a proxy is configured.
    pub restarts_incus: bool,
}

impl SectionChange {
    /// Applies the declared values to `before`, the member's current config, and keeps all other values.
    pub fn new(settings: &OsSettings, section: Section, before: &Value) -> Self {
        let mut config = before.clone();
        settings.write(section, &mut config);
        let restarts_incus = before["proxy"].is_null() != config["proxy"].is_null();
        Self {
            config,
            restarts_incus,
        }
    }
}

/// Whether the change makes IncusOS recreate its network interfaces. If so, the member must first hand its service
/// addresses over to other members.
pub fn interrupts_network(section: Section) -> bool {
    section == Section::Network
}

/// Returns the name of Incus among the applications of IncusOS.
pub fn incus_application(names: impl IntoIterator<Item = String>) -> Option<String> {
    names
        .into_iter()
        .find(|name| INCUS_APPLICATIONS.contains(&name.as_str()))
}
