//! Machines that serve HTTPS on the loopback address and can create, join and leave clusters. Each machine starts with
//! its own database. A join replaces that database with the cluster's.

mod host;
mod https;
mod join;

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::answer::{Answer, ApiError};
use super::call::Call;
use super::member::{self, Member};
use super::network::Bridge;
use super::state::State;
use super::{Control, FaultInjector, Incus, Options, locked, route};

pub use host::{Host, System};
pub use https::Certificate;
pub use join::JoinStage;

type Machines = Mutex<Vec<Arc<Machine>>>;

/// A group of machines that can reach each other. Dropping it stops them.
#[derive(Default)]
pub struct Lan {
    machines: Arc<Machines>,
    listeners: JoinSet<()>,
}

/// One machine running Incus.
pub struct Machine {
    /// The host name, which is also the member name.
    pub name: String,
    /// The listen address, `127.0.0.1:PORT`.
    pub address: String,
    host: Mutex<Host>,
    database: Mutex<Arc<Incus>>,
    lan: Weak<Machines>,
}

impl Lan {
    /// Adds an IncusOS machine that was installed from a seed with the role `join`. Fails if no port is free.
    pub async fn add(
        &mut self,
        name: &str,
        fates: Option<Arc<dyn FaultInjector>>,
    ) -> io::Result<Arc<Machine>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let machine = Arc::new_cyclic(|machine| Machine {
            name: name.to_owned(),
            host: Mutex::new(Host::new(&address)),
            database: Mutex::new(empty_database(name, machine.clone())),
            lan: Arc::downgrade(&self.machines),
            address,
        });
        locked(&self.machines).push(Arc::clone(&machine));
        let accepting = https::accept(listener, Arc::clone(&machine), fates);
        self.listeners.spawn(accepting);
        Ok(machine)
    }
}

fn empty_database(name: &str, machine: Weak<Machine>) -> Arc<Incus> {
    let state = State::empty(vec![Member::new(name.to_owned(), machine)]);
    Incus::new(state, &Options::default())
}

impl Machine {
    /// Locks the state that the machine keeps outside the database. To avoid a deadlock, call no other method while
    /// holding the guard.
    pub fn host(&self) -> MutexGuard<'_, Host> {
        locked(&self.host)
    }

    /// Returns a handle on the machine's Incus, which is the whole cluster once the machine has joined.
    pub fn control(&self) -> Control {
        Control(self.incus())
    }

    pub fn is_clustered(&self) -> bool {
        self.incus().state().is_clustered()
    }

    /// Returns the TLS certificate that the machine presents: the cluster certificate if it is a member, else its own.
    pub fn certificate(&self) -> Certificate {
        let of_cluster = self.incus().state().certificate.clone();
        of_cluster.unwrap_or_else(|| self.host().certificate.clone())
    }

    pub fn is_on(&self) -> bool {
        self.host().is_on
    }

    /// Powers the machine on or off. After a power-off, the cluster reports it as Offline immediately.
    pub fn switch(&self, on: bool) {
        self.host().is_on = on;
        if on {
            member::come_back(&self.incus(), &self.name);
        } else {
            member::go_offline(&self.incus(), &self.name);
        }
    }

    /// Reinstalls the machine with an empty disk and a new certificate.
    pub fn reinstall(self: &Arc<Self>) {
        *self.host() = Host::new(&self.address);
        self.leave();
    }

    /// Adds a managed network.
    pub fn add_network(&self, name: &str) {
        self.incus()
            .state()
            .networks
            .insert(name.to_owned(), Bridge::standard());
    }

    /// Deletes a custom volume of this member, even one that the daemon uses.
    pub fn lose_volume(&self, name: &str) {
        let incus = self.incus();
        let volumes = &mut incus.state().volumes;
        volumes.retain(|volume| volume.location != self.name || volume.name != name);
    }

    /// Deletes the machine's pools and resets its database. Incus does so when a member is removed without `force`.
    pub(super) fn leave(self: &Arc<Self>) {
        self.host().datasets.clear();
        *locked(&self.database) = empty_database(&self.name, Arc::downgrade(self));
    }

    pub(super) fn incus(&self) -> Arc<Incus> {
        Arc::clone(&locked(&self.database))
    }

    /// Answers machine-specific requests, such as a join. Passes all other requests to the shared `Incus` handlers.
    pub(super) async fn answer(self: &Arc<Self>, call: &Call) -> Answer {
        let path: Vec<&str> = call.path.iter().map(String::as_str).collect();
        let Host {
            trusts_clients,
            has_database,
            ..
        } = *self.host();
        let told = match (call.method.as_str(), path.as_slice()) {
            ("GET", ["1.0"]) if !trusts_clients => Ok(host::untrusted()),
            _ if !trusts_clients => Err(ApiError::new(403, "not authorized")),
            (_, [_, _, ..]) if !has_database => Err(member::no_database()),
            ("GET", ["os", "1.0", "applications", name]) => self.host().application(name),
            ("PUT", ["1.0", "cluster"]) => join::put(self, call),
            _ => Ok(route::answer(&self.incus(), call).await),
        };
        let answer = told.unwrap_or_else(|refusal| refusal.answer());
        if answer.status == 404 && answer == route::no_route().answer() {
            self.host().unknown_requests.push(call.to_string());
        }
        answer
    }
}
