//! Virtual IP addresses of apps. Every agent, acting or not, adds a NIC to its own container and answers ARP for the
//! addresses that its member serves. `domain_workloads::address` elects the member for each address.

mod command;
mod frame;
mod lan;
mod migration;
mod nic;
mod relay;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::{Pass, RETRY_INTERVAL};
use domain_fleet::health::HealthReport;
use domain_fleet::observation::marks::ANNOUNCED;
use domain_fleet::observation::{Status, Workload};
use domain_fleet::view::FleetView;
use domain_spec::app::agent::LAN_NIC;
use domain_workloads::address::candidacies;
use domain_workloads::address::migration::{Arrival, arrival};
use reconcile::agent::set_keys;
use reconcile::cluster::Cluster;
use reconcile::service::has_open_connections;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::BoxError;
pub use command::hand_over;
pub(crate) use lan::Lan;
use lan::Responder;

/// How often the agent checks which addresses it answers ARP for. It writes the list to Incus only after a change.
const SYNC_INTERVAL: Duration = Duration::from_secs(1);

/// How often the agent looks for the open connections of an address that it hands over.
const DRAIN_INTERVAL: Duration = Duration::from_millis(500);

/// The timeout for a change to the agent's own container.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the agent waits for open connections when it shuts down. Incus kills the agent after 30 s.
const SHUTDOWN_DRAIN: Duration = Duration::from_secs(20);

/// The state that the last complete pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    /// The member's own IP address. `None` if neither a `service.address` nor a network lease needs the LAN.
    host: Option<Ipv4Addr>,
    has_nic: bool,
    /// Whether this is the only agent on its member. During an upgrade, the old and the new agent both run there.
    is_alone: bool,
    /// The addresses for which this agent answers ARP, according to its instance config.
    announced: BTreeSet<Ipv4Addr>,
    /// The virtual machines that would bring an address to this member.
    arrivals: Vec<Arrival>,
}

/// The address handling of one agent. Dropping it stops the ARP replies.
pub(crate) struct Addresses {
    pub(crate) lan: Arc<Lan>,
    observed: watch::Sender<Option<Observed>>,
    _tasks: JoinSet<Option<()>>,
}

impl Addresses {
    /// The agent lists the errors of its NIC in `report`. `cut_off` has the workloads without a network lease.
    pub(crate) fn start(
        report: watch::Sender<HealthReport>,
        cut_off: watch::Receiver<BTreeSet<String>>,
    ) -> Self {
        let (lan, (observed, updates)) = (Arc::<Lan>::default(), watch::channel(None));
        let mut tasks = JoinSet::new();
        tasks.spawn(drain_loop(Arc::clone(&lan), updates.clone()));
        tasks.spawn(migration::follow_all(Arc::clone(&lan), updates.clone()));
        tasks.spawn(follow_leases(Arc::clone(&lan), cut_off));
        tasks.spawn(sync_loop(Arc::clone(&lan), updates, report));
        // Ignore a failure to bind the command socket. The `hand-over` program reports an error when it can't connect.
        let commands = command::serve(Arc::clone(&lan));
        tasks.spawn(async { commands.await.ok() });
        Self {
            lan,
            observed,
            _tasks: tasks,
        }
    }

    /// Whether any app has a `service.address` or a network lease.
    pub(crate) fn are_used(&self) -> bool {
        self.observed
            .borrow()
            .as_ref()
            .is_some_and(|observed| observed.host.is_some())
    }

    /// Tells the election which app addresses this member can serve, according to the agent's last complete pass.
    /// `lease_host` is the member's address, if network leases need the NIC.
    pub(crate) fn update(
        &self,
        cluster: &Cluster,
        view: &FleetView<'_>,
        pass: &Pass,
        lease_host: Option<Ipv4Addr>,
    ) {
        let (own, agents) = (&pass.own, &view.apps[pass.app.as_str()]);
        let apps = view
            .fleet
            .with_addresses()
            .filter_map(|(app, service)| Some((view.apps.get(app)?, service)));
        let apps: Vec<_> = apps.collect();
        let duties = apps
            .iter()
            .flat_map(|(app, service)| candidacies(app, agents, &own.member, service.drain))
            .collect();
        self.lan.with(|state| {
            state.member.clone_from(&own.member);
            state.election.set_candidacies(duties);
            state.election.end_drains(|name| {
                let mut listed = apps.iter().filter_map(|(app, _)| app.workload(name));
                listed.any(|one| one.member != own.member)
            });
            state
                .detector
                .watch(apps.iter().filter_map(|(_, service)| service.address));
        });
        let here = agents
            .workloads
            .iter()
            .filter(|one| one.member == own.member && one.status == Status::Running);
        let announced = agents
            .announced
            .iter()
            .filter(|(agent, _)| *agent == own.name);
        let arrivals = view.fleet.with_addresses().filter_map(|(app, _)| {
            let spec = view.fleet.apps.get(app)?.spec()?;
            arrival(spec, view.apps.get(app)?, agents, &own.member)
        });
        self.observed.send_replace(Some(Observed {
            arrivals: arrivals.collect(),
            cluster: cluster.clone(),
            own: own.clone(),
            host: apps
                .iter()
                .find_map(|(app, _)| {
                    app.service_state
                        .as_ref()?
                        .network
                        .hosts
                        .get(&own.member)
                        .copied()
                })
                .or(lease_host),
            is_alone: here.count() < 2,
            has_nic: agents
                .nics
                .get(&own.name)
                .is_some_and(|nics| nics.has(LAN_NIC, "")),
            announced: announced.map(|(_, address)| *address).collect(),
        }));
    }

    /// Tells the election of address holders that the agent failed to read the cluster's state.
    pub(crate) fn on_read_failure(&self) {
        self.lan.with(|state| state.election.on_read_failure());
    }

    /// Moves this agent's addresses to other members before it exits. Does nothing if this member has a second agent.
    pub(crate) async fn shut_down(&self) {
        if self
            .observed
            .borrow()
            .as_ref()
            .is_some_and(|observed| observed.is_alone)
        {
            self.lan.with(|state| {
                state.election.hand_over(|_, _| true, SHUTDOWN_DRAIN);
                state.election.set_candidacies(BTreeMap::new());
            });
            self.lan.handed_over(|_| true).await;
        }
    }
}

async fn follow_leases(
    lan: Arc<Lan>,
    mut cut_off: watch::Receiver<BTreeSet<String>>,
) -> Option<()> {
    loop {
        cut_off.changed().await.ok()?;
        lan.with(|state| state.election.set_cut_off(cut_off.borrow().clone()));
    }
}

/// Tells the election when the workloads behind a leaving address have no open connections.
async fn drain_loop(lan: Arc<Lan>, mut updates: watch::Receiver<Option<Observed>>) -> Option<()> {
    let is_used =
        |observed: &Option<Observed>| observed.as_ref().is_some_and(|one| one.host.is_some());
    loop {
        let cluster = updates
            .wait_for(is_used)
            .await
            .ok()?
            .as_ref()?
            .cluster
            .clone();
        for (address, workload) in lan.with(|state| state.election.draining()) {
            if !has_open_connections(&cluster, &workload).await {
                lan.with(|state| state.election.on_drained(address, &workload));
            }
        }
        sleep(DRAIN_INTERVAL).await;
    }
}

/// Updates the agent's NIC, and the list of announced addresses in the agent's instance config. Runs in its own task,
/// so a slow Incus request delays neither a pass nor an ARP reply.
async fn sync_loop(
    lan: Arc<Lan>,
    mut updates: watch::Receiver<Option<Observed>>,
    report: watch::Sender<HealthReport>,
) -> Option<()> {
    let (mut responder, mut failures) = (None, 0_u32);
    loop {
        updates.changed().await.ok()?;
        let mut observed = updates.borrow_and_update().clone()?;
        while !updates.has_changed().ok()? {
            let synced = timeout(UPDATE_TIMEOUT, sync(&mut observed, &lan, &mut responder)).await;
            let synced = synced.unwrap_or_else(|elapsed| Err(elapsed.into()));
            // Report only a lasting lack of the NIC. The first error stays, so that retries cause no writes.
            let error = synced
                .as_ref()
                .err()
                .filter(|_| responder.is_none() && failures > 0);
            report.send_if_modified(|report| {
                let is_changed = report.lan_error.is_some() != error.is_some();
                if is_changed {
                    report.lan_error = error.map(ToString::to_string);
                }
                is_changed
            });
            match synced {
                Ok(()) if observed.host.is_none() => break,
                Ok(()) => {
                    failures = 0;
                    sleep(SYNC_INTERVAL).await;
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures.is_power_of_two() {
                        tracing::warn!("could not set up the addresses of apps, retrying: {error}");
                    }
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }
}

async fn sync(
    observed: &mut Observed,
    lan: &Arc<Lan>,
    responder: &mut Option<Responder>,
) -> Result<(), BoxError> {
    let Observed { cluster, own, .. } = &*observed;
    responder.take_if(|responder| observed.host.is_none() || responder.has_ended());
    let attached = match observed.host {
        Some(host) if responder.is_none() => {
            nic::attach(cluster, own, host).await.and_then(|member| {
                *responder = Some(Responder::start(member, Arc::clone(lan))?);
                Ok(())
            })
        }
        None if observed.has_nic => nic::detach(cluster, own).await,
        _ => Ok(()),
    };
    // Update the list even without a NIC, or the status would show addresses that the agent no longer answers for.
    let mut held = lan.with(|state| state.election.held());
    held.retain(|_| responder.is_some());
    if held != observed.announced {
        let list = held
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ");
        set_keys(cluster, own, &[(ANNOUNCED, &list)]).await?;
        tracing::info!("this member answers ARP requests for the app addresses {held:?}");
        observed.announced = held;
    }
    attached
}
