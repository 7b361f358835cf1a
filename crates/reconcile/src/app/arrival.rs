//! Rolls out the per-node apps to a member that has just joined.

use domain_spec::app::Replicas;
use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::context::Context;
use crate::error::{Error, StoreError};
use crate::rollout::resume::resume;
use crate::snapshot::read;
use crate::store::{AppRecord, Fleet};

/// How often to try an app's rollout if another process keeps changing the app at the same time.
const MAX_ATTEMPTS: usize = 3;

/// Serializes the rollouts to new members, because two concurrent ones would compete for the same records.
#[derive(Default)]
pub(crate) struct Arrivals {
    mutex: Mutex<()>,
}

/// An app that could not be rolled out to a new member.
#[derive(Debug)]
pub struct SkippedApp {
    pub app: String,
    pub error: Error,
}

impl Arrivals {
    /// Rolls out the published revision of every per-node app. Returns the apps that failed.
    ///
    /// Skips an app if another process is changing it. The next `tofu plan` then shows the app's missing workloads.
    pub(crate) async fn roll_out(&self, context: &Context) -> Result<Vec<SkippedApp>, Error> {
        let context = &context.with_cluster(context.cluster.for_members());
        let cluster = &context.cluster;
        let _guard = self.mutex.lock().await;
        let mut skipped = Vec::new();
        for _ in 0..MAX_ATTEMPTS {
            let snapshot = read(cluster).await?;
            let mut all = Vec::new();
            let apps = per_node_apps(&snapshot.fleet);
            for (app, record) in apps.filter(|(app, _)| snapshot.has_work(app)) {
                all.push(async move {
                    let result = resume(context, app, record).await;
                    Some(SkippedApp {
                        app: app.to_owned(),
                        error: result.err()?,
                    })
                });
            }
            let failed = join_all(all).await.into_iter().flatten();
            let (overtaken, failed): (Vec<_>, Vec<_>) = failed.partition(|skipped| {
                matches!(skipped.error, Error::Store(StoreError::Overtaken { .. }))
            });
            // Don't report an app that the agent has taken over, because the agent finishes the rollout.
            skipped.extend(
                failed
                    .into_iter()
                    .filter(|skipped| !skipped.error.is_overtaken()),
            );
            if overtaken.is_empty() || !skipped.is_empty() {
                break;
            }
        }
        Ok(skipped)
    }
}

/// Whether the fleet has a per-node app to roll out to a new member.
pub(crate) fn has_any(fleet: &Fleet) -> bool {
    per_node_apps(fleet).next().is_some()
}

/// The per-node apps that no process is changing.
fn per_node_apps(fleet: &Fleet) -> impl Iterator<Item = (&str, &AppRecord)> {
    fleet.apps.iter().filter_map(|(app, record)| {
        let entry = record.entry.as_ref().filter(|entry| entry.is_idle())?;
        let spec = entry.spec.as_ref()?;
        (spec.replicas == Replicas::PerNode).then_some((app.as_str(), record))
    })
}
