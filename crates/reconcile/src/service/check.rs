//! Finds port and address conflicts of an app's `service`. The checks change nothing, so they also run during a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_fleet::observation::network::{ForwardKey, Network};
use domain_spec::app::AppSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::service::check::{self, ServiceContext};
use futures_util::future::join_all;
use incus::error::TransportError;
use incus::server::{self, Server};
use tokio::sync::OnceCell;

use super::in_use;
use super::is_intercepted;
use super::network;
use super::on;
use super::owner;
use crate::cluster::Cluster;
use crate::context::dialer::{CONNECT_TIMEOUT, Dialer};
use crate::error::Error;
use crate::observe::{self, Listing, facts};
use crate::store::{self, AppRecord, Fleet};

/// A snapshot of the cluster, against which any number of services can be checked.
pub struct Survey {
    facts: Arc<Facts>,
    listing: Arc<Listing>,
    fleet: Arc<Fleet>,
    network: Arc<Network>,
    /// The settings of each member, read at first use.
    servers: BTreeMap<Option<String>, OnceCell<Option<Server>>>,
}

impl Survey {
    pub async fn read(cluster: &Cluster) -> Result<Self, Error> {
        let (facts, listing, fleet) = tokio::try_join!(
            facts::read(cluster),
            observe::list(cluster),
            store::read_fleet(cluster)
        )?;
        let network = network(cluster, &listing).await?;
        let servers = network
            .hosts
            .keys()
            .map(|member| (member.clone(), OnceCell::new()))
            .collect();
        Ok(Self {
            facts,
            listing,
            fleet,
            network,
            servers,
        })
    }

    /// Whether the network of `spec` doesn't exist yet. The same apply may create it.
    pub fn lacks_network(&self, spec: &AppSpec) -> bool {
        check::lacks_network(spec, &self.facts, &self.network)
    }

    /// Returns the published apps that have an address or a port that `spec` declares.
    pub fn rivals(&self, spec: &AppSpec) -> Vec<&AppSpec> {
        let present = self
            .fleet
            .apps
            .values()
            .filter(|record| !record.is_destroyed());
        let others = present
            .filter_map(AppRecord::spec)
            .filter(|other| other.name != spec.name);
        others
            .filter(|other| check::contends(spec, other))
            .collect()
    }

    /// Returns all issues that prevent the service of `spec`.
    pub async fn check(&self, cluster: &Cluster, spec: &AppSpec) -> Vec<Issue> {
        let site = ServiceContext {
            facts: &self.facts,
            network: &self.network,
            observation: &self
                .listing
                .of_app(&spec.name, &self.fleet.app(&spec.name).rollout_record),
            owner: &owner(&cluster.project, &spec.name),
        };
        let mut issues = port_conflicts(cluster, spec, &self.fleet, &self.network);
        match site.listens(spec) {
            Err(issue) => issues.push(issue),
            Ok(_) if spec.address().is_some() => {
                if issues.is_empty() {
                    issues.extend(of_address(Dialer::Direct, spec, site).await);
                }
            }
            // The app's ports are already forwarded. Skip `of_member`, so that a broken member can't block a rollout.
            Ok(listens) if site.is_established(spec, &listens) => {}
            Ok(listens) => {
                let checks = listens
                    .iter()
                    .map(|listen| self.of_member(cluster, spec, site, listen));
                issues.extend(join_all(checks).await.concat());
            }
        }
        // Remove duplicates, because several checks and members can report the same problem.
        let mut seen = BTreeSet::new();
        issues.retain(|issue| seen.insert(issue.summary.clone()));
        issues
    }

    async fn of_member(
        &self,
        cluster: &Cluster,
        spec: &AppSpec,
        site: ServiceContext<'_>,
        listen: &ForwardKey,
    ) -> Vec<Issue> {
        let mut issues = site.conflicts(spec, listen);
        let read = || async {
            cluster
                .client
                .send(on(server::get(), &listen.member))
                .await
                .ok()
        };
        let server = self.servers[&listen.member].get_or_init(read).await;
        let config = server.iter().flat_map(|server| &server.config);
        let config = config.map(|(key, address)| (key.as_str(), address.as_str()));
        let urls = self
            .listing
            .urls
            .values()
            .map(|url| ("cluster.https_address", url.as_str()));
        let of_incus = check::used_by_incus(spec.ports(), &config.chain(urls).collect::<Vec<_>>());
        let mut ports = site.ports_to_probe(spec, listen);
        // An app that waits for its data opens no port. The program that it replaces may still have that.
        let opens_ports = self.fleet.first_stop(spec).is_none();
        ports.retain(|port| opens_ports && !of_incus.contains(port));
        issues.extend(of_incus.into_iter().map(check::incus_port_issue));
        let used = in_use(Dialer::Direct, listen, ports).await;
        issues.extend(
            used.into_iter()
                .map(|port| check::used_by_program(listen, port)),
        );
        issues
    }
}

/// Returns an issue if the cluster uses the app's `service.address`, or if a machine accepts or refuses a TCP
/// connection to that address. A machine that silently drops packets goes unnoticed until the agent finds it by ARP.
async fn of_address(dialer: Dialer<'_>, spec: &AppSpec, site: ServiceContext<'_>) -> Option<Issue> {
    let (address, port) = (spec.address()?, *spec.ports().first()?);
    if let Some(user) = site.user_of(address) {
        return Some(check::address_in_use(address, &user));
    }
    if site.network.forwards_to(site.owner, Some(address), port) {
        return None;
    }
    let is_taken = match dialer
        .connect((address, port.listen).into(), CONNECT_TIMEOUT)
        .await
    {
        Err(TransportError::Connect(cause)) => cause.kind() == ErrorKind::ConnectionRefused,
        answer => answer.is_ok() && !is_intercepted(Dialer::Direct, address).await,
    };
    is_taken.then(|| check::address_in_use(address, "another machine"))
}

/// Returns an issue for each port of `spec` that another app of the fleet has claimed.
pub(super) fn port_conflicts(
    cluster: &Cluster,
    spec: &AppSpec,
    fleet: &Fleet,
    network: &Network,
) -> Vec<Issue> {
    let entries = fleet.apps.values().filter_map(|app| app.entry.as_ref());
    let present = entries.filter(|entry| entry.deleted.is_none());
    let published: Vec<&AppSpec> = present.filter_map(|entry| entry.spec.as_ref()).collect();
    check::check_other_apps(spec, &published, network, &cluster.project)
}
