//! A device in `homelabctl status --json`. Scripts read it, so fields are only added.

use domain_devices::report::DeviceView;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    pub name: String,
    /// `online`, `offline` or `new`.
    pub state: String,
    /// The last report of a device that is offline.
    pub offline_since: Option<Timestamp>,
    pub agent_version: Option<String>,
    pub architecture: Option<String>,
    pub apps: Vec<DeviceApp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceApp {
    pub name: String,
    pub phase: String,
    pub last_error: Option<String>,
}

impl From<&DeviceView> for Device {
    fn from(view: &DeviceView) -> Self {
        let apps = view.apps.iter().map(|(name, condition)| DeviceApp {
            name: name.clone(),
            phase: condition.phase.as_str().to_owned(),
            last_error: condition.last_error.clone(),
        });
        Self {
            name: view.name.clone(),
            state: view.state().to_owned(),
            offline_since: view
                .last_seen
                .filter(|_| !view.is_online)
                .map(crate::collect::time),
            agent_version: view.status.as_ref().map(|status| status.version.clone()),
            architecture: view
                .status
                .as_ref()
                .map(|status| status.architecture.clone()),
            apps: apps.collect(),
        }
    }
}
