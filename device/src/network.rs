//! Restarts the containers if the network has come after them. `domain_devices::network` decides when.

use std::fs;

use domain_devices::network::Network;
use domain_devices::pass::{Observed, State};

use crate::files;
use crate::podman::Podman;

pub(crate) struct NetworkWatch {
    /// The network with which the containers have started. A file keeps it across restarts of the agent.
    started_with: Option<Network>,
}

impl NetworkWatch {
    pub(crate) fn load() -> Self {
        Self {
            started_with: fs::read(files::network())
                .ok()
                .and_then(|json| serde_json::from_slice(&json).ok()),
        }
    }

    /// Returns whether it has restarted the containers.
    pub(crate) async fn refresh(&mut self, podman: &Podman, observed: &[Observed]) -> bool {
        let running = Vec::from_iter(
            observed
                .iter()
                .filter(|one| one.app.is_some() && one.state == State::Running),
        );
        let Some(old) = self.started_with.as_ref().filter(|_| !running.is_empty()) else {
            self.record();
            return false;
        };
        if !current().supersedes(old) {
            return false;
        }
        tracing::info!("the network has changed, so all containers restart");
        let mut errors = Vec::new();
        for container in &running {
            errors.extend(podman.stop(container).await.err());
        }
        self.record();
        for container in &running {
            errors.extend(podman.start(&container.name).await.err());
        }
        // The pass starts and reports a container that is still down.
        errors.iter().for_each(|error| tracing::warn!("{error}"));
        true
    }

    fn record(&mut self) {
        let network = Some(current());
        if self.started_with != network {
            // The apps must also start on a full disk.
            let _ = files::replace(
                &files::network(),
                serde_json::json!(network).to_string().as_bytes(),
                0o644,
            );
            self.started_with = network;
        }
    }
}

fn current() -> Network {
    let [resolver, routes] = ["/etc/resolv.conf", "/proc/net/route"]
        .map(|path| fs::read_to_string(path).unwrap_or_default());
    Network::parse(&resolver, &routes)
}
