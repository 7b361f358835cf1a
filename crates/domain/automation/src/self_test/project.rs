//! Defines the Incus project in which a self-test runs. It has its own records, images and volumes, so that neither an
//! agent nor the clean-up of unused images confuses them with the user's.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;

type Config = BTreeMap<String, String>;

pub const NAME: &str = "homelab-try";

/// The description that marks the project as the self-test's. Everything in such a project may be deleted.
pub const DESCRIPTION: &str = "Throw-away apps of `homelabctl doctor --try`.";

pub fn config() -> Config {
    let own = ["images", "profiles", "storage.volumes"];
    own.map(|feature| (format!("features.{feature}"), "true".to_owned()))
        .into()
}

/// Returns the root disk and the network cards of the user's default profile. Other devices could be in use.
pub fn default_devices(facts: &Facts) -> BTreeMap<String, Config> {
    let mut devices = facts.profiles.get("default").cloned().unwrap_or_default();
    devices.retain(|_, device| {
        let has = |key: &str, value: &str| device.get(key).is_some_and(|set| set == value);
        has("type", "nic") || has("type", "disk") && has("path", "/")
    });
    devices
}

/// Returns whether an earlier self-test has left the project behind. Fails if the user has a project of the same name.
pub fn is_left_over(description: Option<&str>) -> Result<bool, String> {
    match description {
        None => Ok(false),
        Some(DESCRIPTION) => Ok(true),
        Some(_) => Err(format!(
            "the command needs the project name {NAME}, which one of your projects has. Rename that project"
        )),
    }
}
