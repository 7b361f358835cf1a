//! Probes the firewall rules of the agent's member, loads them again after a flush, and opens Docker's firewall. Every
//! agent does this, acting or not. `domain_automation::agent::firewall` makes the decisions.

mod probe;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::Pass;
use domain_automation::agent::firewall::docker::{self, Openings};
use domain_automation::agent::firewall::ports::{self, ClosedCards, RunningCards};
use domain_automation::agent::firewall::probe::{Subnets, isolated_workloads};
use domain_automation::agent::firewall::tables::{Loads, probe_ports};
use domain_automation::agent::firewall::{Repair, Repairs};
use domain_fleet::health::HealthReport;
use domain_fleet::health::firewall::{Firewall, Rules};
use domain_fleet::observation::{Status, Workload};
use domain_fleet::view::FleetView;
use domain_spec::bridge_name;
use reconcile::agent::firewall;
use reconcile::agent::firewall::reload;
use reconcile::cluster::Cluster;
use reconcile::context::nic::Nic;
use reconcile::error::Error;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The pause between two probes of the isolation. They cost no request, and don't leave the member.
const INTERVAL: Duration = Duration::from_secs(2);

/// The pause between two probes of the NAT. Each one causes three ARP requests on the LAN.
const NAT_INTERVAL: Duration = Duration::from_secs(30);

/// The longest time between two reads of the subnets.
const SUBNET_REFRESH: Duration = Duration::from_secs(900);

/// The pause after a failed request.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The state that the last complete pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    own_bridge: String,
    /// The running workloads on this member.
    workloads: Vec<String>,
    /// The bridges of the isolated stacks that run on this member.
    isolated: BTreeSet<String>,
    /// The ports that show whether the member has the other tables that it needs.
    table_ports: BTreeSet<u16>,
    /// The networks of the workloads on this member.
    networks: BTreeSet<String>,
    cards: BTreeMap<String, RunningCards>,
    is_held: bool,
    is_rolling_out: bool,
}

#[derive(Default)]
pub(crate) struct FirewallMonitor(watch::Sender<Option<Observed>>);

impl FirewallMonitor {
    pub(crate) fn update(&self, cluster: &Cluster, view: &FleetView<'_>, pass: &Pass) {
        let isolated = isolated_workloads(view, None).remove(&pass.own.member);
        let all = view
            .apps
            .values()
            .flat_map(|observation| &observation.workloads);
        let here = all.filter(|one| one.member == pass.own.member && one.status == Status::Running);
        self.0.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: pass.own.clone(),
            own_bridge: firewall::bridge_of_agents(cluster, &pass.app),
            workloads: here.map(|one| one.name.clone()).collect(),
            isolated: isolated
                .into_iter()
                .flatten()
                .map(|one| one.bridge)
                .collect(),
            table_ports: probe_ports(view, &pass.own.member),
            networks: docker::networks(view, &pass.own.member),
            cards: ports::cards(view, &pass.own.member),
            is_held: view.fleet.hold(&pass.app, view.now).is_some(),
            is_rolling_out: pass.is_rolling_out(view),
        }));
    }

    /// Completes when the container must restart, so that its hook loads the isolation.
    pub(crate) async fn run(&self, nic: Arc<Nic>, report: watch::Sender<HealthReport>) {
        let mut watcher = Watcher::new(report);
        loop {
            sleep(INTERVAL).await;
            let observed = self.0.borrow().clone();
            if let Some(observed) = observed.as_ref().filter(|one| !one.is_held) {
                Box::pin(watcher.close_ports(observed)).await;
                Box::pin(watcher.open_docker(observed)).await;
            }
            let Some(observed) = observed.filter(|_| nic.error().is_none()) else {
                watcher.publish(Firewall::default());
                continue;
            };
            match Box::pin(watcher.round(&observed)).await {
                Ok(Some(Repair::RestartAgent)) => return,
                Ok(_) => {}
                Err(error) => tracing::warn!(
                    "could not load the firewall rules of Incus, retrying: {}",
                    error.describe()
                ),
            }
        }
    }
}

struct Watcher {
    report: watch::Sender<HealthReport>,
    started_at: Instant,
    found: Firewall,
    next_nat_probe: Instant,
    subnets: Subnets,
    /// The isolated bridges for which the watcher has last prepared, and when it does so again.
    prepared: (BTreeSet<String>, Instant),
    /// Whether a restart of the agent loads an isolation.
    has_hook: bool,
    repairs: Repairs,
    loads: Loads,
    openings: Openings,
    closed_cards: ClosedCards,
    has_docker: bool,
}

impl Watcher {
    fn new(report: watch::Sender<HealthReport>) -> Self {
        let now = Instant::now();
        Self {
            report,
            started_at: now,
            found: Firewall::default(),
            next_nat_probe: now,
            subnets: Subnets::default(),
            prepared: (BTreeSet::new(), now),
            has_hook: false,
            repairs: Repairs::default(),
            loads: Loads::default(),
            openings: Openings::default(),
            closed_cards: ClosedCards::default(),
            has_docker: false,
        }
    }

    async fn round(&mut self, observed: &Observed) -> Result<Option<Repair>, Error> {
        let Observed {
            cluster,
            own,
            own_bridge,
            isolated,
            ..
        } = observed;
        if self.prepared.0 != *isolated || self.prepared.1 <= Instant::now() {
            let result = self.prepare(observed).await.inspect_err(|error| {
                tracing::info!(
                    "could not prepare the checks of the firewall, retrying: {}",
                    error.describe()
                );
            });
            self.prepared = (
                isolated.clone(),
                Instant::now() + result.map_or(RETRY_INTERVAL, |()| SUBNET_REFRESH),
            );
        }
        let to_stack = isolated
            .iter()
            .find_map(|to| self.subnets.isolation_probe(own_bridge, to));
        let isolation = probe::send(to_stack, Rules::Unknown).await;
        self.publish(Firewall {
            isolation,
            ..self.found
        });
        if self.next_nat_probe <= Instant::now() {
            self.probe_forwarding(observed).await;
        }
        if observed.is_held {
            return Ok(None);
        }
        let may_restart = self.has_hook && !observed.is_rolling_out;
        let repair = self
            .repairs
            .next(self.found, may_restart, self.started_at.elapsed());
        // These come before the slow rules of Incus, because the tunnels are open meanwhile.
        if repair != Some(Repair::RestartAgent) {
            self.keep_tables(observed, repair.is_some()).await;
        }
        match repair {
            Some(Repair::RestartAgent) => {
                reload::record(cluster, own, "load the firewall of isolated stacks").await
            }
            Some(Repair::ReloadIncusRules) => {
                tracing::warn!(
                    "the firewall rules of Incus are missing; the agent makes Incus load them"
                );
                reload::record(cluster, own, "load the firewall rules of Incus").await;
                reload::incus_rules(cluster, own, own_bridge, &observed.workloads).await?;
                self.probe_forwarding(observed).await;
            }
            None => {}
        }
        Ok(repair)
    }

    async fn close_ports(&mut self, observed: &Observed) {
        if !self
            .closed_cards
            .is_due(&observed.cards, self.started_at.elapsed())
        {
            return;
        }
        match reload::tables(&observed.cluster, &observed.own).await {
            Ok(()) => self.closed_cards.record(&observed.cards),
            Err(error) => tracing::warn!(
                "could not close the unpublished ports, retrying: {}",
                error.describe()
            ),
        }
    }

    async fn open_docker(&mut self, observed: &Observed) {
        let (networks, uptime) = (&observed.networks, self.started_at.elapsed());
        let is_blocked = self.found.bridges == Rules::Missing;
        if !self.openings.is_due(networks, is_blocked, uptime) {
            return;
        }
        match reload::open_docker(&observed.cluster, &observed.own, networks).await {
            Ok(has_docker) => {
                self.openings.record(networks);
                self.has_docker = has_docker;
                if has_docker {
                    self.next_nat_probe = Instant::now();
                }
            }
            Err(error) => tracing::info!(
                "could not open Docker's firewall, retrying: {}",
                error.describe()
            ),
        }
    }

    /// A firewall of the member may drop the probes too, so any other sign of a flush counts as well.
    async fn keep_tables(&mut self, observed: &Observed, was_flushed: bool) {
        let mut is_missing = false;
        for port in &observed.table_ports {
            is_missing |= was_flushed
                || probe::is_refused(self.subnets.gateway(&observed.own_bridge), *port).await;
        }
        if self.loads.is_due(is_missing, self.started_at.elapsed()) {
            // A flush has removed the rules of Incus too.
            self.next_nat_probe = Instant::now();
            tracing::info!("loading the firewall rules for private networks and services");
            if let Err(error) = Box::pin(reload::tables(&observed.cluster, &observed.own)).await {
                tracing::warn!("could not load those rules: {}", error.describe());
            }
        }
    }

    /// Reads the subnets. Sets the hook before any flush, so that one restart loads all tables.
    async fn prepare(&mut self, observed: &Observed) -> Result<(), Error> {
        self.has_hook = false;
        self.subnets = firewall::subnets(&observed.cluster, &observed.own_bridge).await?;
        if !observed.isolated.is_empty() {
            if reload::set_hook(&observed.cluster, &observed.own, &observed.isolated).await? {
                self.repairs.record_new_hook();
            }
            self.has_hook = true;
        }
        Ok(())
    }

    /// Probes the NAT of Incus. Also probes the member's own firewall, if it has Docker or apps on our bridges.
    async fn probe_forwarding(&mut self, observed: &Observed) {
        let Observed {
            own_bridge,
            networks,
            ..
        } = observed;
        let matters = self.has_docker || networks.iter().any(|name| bridge_name::is_ours(name));
        let probes = self.subnets.forwarding_probes(own_bridge);
        let (incus, bridges) = tokio::join!(
            probe::send(self.subnets.nat_probe(own_bridge), Rules::Missing),
            probe::send_through_firewall(probes.filter(|_| matters)),
        );
        self.publish(Firewall {
            incus,
            bridges,
            ..self.found
        });
        self.next_nat_probe = Instant::now() + NAT_INTERVAL;
    }

    fn publish(&mut self, found: Firewall) {
        self.found = found;
        self.repairs.observe(found);
        let new = found.is_published().then_some(found);
        self.report
            .send_if_modified(|report| core::mem::replace(&mut report.firewall, new) != new);
    }
}
