//! The part of a pass that needs no document.

use domain_devices::pass::State;
use domain_spec::app::Health;

use super::Worker;
use crate::check;

impl Worker {
    /// Checks the health of our containers, and starts those again that have exited.
    pub(super) async fn tend(&mut self) {
        let unknown = Health::default();
        for container in &self.observed {
            let Some(app) = container.app.as_deref() else {
                continue;
            };
            if container.state == State::Created || self.desired.must_remove(app) {
                continue;
            }
            let spec = self.desired.spec(app);
            // The secrets of another revision are unknown, so only the output of a current container can be redacted.
            let declared = spec.and_then(|spec| Some((spec, container.declaration(spec)?)));
            let result = match (declared, container.state) {
                (Some((_, declared)), State::Running) => {
                    check::health(&self.podman, &container.id, declared).await
                }
                (Some(_), _) => match self.podman.last_output(&container.id).await {
                    output if output.is_empty() => Ok(()),
                    output => Err(format!("; its last output:\n{output}")),
                },
                (None, _) => Ok(()),
            };
            let result =
                result.map_err(|text| spec.map_or_else(String::new, |spec| spec.redact(&text)));
            let (health, now) = (
                declared.map_or(&unknown, |(_, declared)| &declared.health),
                self.now(),
            );
            if self.progress.observe(container, health, result, now) {
                tracing::info!("app {app}: starting container {} again", container.name);
                // `podman network prune` removes the network of a stopped container.
                let network = self.podman.create_network(app).await;
                if let Err(error) = network.and(self.podman.start(&container.name).await) {
                    let error = spec.map_or(error.clone(), |spec| spec.redact(&error));
                    tracing::warn!("app {app}: {error}");
                    self.progress.record_failed_start(container, &error, now);
                }
            }
        }
    }
}
