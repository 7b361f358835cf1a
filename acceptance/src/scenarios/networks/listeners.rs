//! Clients that keep listening for the old and the new workload of a failover, each on one card.

use std::net::{IpAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::Result;

use super::household::{DNS, DNS_V6, PRIVATE};
use super::site::{Running, Site};
use crate::process::in_network;
use crate::scenarios::service::client::Client;

const TIMEOUT: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Listener {
    pub(super) name: String,
    /// Whether the new workload must answer this client too.
    pub(super) expects_new: bool,
    pub(super) first_new: OnceLock<Instant>,
    last_old: Mutex<Option<Instant>>,
    listen: Box<dyn Fn() -> Result<Heard> + Sync>,
}

enum Heard {
    Old,
    New,
}

/// Returns clients on the LAN, on another member, and on the member of the workloads that run now.
pub(super) fn all(site: &Site) -> Result<Vec<Listener>> {
    let (dns, broker) = (site.app("dns")?, site.app("broker")?);
    let (lan, flows, neighbour, member) = (
        ("the LAN", &*site.lan()?),
        ("flows", &*site.app("flows")?.network()),
        ("the neighbour", &*site.app("neighbour")?.network()),
        ("the member", &*dns.member.network()),
    );
    // Each member has this card's bridge for itself, so the address never leads to the new workload.
    let mut all = vec![Listener {
        expects_new: false,
        ..Listener::asking(member, &dns, dns.address("eth1")?.into())?
    }];
    all.push(Listener::asking(lan, &dns, DNS_V6.parse()?)?);
    for client in [lan, neighbour, member] {
        all.push(Listener::asking(client, &dns, DNS.parse()?)?);
        all.push(Listener::of_broadcasts(
            client,
            &dns,
            "10.99.0.255".parse()?,
        ));
    }
    for client in [flows, neighbour] {
        for old in [&dns, &broker] {
            all.push(Listener::asking(client, old, old.address("priv0")?.into())?);
            all.push(Listener::of_broadcasts(
                client,
                old,
                format!("{PRIVATE}.255").parse()?,
            ));
        }
    }
    Ok(all)
}

/// Lets all clients listen while `story` runs.
pub(super) fn during<T>(all: &[Listener], story: impl FnOnce() -> Result<T>) -> Result<T> {
    let is_over = &AtomicBool::new(false);
    thread::scope(|scope| {
        for listener in all {
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    match (listener.listen)() {
                        Ok(Heard::Old) => *listener.last_old() = Some(Instant::now()),
                        Ok(Heard::New) => _ = listener.first_new.set(Instant::now()),
                        Err(_) => {}
                    }
                    sleep(PAUSE);
                }
            });
        }
        let result = story();
        is_over.store(true, Ordering::Relaxed);
        result
    })
}

impl Listener {
    fn new(
        name: String,
        expects_new: bool,
        listen: impl Fn() -> Result<Heard> + Sync + 'static,
    ) -> Listener {
        Listener {
            name,
            expects_new,
            first_new: OnceLock::new(),
            last_old: Mutex::default(),
            listen: Box::new(listen),
        }
    }

    /// Asks `address` for the id of its workload.
    fn asking((name, network): (&str, &Path), old: &Running, address: IpAddr) -> Result<Listener> {
        let id = old.sh("cat /tmp/id")?;
        let client = Client {
            network: network.to_owned(),
            address: (address, 81).into(),
        };
        Ok(Listener::new(
            format!("{name} asking {address}"),
            true,
            move || {
                let is_old = client.get_within("/id", TIMEOUT)? == id;
                Ok(if is_old { Heard::Old } else { Heard::New })
            },
        ))
    }

    /// Sends a broadcast from the old workload. Unlike an answer, that needs no packet in the other direction.
    fn of_broadcasts((name, network): (&str, &Path), old: &Running, address: IpAddr) -> Listener {
        let (from, to) = (old.network(), network.to_owned());
        let bind = |network: &PathBuf| in_network(network, || Ok(UdpSocket::bind("0.0.0.0:0")?));
        Listener::new(
            format!("{name} listening for {} at {address}", old.name),
            false,
            move || {
                let (sender, receiver) = (bind(&from)?, bind(&to)?);
                sender.set_broadcast(true)?;
                sender.send_to(b"old", (address, receiver.local_addr()?.port()))?;
                receiver.set_read_timeout(Some(TIMEOUT))?;
                receiver.recv(&mut [0; 3])?;
                Ok(Heard::Old)
            },
        )
    }

    /// Returns when this client has last heard the old workload.
    pub(super) fn last_old(&self) -> MutexGuard<'_, Option<Instant>> {
        self.last_old.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
