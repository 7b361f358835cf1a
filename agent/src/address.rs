//! Virtual IP addresses of apps. Every agent, acting or not, answers ARP for the addresses that its member serves. It
//! adds a NIC to its own container for this, and `domain` runs the election.

mod command;
mod frame;
mod lan;
mod nic;
mod relay;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use domain::address::{ANNOUNCED, candidacies};
use domain::agent::{FleetView, Pass, RETRY_INTERVAL};
use domain::app::observation::{Status, Workload};
use incus::instance;
use reconcile::cluster::Cluster;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub use command::hand_over;
pub(crate) use lan::Lan;
use lan::Responder;

/// How often the agent compares its addresses with its key in Incus. That costs no request.
const COMPARE: Duration = Duration::from_secs(1);

/// The timeout for a change to the agent's own container.
const PATIENCE: Duration = Duration::from_secs(60);

/// How long an agent that is stopped waits for open connections. Incus kills it after 30 s.
const LAST_DRAIN: Duration = Duration::from_secs(20);

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The state that the last complete pass has read.
#[derive(Clone)]
struct Seen {
    cluster: Cluster,
    own: Workload,
    /// The member's own address, while apps have addresses.
    host: Option<Ipv4Addr>,
    has_card: bool,
    /// False during an upgrade, when a second agent runs on the member.
    is_alone: bool,
    /// The addresses that the agent's instance config lists as announced.
    noted: BTreeSet<Ipv4Addr>,
}

/// The address handling of one agent. Dropping it stops the ARP replies.
pub(crate) struct Addresses {
    pub(crate) lan: Arc<Lan>,
    seen: watch::Sender<Option<Seen>>,
    _tasks: JoinSet<Option<()>>,
}

impl Addresses {
    pub(crate) fn start() -> Self {
        let (lan, (seen, news)) = (Arc::<Lan>::default(), watch::channel(None));
        let mut tasks = JoinSet::new();
        tasks.spawn(keep(Arc::clone(&lan), news));
        // If the socket can't be bound, the `hand-over` command reports the error.
        let commands = command::serve(Arc::clone(&lan));
        tasks.spawn(async { commands.await.ok() });
        Self {
            lan,
            seen,
            _tasks: tasks,
        }
    }

    /// Whether an app has an address of its own.
    pub(crate) fn are_used(&self) -> bool {
        self.seen
            .borrow()
            .as_ref()
            .is_some_and(|seen| seen.host.is_some())
    }

    /// Updates the election with the result of a complete pass.
    pub(crate) fn see(&self, cluster: &Cluster, view: &FleetView<'_>, pass: &Pass) {
        let (own, agents) = (&pass.own, &view.apps[pass.app.as_str()]);
        let apps = view
            .fleet
            .with_addresses()
            .filter_map(|(app, service)| Some((view.apps.get(app)?, service)));
        let apps: Vec<_> = apps.collect();
        let duties = apps
            .iter()
            .flat_map(|(app, service)| candidacies(app, &own.member, service.drain))
            .collect();
        self.lan.with(|state| {
            state.member.clone_from(&own.member);
            state.election.set_candidacies(duties);
            state
                .pulse
                .watch(apps.iter().filter_map(|(_, service)| service.address));
        });
        let here = agents
            .workloads
            .iter()
            .filter(|one| one.member == own.member && one.status == Status::Running);
        let noted = agents
            .announced
            .iter()
            .filter(|(agent, _)| *agent == own.name);
        self.seen.send_replace(Some(Seen {
            cluster: cluster.clone(),
            own: own.clone(),
            host: apps.iter().find_map(|(app, _)| {
                app.service_state
                    .as_ref()?
                    .network
                    .hosts
                    .get(&own.member)
                    .copied()
            }),
            is_alone: here.count() < 2,
            has_card: agents
                .nics
                .get(&own.name)
                .is_some_and(|nics| nics.has(nic::NAME, "")),
            noted: noted.map(|(_, address)| *address).collect(),
        }));
    }

    /// Reports a failed pass to the election.
    pub(crate) fn doubt(&self) {
        self.lan.with(|state| state.election.on_read_failure());
    }

    /// Hands all addresses over before the agent ends, unless another agent stays on the member.
    pub(crate) async fn leave(&self) {
        if self
            .seen
            .borrow()
            .as_ref()
            .is_some_and(|seen| seen.is_alone)
        {
            self.lan.with(|state| {
                state.election.hand_over(|_, _| true, LAST_DRAIN);
                state.election.set_candidacies(BTreeMap::new());
            });
            self.lan.handed_over(|_| true).await;
        }
    }
}

/// Keeps the NIC and the list of announced addresses up to date. Runs in its own task, so a slow request delays neither
/// a pass nor an ARP reply.
async fn keep(lan: Arc<Lan>, mut news: watch::Receiver<Option<Seen>>) -> Option<()> {
    let (mut responder, mut failures) = (None, 0_u32);
    loop {
        news.changed().await.ok()?;
        let mut seen = news.borrow_and_update().clone()?;
        while !news.has_changed().ok()? {
            let adjusted = timeout(PATIENCE, adjust(&mut seen, &lan, &mut responder)).await;
            match adjusted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                Ok(()) if seen.host.is_none() => break,
                Ok(()) => {
                    failures = 0;
                    sleep(COMPARE).await;
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures.is_power_of_two() {
                        tracing::warn!("setting up the addresses of apps: {error}");
                    }
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }
}

async fn adjust(
    seen: &mut Seen,
    lan: &Arc<Lan>,
    responder: &mut Option<Responder>,
) -> Result<(), Error> {
    let Seen { cluster, own, .. } = &*seen;
    responder.take_if(|responder| seen.host.is_none() || responder.has_ended());
    match seen.host {
        Some(host) if responder.is_none() => {
            let member = nic::attach(cluster, own, host).await?;
            *responder = Some(Responder::start(member, Arc::clone(lan))?);
        }
        None if seen.has_card => nic::detach(cluster, own).await?,
        _ => {}
    }
    let mut held = lan.with(|state| state.election.held());
    held.retain(|_| responder.is_some());
    if held != seen.noted {
        let list = held
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ");
        let key = [(ANNOUNCED.to_owned(), list)].into();
        cluster
            .client
            .send(instance::patch_config(
                &cluster.project,
                &own.name,
                &key,
                &own.description,
            ))
            .await?;
        tracing::info!("this member answers for the addresses {held:?}");
        seen.noted = held;
    }
    Ok(())
}
