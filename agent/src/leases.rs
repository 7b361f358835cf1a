//! Watches the sanlock leases, if the fleet has apps on `lvmcluster`. Each agent records its own member's leases. The
//! acting agent fences an offline member whose recorded leases are dead.

mod sanlock;

use core::time::Duration;
use std::collections::BTreeSet;
use std::path::Path;

use domain_automation::agent::Pass;
use domain_automation::agent::outcomes::Outcomes;
use domain_automation::agent::role::Role;
use domain_fleet::observation::Workload;
use domain_fleet::store::sanlock::LeaseRecord;
use domain_fleet::view::FleetView;
use domain_protection::recovery::lease::{self, Suspect};
use domain_spec::app::agent::SANLOCK_DEVICE;
use reconcile::cluster::Cluster;
use reconcile::devices::agent;
use reconcile::recovery;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::BoxError;

const SOCKET: &str = "/homelab/sanlock.sock";
const HOST_SOCKET: &str = "/run/sanlock/sanlock.sock";
const TIMEOUT: Duration = Duration::from_secs(60);

/// What the last pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    member: String,
    pools: BTreeSet<String>,
    recorded: Option<LeaseRecord>,
    suspects: Vec<Suspect>,
}

/// The task that reads the leases after each pass. Dropping it stops the task.
pub(crate) struct Leases {
    observed: watch::Sender<Option<Observed>>,
    _task: JoinSet<Option<()>>,
}

impl Leases {
    pub(crate) fn start(outcomes: watch::Sender<Outcomes>) -> Self {
        let (observed, updates) = watch::channel(None);
        let mut task = JoinSet::new();
        task.spawn(watch_leases(updates, outcomes));
        Self {
            observed,
            _task: task,
        }
    }

    pub(crate) fn update(&self, cluster: &Cluster, view: &FleetView<'_>, pass: &Pass) {
        let pools = lease::shared_pools(view.fleet);
        let Some(member) = pass.own.member.clone().filter(|_| !pools.is_empty()) else {
            return;
        };
        self.observed.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: pass.own.clone(),
            pools,
            recorded: view.fleet.leases.get(&member).cloned(),
            suspects: if matches!(pass.role, Role::Act(_)) {
                lease::suspects(view)
            } else {
                Vec::new()
            },
            member,
        }));
    }
}

async fn watch_leases(
    mut updates: watch::Receiver<Option<Observed>>,
    outcomes: watch::Sender<Outcomes>,
) -> Option<()> {
    let (mut drivers, mut has_failed) = (None, false);
    loop {
        updates.changed().await.ok()?;
        let observed = updates.borrow_and_update().clone()?;
        let result = timeout(TIMEOUT, Box::pin(check(&observed, &mut drivers, &outcomes))).await;
        let error = result.unwrap_or_else(|elapsed| Err(elapsed.into())).err();
        if !core::mem::replace(&mut has_failed, error.is_some())
            && let Some(error) = error
        {
            tracing::warn!(
                "could not read the leases of sanlock, so a recovery may need `homelabctl fence-confirm`: {error}"
            );
        }
    }
}

/// `drivers` caches for which pools the agent has asked, and whether they all have leases.
async fn check(
    observed: &Observed,
    drivers: &mut Option<(BTreeSet<String>, bool)>,
    outcomes: &watch::Sender<Outcomes>,
) -> Result<(), BoxError> {
    let Observed {
        cluster,
        own,
        member,
        pools,
        ..
    } = observed;
    if drivers.as_ref().is_none_or(|(known, _)| known != pools) {
        let all = cluster.client.send(incus::storage::pools()).await?;
        let have_leases = pools.iter().all(|name| {
            all.iter()
                .any(|pool| pool.name == *name && pool.driver == lease::DRIVER)
        });
        *drivers = Some((pools.clone(), have_leases));
    }
    if !matches!(drivers, Some((_, true))) {
        return Ok(());
    }
    if !Path::new(SOCKET).exists() {
        let (listen, connect) = (format!("unix:{SOCKET}"), format!("unix:{HOST_SOCKET}"));
        let device = [
            ("type", "proxy"),
            ("bind", "instance"),
            ("listen", &listen),
            ("connect", &connect),
        ];
        agent::add(cluster, own, SANLOCK_DEVICE, &device).await?;
    }
    let lockspaces = sanlock::lockspaces(Path::new(SOCKET))
        .await
        .inspect_err(|_| {
            outcomes.send_modify(|all| all.fence_probes.failed += observed.suspects.len() as u64);
        })?;
    let leases = LeaseRecord::own(&lockspaces);
    if observed.recorded.as_ref() != Some(&leases) {
        recovery::store_leases(cluster, member, &leases).await?;
    }
    for suspect in &observed.suspects {
        let is_dead = suspect.leases.is_dead(&lockspaces);
        outcomes.send_modify(|all| all.fence_probes.count(is_dead));
        if !is_dead {
            continue;
        }
        tracing::info!("the lease of member {} is dead", suspect.member);
        recovery::fence_by_lease(cluster, suspect).await?;
    }
    Ok(())
}
