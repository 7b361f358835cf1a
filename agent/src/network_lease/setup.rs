//! Equips the agent's container for leases while the fleet uses them, and notes why that fails.

use std::time::Duration;

use domain_fleet::view::RESYNC_INTERVAL;
use domain_protection::network_lease::{BEAT_INTERVAL, LEASE_TIME, Node, Table};
use reconcile::error::Error;
use reconcile::network_lease::{equipment, publish};
use tokio::time::{Instant, sleep, timeout};

use super::{NetworkLeases, Observed};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// After a boot, the bridge and the cards come one by one. So only a lasting failure is a problem.
const PATIENCE: Duration = Duration::from_secs(60);

/// The agent replaces its cards only when all leases have ended anyway.
const DEAD_GATE_BEATS: u32 = LEASE_TIME.as_secs() as u32 + 5;

#[derive(Default)]
struct Equipper {
    /// Whether this process has checked its hook.
    has_hook: bool,
    attached_at: Option<Instant>,
    failing_since: Option<Instant>,
}

pub(super) async fn run(leases: &NetworkLeases) -> Option<()> {
    let (mut updates, mut equipper) = (leases.observed.subscribe(), Equipper::default());
    let has_work = |observed: &Option<Observed>| {
        observed.as_ref().is_some_and(|one| {
            !one.is_leaving
                && (one.is_used || one.has_hook || one.has_gate || one.published.is_some())
        })
    };
    loop {
        let observed = updates.wait_for(has_work).await.ok()?.clone()?;
        if !observed.is_used {
            equipper = Equipper::default();
            leases.with(|driver| driver.unlock());
            if let Ok(Err(error)) = timeout(REQUEST_TIMEOUT, remove(&observed)).await {
                tracing::debug!("{}", error.describe());
            }
            updates.changed().await.ok()?;
            continue;
        }
        let failure = match timeout(REQUEST_TIMEOUT, equipper.equip(leases, &observed)).await {
            Ok(Ok(())) => diagnose(leases),
            Ok(Err(error)) => Some(error.describe()),
            Err(elapsed) => Some(format!(
                "Incus doesn't change the agent's container: {elapsed}"
            )),
        };
        equipper.failing_since = failure
            .as_ref()
            .map(|_| equipper.failing_since.unwrap_or_else(Instant::now));
        let problem = failure.filter(|_| {
            equipper
                .failing_since
                .is_some_and(|at| at.elapsed() > PATIENCE)
        });
        if leases
            .with(|driver| core::mem::replace(&mut driver.setup.problem, problem.clone()))
            .is_none()
            && let Some(problem) = &problem
        {
            tracing::warn!("network leases don't work on this member: {problem}");
        }
        sleep(problem.map_or(BEAT_INTERVAL, |_| RESYNC_INTERVAL)).await;
    }
}

impl Equipper {
    /// Sends no request while all is in place.
    async fn equip(&mut self, leases: &NetworkLeases, observed: &Observed) -> Result<(), Error> {
        let Observed {
            cluster, own, app, ..
        } = observed;
        let (has_folder, unanswered) = leases.with(|driver| {
            let unanswered = driver.node.as_ref().map_or(0, Node::unanswered_beats);
            (driver.setup.has_folder, unanswered)
        });
        let is_recent = self.attached_at.is_some_and(|at| at.elapsed() < PATIENCE);
        if (!observed.has_gate || unanswered > DEAD_GATE_BEATS) && !is_recent {
            if let Some(members) = &observed.bridge_members {
                equipment::create_bridge(cluster, app, members).await?;
            }
            equipment::attach_cards(cluster, own, app).await?;
            self.attached_at = Some(Instant::now());
        }
        if !has_folder {
            equipment::mount_folder(cluster, own).await?;
            leases.with(|driver| driver.lock());
        }
        if !self.has_hook {
            let is_new = equipment::add_hook(cluster, own, app).await?;
            leases.with(|driver| driver.setup.has_new_hook |= is_new);
            leases.changed.notify_one();
            self.has_hook = true;
        }
        if leases.with(|driver| driver.setup.has_new_hook && !driver.setup.has_folder) {
            // Only a restart creates the folder, and that waits for the end of the agents' rollout.
            sleep(5 * BEAT_INTERVAL).await;
            leases.changed.notify_one();
        }
        Ok(())
    }
}

/// Returns why leases don't work, although the container has its equipment.
fn diagnose(leases: &NetworkLeases) -> Option<String> {
    leases.with(|driver| match &driver.node {
        None if driver.setup.has_folder => None,
        None => Some("the agent can't use its folder in the member's /run".to_owned()),
        Some(node) if node.table() == Table::Gone => Some(format!(
            "nft has not loaded the table ({})",
            driver.host.hook_error()
        )),
        Some(node)
            if node.table() == Table::Unknown || node.unanswered_beats() > DEAD_GATE_BEATS =>
        {
            Some("no frame passes the bridge for leases".to_owned())
        }
        Some(_) => None,
    })
}

async fn remove(observed: &Observed) -> Result<(), Error> {
    publish(&observed.cluster, &observed.member, None).await?;
    equipment::remove(&observed.cluster, &observed.own).await
}
