//! Arrivals: a machine that has just become a member gets what every machine has.
//!
//! Before: `member.rs` has joined the machine. After: the passes of each per-node app, towards its current revision. An app
//! that another process is changing is left to that process.

use domain::app::spec::Replicas;
use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::app::resume;
use crate::context::Context;
use crate::error::Error;
use crate::observe::snapshot::read;
use crate::store::{AppRecord, Fleet};

/// How often an app is taken up again whose record another executor has won meanwhile.
const TRIES: usize = 3;

/// The arrivals of one process. They are dealt with one after the other: two at a time would win each other's records.
#[derive(Default)]
pub(crate) struct Arrivals {
    turn: Mutex<()>,
}

/// An app that did not get to a machine.
#[derive(Debug)]
pub struct SkippedApp {
    /// The app.
    pub app: String,
    /// Why.
    pub error: Error,
}

impl Arrivals {
    /// Brings every app that runs once on each machine to what it has published, and tells which are not.
    ///
    /// # Guarantees
    /// It skips an app that another process is changing or takes over meanwhile. The next plan of that app shows what is
    /// missing.
    ///
    /// # Errors
    /// If the fleet store cannot be read.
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
            let (overtaken, failed): (Vec<_>, Vec<_>) =
                failed.partition(|left| matches!(left.error, Error::Overtaken { .. }));
            // The agent was faster, and finishes the app.
            left.extend(failed.into_iter().filter(|left| !left.error.is_overtaken()));
            if overtaken.is_empty() || !left.is_empty() {
                break;
            }
        }
        Ok(left)
    }
}

/// Whether there is any app to be brought to a machine that arrives.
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
