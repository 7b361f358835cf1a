//! Manages services: the network forwards through which users reach an app. `domain_workloads::service` makes the decisions.

pub mod bridge;
mod check;
mod connections;
mod endpoints;
mod handover;
pub(crate) mod host;
mod marks;
pub mod migration;
pub mod netfilter;
mod observe;
mod tracker;
mod write;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use domain_fleet::observation::network::{ForwardKey, Network, ServiceState};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::service::{Port, Transport};
use futures_util::future::join_all;
use incus::Request;
use tokio::time::Instant;

use crate::cluster::single_flight::SingleFlight;
use crate::context::dialer::{CONNECT_TIMEOUT, Dialer, UNASSIGNED_PORT};

pub use check::Survey;
pub use connections::has_open_connections;
pub use endpoints::silent_endpoints;
pub(crate) use handover::hand_over;
pub(crate) use host::own_subnet;
pub use host::{LanInterface, lan_interface};
pub(crate) use observe::listen_ip;
pub(crate) use observe::network;
pub(crate) use tracker::Tracker;
pub(crate) use write::{forward, pin};

/// The caches and locks that all services of one process share.
#[derive(Default)]
pub(crate) struct Shared {
    network: SingleFlight<Network>,
    /// A cache of member addresses that were read from network interfaces, with the time of each read.
    hosts: tokio::sync::Mutex<BTreeMap<Option<String>, (Ipv4Addr, Instant)>>,
    /// One lock per member. A task holds the lock while it reads, changes and writes a network forward of that member.
    writing: tokio::sync::Mutex<BTreeMap<Option<String>, Arc<tokio::sync::Mutex<()>>>>,
    /// A task holds this lock while it creates a bridge.
    unfinished_bridges: tokio::sync::Mutex<bridge::UnfinishedBridges>,
}

impl Shared {
    async fn lock_forwards(&self, member: &Option<String>) -> tokio::sync::OwnedMutexGuard<()> {
        let lock = Arc::clone(self.writing.lock().await.entry(member.clone()).or_default());
        lock.lock_owned().await
    }
}

/// Whether network forwards may exist for an app: it declares a `service`, or its rollout record has `has_forwards`.
pub(crate) fn concerns(spec: &AppSpec, rollout_record: &RolloutRecord) -> bool {
    spec.service.is_some() || rollout_record.has_forwards
}

/// Returns an app's `ServiceState` with only `network` and `owner` filled in.
pub(crate) fn of_app(network: Arc<Network>, project: &str, app: &str) -> ServiceState {
    ServiceState {
        network,
        owner: owner(project, app),
        ..ServiceState::default()
    }
}

/// Returns `project/app`, which marks an app's ports in a network forward. Several projects can share a forward.
fn owner(project: &str, app: &str) -> String {
    format!("{project}/{app}")
}

/// Returns the TCP ports of an address that accept a connection.
async fn answering(dialer: Dialer<'_>, listen: &ForwardKey, mut ports: Vec<Port>) -> Vec<Port> {
    ports.retain(|port| port.protocol == Transport::Tcp);
    let ask = |port: Port| async move {
        let answer = dialer
            .connect((listen.address, port.listen).into(), CONNECT_TIMEOUT)
            .await;
        answer.is_ok().then_some(port)
    };
    join_all(ports.into_iter().map(ask))
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// Returns the TCP ports in `ports` that are in use. The result is empty if a proxy or VPN intercepts connections.
async fn in_use(dialer: Dialer<'_>, listen: &ForwardKey, ports: Vec<Port>) -> Vec<Port> {
    let used = answering(dialer, listen, ports).await;
    if !used.is_empty() && is_intercepted(dialer, listen.address).await {
        Vec::new()
    } else {
        used
    }
}

/// Whether a proxy or VPN on the way to an address accepts every connection itself.
async fn is_intercepted(dialer: Dialer<'_>, address: Ipv4Addr) -> bool {
    dialer
        .connect((address, UNASSIGNED_PORT).into(), CONNECT_TIMEOUT)
        .await
        .is_ok()
}

/// Sets the request's target member, if Incus is clustered.
pub(crate) fn on<T>(request: Request<T>, member: &Option<String>) -> Request<T> {
    member
        .iter()
        .fold(request, |request, member| request.target(member))
}
