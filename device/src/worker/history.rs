//! The end of a pass: records the healthy versions, begins rollbacks, and deletes the images that nothing needs.

use domain_devices::status::Status;

use super::Worker;

impl Worker {
    /// Returns whether a rollback begins, so that the next pass is due at once.
    pub(super) async fn update_history(&mut self, status: &mut Status) -> bool {
        let (now, is_current) = (
            self.now(),
            self.declared.revision.is_some() && !self.is_overtaken(),
        );
        let Some(history) = self.history.as_mut().filter(|_| is_current) else {
            return false;
        };
        let failed = history.update(&self.declared, &self.observed, &status.apps);
        for app in &failed {
            tracing::warn!("app {app}: returning to the last healthy version");
            self.progress.record_attempt(app, Ok(()), now);
        }
        if !failed.is_empty() {
            let desired = history.in_effect(&self.declared);
            status.apps = self.progress.reports(&desired, &self.observed);
        }
        history.explain(&self.declared, &mut status.apps);
        for (name, id) in history.unneeded_images(&self.declared, &self.observed) {
            match self.podman.remove_image(&name, &id).await {
                Ok(()) => drop(history.pulled.remove(&name)),
                // The next pass tries again.
                Err(error) => tracing::debug!("{error}"),
            }
        }
        status
            .problems
            .extend(self.podman.save(history).await.err());
        !failed.is_empty()
    }
}
