//! Decides what a change of the settings of IncusOS needs besides its request.

use domain_fleet::member::os::{OsSettings, Section};
use serde_json::Value;

/// The applications of IncusOS that are Incus itself.
pub const INCUS_APPLICATIONS: [&str; 2] = ["incus", "incus-lts-7.0"];

/// IncusOS replaces a whole section, so this has all of its values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SectionChange {
    pub config: Value,
    /// Incus learns only at its start whether there is a proxy.
    pub restarts_incus: bool,
}

impl SectionChange {
    /// Changes only the declared values of the member's config `before`.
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

/// Whether the member must hand its addresses over first, because IncusOS creates its interfaces again.
pub fn interrupts_network(section: Section) -> bool {
    section == Section::Network
}

/// Returns the name of Incus among the applications of IncusOS.
pub fn incus_application(names: impl IntoIterator<Item = String>) -> Option<String> {
    names
        .into_iter()
        .find(|name| INCUS_APPLICATIONS.contains(&name.as_str()))
}
