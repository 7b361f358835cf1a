//! Keeps an apply from publishing a spec that an agent is too old to read (see `domain_workloads::compatibility`).
//!
//! The same apply may upgrade the agents, but OpenTofu doesn't tell a provider which other resources it will change.
//! So the provider waits for an upgrade before it publishes the app. The provider gives up if no upgrade begins,
//! because with `-parallelism=1` the waiting app blocks the upgrade.

use core::time::Duration;

use domain_fleet::unit::Unit;
use domain_workloads::compatibility::OutdatedAgents;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::snapshot::{Snapshot, read_basic};

/// How long to wait for an upgrade of the agents to begin. Any rollout in this process restarts the timer.
const GRACE: Duration = Duration::from_secs(20);

/// The polling interval while waiting for an upgrade of the agents.
const PAUSE: Duration = Duration::from_secs(2);

/// Waits until every online agent has the version `needed`. Returns true if it had to wait, which means that the
/// snapshot `first` is stale.
///
/// # Errors
/// [`Error::Preflight`] if old agents remain and nothing upgrades them.
pub(crate) async fn wait_for_upgrade(
    cluster: &Cluster,
    unit: &Unit,
    needed: &str,
    first: &Snapshot,
) -> Result<bool, Error> {
    let (mut latest, mut idle_since) = (None, Instant::now());
    loop {
        let snapshot = latest.as_ref().unwrap_or(first);
        let agents = snapshot.fleet.agent();
        let Some((record, agent_app)) = agents.and_then(|(_, one)| Some((one, one.spec()?))) else {
            return Ok(latest.is_some());
        };
        let observation = snapshot.app(&agent_app.name);
        let Some(outdated) = OutdatedAgents::find(needed, &observation) else {
            return Ok(latest.is_some());
        };
        // Whether another apply has begun to upgrade the agents. If that apply dies, the acting agent takes over.
        let is_upgrading = outdated.are_being_replaced(record)
            && snapshot.fleet.hold(&agent_app.name, snapshot.at).is_none()
            && matches!(snapshot.acting(&cluster.project), Some(Ok(_)));
        // Also wait while this process runs any rollout, which may be the upgrade or a dependency of the upgrade.
        if is_upgrading
            || cluster
                .process_wide::<crate::store::run::RunState>()
                .is_busy()
        {
            idle_since = Instant::now();
        } else if idle_since.elapsed() >= GRACE {
            return Err(Error::Preflight {
                app: unit.name().to_owned(),
                issues: vec![outdated.issue(unit, agent_app)],
            });
        }
        if latest.is_none() {
            tracing::info!("waiting for an upgrade of the agents");
        }
        sleep(PAUSE).await;
        latest = Some(retry_transient(|| read_basic(cluster)).await?);
    }
}
