//! Tracks the state of the NIC that connects the agent to its own bridge. Also determines whether a connection failed
//! because of the workload or because of the network path to it.

use core::time::Duration;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr};

use incus::error::TransportError;
use incus::service::{self, Via};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use crate::context::dialer::UNASSIGNED_PORT;

/// A kernel on the same machine or LAN refuses a connection within this time.
const REFUSAL_TIME: Duration = Duration::from_millis(250);

/// How long the agent caches the result of a firewall probe: first for "doesn't reject", then for "rejects". The second
/// is longer, because the kernel rate-limits rejections, so a probe can miss one.
const FIREWALL_TTL: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(60)];

/// How long a rollout uses a tunnel for an address that the NIC has not reached.
const DETOUR_TTL: Duration = Duration::from_secs(60);

/// The time in which the agents normally create their bridge and connect to it.
const SETUP_TIME: Duration = Duration::from_secs(20);

#[derive(Debug)]
pub struct Nic {
    /// Why the NIC can't be used; `None` while it is up.
    error: watch::Sender<Option<String>>,
    /// Whether the agent can resolve names.
    has_dns: watch::Sender<bool>,
    /// For each /24 network: whether a firewall rejects connections to it, and until when that answer is valid.
    rejections: Mutex<BTreeMap<Ipv4Addr, (bool, Instant)>>,
    /// The addresses that the NIC has not reached, each with the time of the next attempt.
    detours: Mutex<BTreeMap<IpAddr, Instant>>,
}

impl Default for Nic {
    fn default() -> Self {
        Self {
            error: watch::Sender::new(Some("the agent has no network yet".to_owned())),
            has_dns: watch::Sender::new(false),
            rejections: Mutex::default(),
            detours: Mutex::default(),
        }
    }
}

impl Nic {
    /// Records why the NIC can't be used, or with `None` that it is up.
    pub fn set_error(&self, error: Option<String>) {
        self.error.send_replace(error);
    }

    pub fn error(&self) -> Option<String> {
        self.error.borrow().clone()
    }

    pub fn set_has_dns(&self) {
        self.has_dns.send_replace(true);
    }

    pub fn has_dns(&self) -> bool {
        *self.has_dns.borrow()
    }

    /// Waits until the agent has set up its network and DNS, so that the first request to a server doesn't fail for
    /// that reason. Gives up after a timeout, so that the request's own error reports a network that stays down.
    pub async fn wait_for_dns(&self) {
        let _ = tokio::time::timeout(
            SETUP_TIME,
            self.has_dns.subscribe().wait_for(|has_dns| *has_dns),
        )
        .await;
    }

    /// Whether a rollout should try the NIC for this address, before it falls back to a tunnel.
    pub(crate) async fn may_reach(&self, address: IpAddr) -> bool {
        let mut detours = self.detours.lock().await;
        detours.retain(|_, until| *until > Instant::now());
        self.error.borrow().is_none() && !detours.contains_key(&address)
    }

    pub(crate) async fn record_unreached(&self, address: IpAddr) {
        self.detours
            .lock()
            .await
            .insert(address, Instant::now() + DETOUR_TTL);
    }

    /// Whether the machine at `address` has caused `error`, as opposed to a firewall or a missing route.
    pub(crate) async fn is_conclusive(&self, address: IpAddr, error: &TransportError) -> bool {
        let has_answered = match error {
            TransportError::Connect(_) => is_refusal(error),
            // A frozen program accepts no more connections, but its kernel still refuses those to other ports.
            TransportError::ConnectTimeout(_) => refuses(address).await,
            _ => return true,
        };
        has_answered && !self.is_rejected(address).await
    }

    /// Whether a firewall rejects connections to the /24 network of `address`. To a client, a rejection looks like a
    /// closed port. So this connects to the network's base address, which no machine has: only a firewall can refuse
    /// that.
    pub(crate) async fn is_rejected(&self, address: IpAddr) -> bool {
        let IpAddr::V4(address) = address else {
            return false;
        };
        let network = Ipv4Addr::from_bits(address.to_bits() & !0xff);
        let mut rejections = self.rejections.lock().await;
        rejections.retain(|_, (_, until)| *until > Instant::now());
        if let Some((is_rejected, _)) = rejections.get(&network) {
            return *is_rejected;
        }
        let is_rejected = refuses(network.into()).await;
        rejections.insert(
            network,
            (
                is_rejected,
                Instant::now() + FIREWALL_TTL[usize::from(is_rejected)],
            ),
        );
        is_rejected
    }
}

async fn refuses(address: IpAddr) -> bool {
    let answer = service::connect(
        (address, UNASSIGNED_PORT).into(),
        &Via::Direct,
        REFUSAL_TIME,
    )
    .await;
    answer.is_err_and(|error| is_refusal(&error))
}

fn is_refusal(error: &TransportError) -> bool {
    matches!(error, TransportError::Connect(cause) if cause.kind() == ErrorKind::ConnectionRefused)
}
