//! Connects to the endpoints of an app after an apply, as a user would.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_automation::doctor::SilentEndpoint;
use domain_fleet::observation::network::ServiceState;
use domain_spec::service::Transport;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::tracker::has_route;
use crate::context::dialer::{CONNECT_TIMEOUT, Dialer, is_unreachable};

/// How long a program may take to open its ports after the rollout.
const PATIENCE: Duration = Duration::from_secs(3);

const PAUSE: Duration = Duration::from_millis(500);

/// The default port of the Incus API. A member's firewall rarely drops it.
const API_PORT: u16 = 8443;

/// Returns the endpoints of an app that accept no connection. Skips members to which this computer has no route.
pub async fn silent_endpoints(state: &ServiceState) -> Vec<SilentEndpoint> {
    let mut addresses: BTreeMap<Ipv4Addr, (Ipv4Addr, Vec<u16>)> = BTreeMap::new();
    for (listen, rule) in state
        .rules()
        .filter(|(_, rule)| !rule.is_check && rule.port.protocol == Transport::Tcp)
    {
        if let Some(host) = state.network.hosts.get(&listen.member) {
            let (_, ports) = addresses
                .entry(listen.address)
                .or_insert((*host, Vec::new()));
            ports.extend((!ports.contains(&rule.port.listen)).then_some(rule.port.listen));
        }
    }
    let checks = addresses
        .iter()
        .map(|(address, (host, ports))| check(*address, *host, ports));
    join_all(checks).await.into_iter().flatten().collect()
}

async fn check(address: Ipv4Addr, host: Ipv4Addr, ports: &[u16]) -> Option<SilentEndpoint> {
    let until = Instant::now() + PATIENCE;
    loop {
        let answers = ports
            .iter()
            .map(|port| Dialer::Direct.connect((address, *port).into(), CONNECT_TIMEOUT));
        let errors: Option<Vec<_>> = join_all(answers)
            .await
            .into_iter()
            .map(Result::err)
            .collect();
        let is_refused = !errors?.iter().all(is_unreachable);
        if !is_refused && !has_route(Dialer::Direct, host, API_PORT).await {
            return None;
        }
        if Instant::now() >= until {
            return Some(SilentEndpoint {
                endpoint: SocketAddrV4::new(address, *ports.first()?),
                is_refused,
                needs_agent: address != host,
            });
        }
        sleep(PAUSE).await;
    }
}
