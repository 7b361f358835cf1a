//! Keeps the network leases of this member's workloads, and votes on those of the others. Every agent does this, acting or
//! not. `domain_protection::network_lease` makes the decisions.
//!
//! The beats never wait for Incus. The requests to Incus run beside them, in `setup`, `steps` and `thaw`.

mod driver;
mod frame;
mod host;
mod linux;
mod release;
mod setup;
mod steps;
mod thaw;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, PoisonError};

use domain_automation::agent::Pass;
use domain_automation::agent::role::Role;
use domain_fleet::observation::{Member, Workload};
use domain_fleet::store::network_lease::{BootId, LeaseMember};
use domain_fleet::view::FleetView;
use domain_protection::network_lease::{BEAT_INTERVAL, Hearing, Step};
use domain_spec::app::agent::GATE_NIC;
use reconcile::cluster::Cluster;
use reconcile::network_lease::PollRequest;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{MissedTickBehavior, interval};

use driver::LeaseDriver;
pub use host::{Datagram, Input, LeaseHost};
pub use linux::LinuxHost;

/// The inputs that may wait. The host drops further ones, and each message is repeated.
const BACKLOG: usize = 4096;

/// The state that the last complete pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    member: String,
    /// The name of the agent app.
    app: String,
    is_used: bool,
    /// Whether the agent app is being destroyed.
    is_leaving: bool,
    /// The members, if this agent may create the bridge: it acts, and none is offline.
    bridge_members: Option<Vec<Member>>,
    has_gate: bool,
    has_hook: bool,
    /// This member's state as Incus has it.
    published: Option<LeaseMember>,
    steps: Vec<Step>,
    /// The voter on the member of the acting agent.
    acting_boot: Option<BootId>,
    /// The workloads of apps and jobs on this member.
    workloads: BTreeSet<String>,
}

pub(crate) struct NetworkLeases {
    driver: Mutex<LeaseDriver>,
    observed: watch::Sender<Option<Observed>>,
    /// The voters that this agent hears now.
    present: watch::Sender<BTreeSet<BootId>>,
    /// The workloads that are cut off.
    pub(crate) closed: watch::Sender<BTreeSet<String>>,
    /// Notified when something has happened that needs a pass.
    pub(crate) changed: Notify,
    restart: Notify,
}

impl NetworkLeases {
    pub(crate) fn new(host: Arc<dyn LeaseHost>, fleet_project: &str) -> Self {
        Self {
            driver: Mutex::new(LeaseDriver::new(host, fleet_project)),
            observed: watch::Sender::new(None),
            present: watch::Sender::default(),
            closed: watch::Sender::default(),
            changed: Notify::new(),
            restart: Notify::new(),
        }
    }

    /// Completes when the container must restart, so that its hook loads the kernel's table.
    pub(crate) async fn needs_restart(&self) {
        self.restart.notified().await;
    }

    /// Runs for ever.
    pub(crate) async fn run(&self, polls: mpsc::Receiver<PollRequest>) {
        tokio::select! {
            biased;
            () = self.beat(polls) => {}
            _ = Box::pin(setup::run(self)) => {}
            _ = Box::pin(steps::run(self)) => {}
            _ = Box::pin(thaw::run(self)) => {}
        }
    }

    async fn beat(&self, mut polls: mpsc::Receiver<PollRequest>) {
        let (sender, mut inputs) = mpsc::channel(BACKLOG);
        let (mut beats, mut observed) = (interval(BEAT_INTERVAL), self.observed.subscribe());
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // An agent that restarts finds the member's memory, and needs no pass.
        self.with(LeaseDriver::lock);
        loop {
            let is_active = self.with(|driver| driver.setup.is_active());
            tokio::select! {
                biased;
                _ = beats.tick(), if is_active => self.with(|driver| driver.beat(&sender)),
                Some(poll) = polls.recv() => self.with(|driver| driver.begin_poll(poll)),
                Some(input) = inputs.recv() => self.with(|driver| driver.on_input(input)),
                _ = observed.changed() => {}
            }
            let (is_changed, closed) = self.with(|driver| (driver.take_news(), driver.closed()));
            if *self.closed.borrow() != closed {
                if closed.is_empty() {
                    tracing::info!("no workload of this member is cut off any more");
                } else {
                    tracing::warn!("these workloads have no lease, and are cut off: {closed:?}");
                }
                self.closed.send_replace(closed);
            }
            let present = self.hearing().present;
            if *self.present.borrow() != present {
                self.present.send_replace(present);
            }
            if is_changed {
                self.changed.notify_one();
            }
        }
    }

    fn with<T>(&self, change: impl FnOnce(&mut LeaseDriver) -> T) -> T {
        change(&mut self.driver.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn hearing(&self) -> Hearing {
        self.with(|driver| driver.hearing())
    }

    /// Takes in a complete pass. `urls` has the address of each member. Returns this member's address if the agent needs
    /// the LAN.
    pub(crate) fn update(
        &self,
        cluster: &Cluster,
        view: &FleetView<'_>,
        pass: &Pass,
        urls: &BTreeMap<String, String>,
    ) -> Option<Ipv4Addr> {
        let (member, agents) = (pass.own.member.as_ref()?, &view.apps[pass.app.as_str()]);
        let port = |name: &String| -> Option<SocketAddrV4> {
            urls.get(name)?.strip_prefix("https://")?.parse().ok()
        };
        let boot = |name| view.fleet.lease_members.get(name)?.boot;
        let members = urls
            .keys()
            .filter_map(|name| Some((port(name)?, boot(name))));
        let address = port(member).map(|port| *port.ip());
        let is_rolling_out = pass.is_rolling_out(view);
        let (is_used, steps, needs_restart) = self.with(|driver| {
            driver.peers.set_members(members.collect());
            driver.releases.set_member(member, address);
            let steps = driver.observe(view, member);
            let needs_restart = driver.setup.needs_restart(driver.table(), is_rolling_out);
            (driver.setup.is_used, steps, needs_restart)
        });
        let is_leaving = view.fleet.agent().is_none();
        if needs_restart && is_used && !is_leaving {
            self.restart.notify_one();
        }
        let lead = view.fleet.lead.as_ref().map(|lead| &lead.instance);
        let acting = agents.workloads.iter().find(|one| Some(&one.name) == lead);
        let all = view.apps.values().chain(view.jobs.values());
        let all = all.flat_map(|observation| &observation.workloads);
        let here = all.filter(|one| one.member == pass.own.member);
        let nics = agents.nics.get(&pass.own.name);
        self.observed.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: pass.own.clone(),
            member: member.clone(),
            app: pass.app.clone(),
            is_used,
            is_leaving,
            bridge_members: (matches!(pass.role, Role::Act(_)) && view.outages.is_empty())
                .then(|| view.members.to_vec()),
            has_gate: nics.is_some_and(|nics| nics.has(GATE_NIC, "")),
            has_hook: agents.guarded.contains_key(&pass.own.name),
            published: view.fleet.lease_members.get(member).cloned(),
            steps,
            acting_boot: acting.and_then(|one| boot(one.member.as_ref()?)),
            workloads: here.map(|one| one.name.clone()).collect(),
        }));
        address.filter(|_| is_used && self.with(|driver| driver.host.needs_lan_nic()))
    }
}
