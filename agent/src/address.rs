//! The addresses of apps: every agent answers ARP for those that its member serves, whether it is the acting agent or not.
//!
//! ```text
//! a pass ──> address.rs ──┬─> address/card.rs   adds a network card to the agent's own container
//!                         └─> address/arp.rs    asks and answers on it, as `domain::service::election` decides
//! ```

mod arp;
mod card;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use domain::agent::{Pass, SOON, View};
use domain::observation::Workload;
use domain::service::address::{ANNOUNCED, duties};
use domain::service::election::Election;
use incus::instance;
use reconcile::cluster::Cluster;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use arp::Responder;

/// How often the agent compares its addresses with its key in Incus. That costs no request.
const COMPARE: Duration = Duration::from_secs(1);

/// The longest time for a change of the agent's own container.
const PATIENCE: Duration = Duration::from_secs(60);

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The election, shared between the passes and the thread on the network card.
#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Election>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Election> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What the last complete pass has shown.
#[derive(Clone)]
struct Seen {
    cluster: Cluster,
    own: Workload,
    /// The member's own address, while apps have addresses.
    host: Option<Ipv4Addr>,
    has_card: bool,
    /// The addresses in the agent's key.
    noted: BTreeSet<Ipv4Addr>,
}

/// The addresses of one agent. Dropping it stops the answers.
pub(crate) struct Addresses {
    election: Shared,
    seen: watch::Sender<Option<Seen>>,
    _keeper: JoinSet<Option<()>>,
}

impl Addresses {
    pub(crate) fn start() -> Self {
        let (election, (seen, news)) = (Shared::default(), watch::channel(None));
        let mut keeper = JoinSet::new();
        keeper.spawn(keep(election.clone(), news));
        Self {
            election,
            seen,
            _keeper: keeper,
        }
    }

    /// Whether an app has an address of its own.
    pub(crate) fn are_used(&self) -> bool {
        self.seen
            .borrow()
            .as_ref()
            .is_some_and(|seen| seen.host.is_some())
    }

    /// Takes note of a complete pass.
    pub(crate) fn see(&self, cluster: &Cluster, view: &View<'_>, pass: &Pass) {
        let (own, agents) = (&pass.own, &view.apps[pass.app.as_str()]);
        let apps = view
            .fleet
            .with_addresses()
            .filter_map(|app| view.apps.get(app));
        let apps: Vec<_> = apps.collect();
        self.election.lock().serve(
            apps.iter()
                .flat_map(|app| duties(app, &own.member))
                .collect(),
        );
        let noted = agents
            .announced
            .iter()
            .filter(|(agent, _)| *agent == own.name);
        self.seen.send_replace(Some(Seen {
            cluster: cluster.clone(),
            own: own.clone(),
            host: apps
                .iter()
                .find_map(|app| app.reach.as_ref()?.network.hosts.get(&own.member).copied()),
            has_card: agents
                .cards
                .get(&own.name)
                .is_some_and(|cards| cards.has(card::NAME, "")),
            noted: noted.map(|(_, address)| *address).collect(),
        }));
    }

    /// Takes note of a pass that failed.
    pub(crate) fn doubt(&self) {
        self.election.lock().doubt();
    }
}

/// Keeps the card and the key as they should be. A slow request here delays neither a pass nor an answer.
async fn keep(election: Shared, mut news: watch::Receiver<Option<Seen>>) -> Option<()> {
    let (mut responder, mut failures) = (None, 0_u32);
    loop {
        news.changed().await.ok()?;
        let mut seen = news.borrow_and_update().clone()?;
        while !news.has_changed().ok()? {
            let adjusted = timeout(PATIENCE, adjust(&mut seen, &election, &mut responder)).await;
            match adjusted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                Ok(()) if seen.host.is_none() => break,
                Ok(()) => {
                    failures = 0;
                    sleep(COMPARE).await;
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures.is_power_of_two() {
                        log::warn!("setting up the addresses of apps: {error}");
                    }
                    sleep(SOON).await;
                }
            }
        }
    }
}

async fn adjust(
    seen: &mut Seen,
    election: &Shared,
    responder: &mut Option<Responder>,
) -> Result<(), Error> {
    let Seen { cluster, own, .. } = &*seen;
    responder.take_if(|responder| seen.host.is_none() || responder.has_ended());
    match seen.host {
        Some(host) if responder.is_none() => {
            let member = card::attach(cluster, own, host).await?;
            *responder = Some(Responder::start(member, election.clone())?);
        }
        None if seen.has_card => card::detach(cluster, own).await?,
        _ => {}
    }
    let mut held = election.lock().held();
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
        log::info!("this member answers for the addresses {held:?}");
        seen.noted = held;
    }
    Ok(())
}
