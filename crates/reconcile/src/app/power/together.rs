//! Stops, starts or restarts several apps in the order of their needs. Independent apps don't wait for each other.

use std::collections::BTreeMap;

use domain_workloads::power::sequence::Sequence;
use domain_workloads::power::{Action, Skipped, is_up};
use futures_util::future::join_all;

use super::{plan, roll_out, run, skipped};
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::rollout::Rollout;
use crate::rollout::stop::record_stop;
use crate::sequencer::Sequencer;
use crate::snapshot::{Snapshot, read_basic};
use crate::store::{self, run::with_heartbeat};
use crate::{protection, workload};

/// The result for one app. `None` if the app was left alone, because an app before it has failed.
pub type Outcome = Option<Result<Skipped, Error>>;

/// A restart that is published, and whose workloads are stopped.
struct Paused {
    before: Snapshot,
    revision: u64,
}

/// Performs `action` for all apps. Calls `on_begin` before each stop, start or restart of an app.
pub async fn run_all(
    context: &Context,
    Sequence { order, clients }: &Sequence,
    action: Action,
    on_begin: &dyn Fn(&str, Action),
) -> Vec<(String, Outcome)> {
    let work = async {
        let sequencer = Sequencer::new(clients);
        let pauses = clients.items().map(async |app| {
            let pausing = async {
                on_begin(app, Action::Stop);
                Box::pin(pause(context, app)).await
            };
            (app, sequencer.run_unless_failed(app, pausing).await)
        });
        let pauses = join_all(pauses).await;
        let may_go_on = pauses.iter().all(|(_, one)| matches!(one, Some(Ok(_))));
        let mut pauses = BTreeMap::from_iter(pauses);
        let sequencer = &Sequencer::new(order);
        let runs = order.items().map(|app| {
            let paused = pauses.remove(app).flatten();
            async move {
                let outcome = match paused {
                    // A client that the command has stopped starts again, whatever else has failed.
                    Some(Ok(paused)) => {
                        let resuming = async {
                            on_begin(app, Action::Start);
                            Box::pin(resume(context, app, paused)).await
                        };
                        Some(sequencer.run(app, resuming).await)
                    }
                    Some(Err(error)) => Some(sequencer.run(app, async { Err(error) }).await),
                    None if !may_go_on => sequencer.run(app, async { None }).await,
                    None => {
                        let running = async {
                            on_begin(app, action);
                            Box::pin(run(context, app, action)).await
                        };
                        sequencer.run_unless_failed(app, running).await
                    }
                };
                (app.clone(), outcome)
            }
        });
        join_all(runs).await
    };
    with_heartbeat(&context.cluster, Box::pin(work)).await
}

/// Publishes the restart of `app`, and only stops it. The app doesn't count as stopped by a person. So the agent, or the
/// same command again, starts it after an interruption.
async fn pause(context: &Context, app: &str) -> Result<Paused, Error> {
    let cluster = &context.cluster;
    let before = retry_transient(|| read_basic(cluster)).await?;
    let entry = plan(context, &before, app, Action::Restart)?;
    protection::upgrade::keep_failed(cluster, app, &before.fleet).await?;
    store::publish(cluster, app, &entry).await?;
    let seen = before.app(app);
    for workload in seen.workloads.iter().filter(|one| is_up(one)) {
        let record = super::published(context, app, entry.revision).await?;
        if let Some(spec) = record.spec() {
            let mut rollout = Rollout::new(context, spec, &record);
            let grace = record_stop(&mut rollout, &record, &seen, workload).await?;
            workload::stop(&rollout.fence(), &workload.name, grace).await?;
        }
    }
    let revision = entry.revision;
    Ok(Paused { before, revision })
}

async fn resume(context: &Context, app: &str, paused: Paused) -> Result<Skipped, Error> {
    let result = Box::pin(roll_out(context, app, paused.revision)).await;
    result.and(skipped(context, app, Action::Restart, &paused.before).await)
}
