//! An apply that was paused waits for the agent that has taken over its revision.

use core::time::Duration;

use domain::store::Progress;
use domain::store::run::PATIENCE;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::clock;
use crate::context::deadline::Ends;
use crate::context::retry::calm;
use crate::error::Error;
use crate::store::{self, AppRecord};

/// The time between two reads of the fleet project.
const PAUSE: Duration = Duration::from_secs(2);

/// What the app is doing, as messages say it.
const PHASE: &str = "being changed by the agent";

/// Waits until the agent has finished the revision, or works on it no more. Returns the record from which the apply continues.
///
/// # Errors
/// If the rollout has failed, if a newer revision exists, or if the other process is no agent.
pub(super) async fn follow(
    cluster: &Cluster,
    app: &str,
    revision: u64,
    ends: &Ends,
) -> Result<AppRecord, Error> {
    log::info!("app {app} r{revision}: another process has continued; waiting for its result");
    let (mut lead, mut counted_at) = (None, Instant::now());
    loop {
        let fleet = calm(|| store::snapshot(cluster)).await?;
        let mut record = fleet.app(app);
        record.work.forget_trials();
        if record.revision() != revision {
            return Err(Error::Overtaken {
                of: format!("app {app}"),
                ours: revision,
                newest: record.revision(),
            });
        }
        if fleet.lead != lead {
            (lead, counted_at) = (fleet.lead.clone(), Instant::now());
        }
        let is_abandoned =
            counted_at.elapsed() >= PATIENCE || fleet.hold(app, clock::now()).is_some();
        match record.progress() {
            Progress::WithAgent if !is_abandoned => ends.wait_for(app, PHASE, sleep(PAUSE)).await?,
            Progress::WithAgent | Progress::Done | Progress::Gone => return Ok(record),
            Progress::Failed(setback) => {
                return Err(Error::AgentFailed {
                    app: app.to_owned(),
                    error: setback.error.clone(),
                });
            }
            Progress::WithApply(_) | Progress::Unknown => {
                return Err(Error::RecordTaken {
                    app: app.to_owned(),
                });
            }
        }
    }
}
