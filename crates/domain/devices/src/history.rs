//! What a device remembers across boots besides its checkpoint: the last healthy version of each app, the revisions
//! that it has rolled back, and the images that it has pulled.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::desired::Desired;
use super::pass::{self, Observed};
use super::spec::AppSpec;
use super::status::{Condition, Phase, Report};

/// It has the secrets of the apps, so it has no `Debug`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The last spec of each app that has passed its trial.
    healthy: BTreeMap<String, AppSpec>,
    rollbacks: BTreeMap<String, Rollback>,
    /// The ID of each image that the device has pulled, by its name. The device deletes no other image.
    pub pulled: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Rollback {
    /// The revision that has failed. The device tries each later one.
    revision: u64,
    error: String,
}

impl History {
    fn rollback(&self, desired: &Desired, app: &str) -> Option<&Rollback> {
        let revision = desired.apps.get(app)?.revision;
        self.rollbacks
            .get(app)
            .filter(|one| one.revision == revision)
    }

    /// Returns `desired` with the last healthy spec in place of each one that the device has rolled back.
    pub fn in_effect(&self, desired: &Desired) -> Desired {
        let mut in_effect = desired.clone();
        for (name, app) in &mut in_effect.apps {
            if let Some(spec) = self.rollback(desired, name).and(self.healthy.get(name)) {
                app.spec = Ok(spec.clone());
            }
        }
        in_effect
    }

    /// Takes in the `reports` of a pass. Returns the apps that the device rolls back from now on.
    pub fn update(
        &mut self,
        desired: &Desired,
        observed: &[Observed],
        reports: &BTreeMap<String, Report>,
    ) -> Vec<String> {
        self.healthy.retain(|app, _| !desired.must_remove(app));
        self.rollbacks
            .retain(|app, _| self.healthy.contains_key(app));
        let mut failed = Vec::new();
        for (
            app,
            Report {
                revision,
                condition,
            },
        ) in reports
        {
            let Some(spec) = desired
                .spec(app)
                .filter(|_| self.rollback(desired, app).is_none())
            else {
                continue;
            };
            self.rollbacks.remove(app);
            // After a failed pull the old containers still run, and the device keeps trying.
            let can_return = |healthy: &AppSpec| {
                healthy != spec
                    && pass::converge(app, healthy, desired, observed)
                        .is_ok_and(|steps| !steps.is_empty())
            };
            if condition.phase == Phase::Serving {
                self.healthy.insert(app.clone(), spec.clone());
            } else if condition.is_persistent && self.healthy.get(app).is_some_and(can_return) {
                let rollback = Rollback {
                    revision: *revision,
                    error: condition.last_error.clone().unwrap_or_default(),
                };
                self.rollbacks.insert(app.clone(), rollback);
                failed.push(app.clone());
            }
        }
        failed
    }

    /// Reports each rolled-back app as failed. An apply waits until the old version serves, or has failed too.
    pub fn explain(&self, desired: &Desired, reports: &mut BTreeMap<String, Report>) {
        for (app, Report { condition, .. }) in reports {
            let Some(Rollback { error, .. }) = self.rollback(desired, app) else {
                continue;
            };
            let outcome = match (condition.phase, &condition.last_error) {
                (Phase::Serving, _) => {
                    "the device has returned to the last healthy version".to_owned()
                }
                (_, None) => "the device is returning to the last healthy version".to_owned(),
                (_, Some(second)) => format!("the last healthy version fails too ({second})"),
            };
            let is_over = condition.phase == Phase::Serving || condition.is_persistent;
            *condition = Condition::failed(
                &format!("{outcome}. The new version has failed: {error}"),
                is_over,
            );
        }
    }

    /// Returns the name and the ID of each pulled image that no container, declaration or healthy version needs.
    pub fn unneeded_images(
        &self,
        desired: &Desired,
        observed: &[Observed],
    ) -> Vec<(String, String)> {
        // Without a document, or with an unreadable app, any image may be needed.
        if desired.revision.is_none() || desired.apps.values().any(|app| app.spec.is_err()) {
            return Vec::new();
        }
        let declared = desired.apps.keys().filter_map(|app| desired.spec(app));
        let containers =
            (declared.chain(self.healthy.values())).flat_map(|spec| spec.containers.values());
        let mut unneeded = self.pulled.clone();
        for container in containers {
            unneeded.remove(&container.image.name);
        }
        unneeded.retain(|_, id| observed.iter().all(|one| one.image_id != *id));
        Vec::from_iter(unneeded)
    }
}
