//! Lets an apply wait for an agent that took over the apply's rollout, for example while `tofu` was suspended.

use core::time::Duration;

use domain_fleet::store::Progress;
use domain_fleet::store::run::HEARTBEAT_TIMEOUT;
use tokio::time::{Instant, sleep};

use crate::clock;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError, StoreError};
use crate::store::{self, AppRecord};

/// The time between two reads of the fleet project.
const PAUSE: Duration = Duration::from_secs(2);

/// The end of error messages such as "the apply was stopped while app web was being changed by the agent".
const PHASE: &str = "being changed by the agent";

/// Waits until the agent has finished or abandoned the rollout of `revision`. Returns the app's current record.
///
/// # Errors
/// Fails if the rollout has failed, a newer revision exists, or the process that took over is not an agent.
pub(super) async fn follow(
    context: &Context,
    app: &str,
    revision: u64,
) -> Result<AppRecord, Error> {
    let Context {
        cluster, deadline, ..
    } = context;
    tracing::info!(
        "another process has taken over the rollout of revision {revision}; waiting for the result"
    );
    let (mut lead, mut heartbeat_at) = (None, Instant::now());
    loop {
        let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
        let mut record = fleet.app(app);
        record.rollout_record.restart_trials();
        if record.revision() != revision {
            return Err(Error::Store(StoreError::Overtaken {
                of: format!("app {app}"),
                ours: revision,
                newest: record.revision(),
            }));
        }
        if fleet.lead != lead {
            (lead, heartbeat_at) = (fleet.lead.clone(), Instant::now());
        }
        let is_abandoned =
            heartbeat_at.elapsed() >= HEARTBEAT_TIMEOUT || fleet.hold(app, clock::now()).is_some();
        match record.progress() {
            Progress::WithAgent if !is_abandoned => {
                deadline.wait_for(app, PHASE, sleep(PAUSE)).await?
            }
            Progress::WithAgent | Progress::Done | Progress::Gone => return Ok(record),
            Progress::Failed(failed_attempt) => {
                return Err(Error::Rollout(RolloutError::AgentFailed {
                    app: app.to_owned(),
                    error: failed_attempt.error.clone(),
                }));
            }
            Progress::WithApply(_) | Progress::Unknown => {
                return Err(Error::Store(StoreError::RecordTaken {
                    app: app.to_owned(),
                }));
            }
        }
    }
}
