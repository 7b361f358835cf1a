//! Rolls out the per-node apps to a member that has just joined.

use domain::app::spec::Replicas;
use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::app::resume;
use crate::context::Context;
use crate::error::{Error, StoreError};
use crate::observe::snapshot::read;
use crate::store::{AppRecord, Fleet};

/// The number of attempts when another process overtakes the rollout of an app.
const TRIES: usize = 3;

/// Serializes the rollouts to new members, because two concurrent ones would compete for the same records.
#[derive(Default)]
pub(crate) struct Arrivals {
    turn: Mutex<()>,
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
    /// Skips apps that another process is changing. The next plan of such an app shows the missing workloads.
    pub(crate) async fn roll_out(&self, context: &Context) -> Result<Vec<SkippedApp>, Error> {
        let context = &context.with_cluster(context.cluster.for_members());
        let cluster = &context.cluster;
        let _turn = self.turn.lock().await;
        let mut left = Vec::new();
        for _ in 0..TRIES {
            let look = read(cluster).await?;
            let mut all = Vec::new();
            let apps = per_node_apps(&look.fleet);
            for (app, record) in apps.filter(|(app, _)| look.has_work(app)) {
                all.push(async move {
                    let end = resume(context, app, record).await;
                    Some(SkippedApp {
                        app: app.to_owned(),
                        error: end.err()?,
                    })
                });
            }
            let failed = join_all(all).await.into_iter().flatten();
            let (overtaken, failed): (Vec<_>, Vec<_>) = failed
                .partition(|left| matches!(left.error, Error::Store(StoreError::Overtaken { .. })));
            // The agent was faster, and finishes the app.
            left.extend(failed.into_iter().filter(|left| !left.error.is_overtaken()));
            if overtaken.is_empty() || !left.is_empty() {
                break;
            }
        }
        Ok(left)
    }
}

/// Whether a new member needs any app.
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
