//! Lists the containers. An answer of another shape is an error, and never an empty device.

use std::collections::BTreeMap;

use domain_devices::pass::{Observed, State};
use domain_devices::spec::Claim;
use domain_spec::service::Transport;
use serde::Deserialize;

use super::http::Call;
use super::{APP_LABEL, DEVICE_LABEL, HASH_LABEL, Podman, failed};

/// Podman writes null for an empty map or list.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedContainer {
    id: String,
    names: Option<Vec<String>>,
    labels: Option<BTreeMap<String, String>>,
    state: String,
    /// Not positive if the container has never run.
    started_at: i64,
    exit_code: i32,
    /// Older versions of Podman lack it.
    #[serde(default)]
    restarts: u32,
    ports: Option<Vec<PortMapping>>,
    #[serde(rename = "ImageID")]
    image_id: String,
    mounts: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct PortMapping {
    host_port: u16,
    /// The number of ports from `host_port` on. 0 means 1.
    #[serde(default)]
    range: u16,
    protocol: String,
}

impl Podman {
    /// Lists all containers, also those of other owners.
    pub(crate) async fn list(&self) -> Result<Vec<Observed>, String> {
        let listed: Vec<ListedContainer> = self
            .json(Call::get("containers/json?all=true"))
            .await
            .map_err(failed("list the containers"))?;
        Ok(listed
            .into_iter()
            .map(|container| container.observed(&self.device))
            .collect())
    }
}

impl ListedContainer {
    fn observed(self, device: &str) -> Observed {
        let mut labels = self.labels.unwrap_or_default();
        let is_ours = labels.get(DEVICE_LABEL).is_some_and(|name| name == device);
        Observed {
            id: self.id,
            name: self.names.into_iter().flatten().next().unwrap_or_default(),
            app: labels.remove(APP_LABEL).filter(|_| is_ours),
            hash: labels.remove(HASH_LABEL),
            state: match self.state.as_str() {
                "running" => State::Running,
                _ if self.started_at <= 0 => State::Created,
                _ => State::Exited {
                    code: self.exit_code,
                },
            },
            started_at: self.started_at,
            restarts: self.restarts,
            image_id: self.image_id,
            mount_points: self.mounts.into_iter().flatten().collect(),
            ports: self
                .ports
                .iter()
                .flatten()
                .flat_map(PortMapping::claims)
                .collect(),
        }
    }
}

impl PortMapping {
    fn claims(&self) -> impl Iterator<Item = Claim> {
        let transport = if self.protocol == "udp" {
            Transport::Udp
        } else {
            Transport::Tcp
        };
        let last = self.host_port.saturating_add(self.range.saturating_sub(1));
        (self.host_port..=last).map(move |port| Claim::Port(port, transport))
    }
}
