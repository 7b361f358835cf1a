//! Machines that answer over https on the loopback address, and that create, join and leave clusters.
//!
//! A machine starts with a database of its own. A join replaces that with the cluster's (`machine/join.rs`). The same code
//! answers requests before and after.

mod host;
mod https;
mod join;

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::answer::{Answer, Refusal};
use super::call::Call;
use super::member::{self, Member};
use super::state::State;
use super::{Control, Fates, Incus, Options, locked, route};

pub use host::{Host, System};
pub use https::Certificate;
pub use join::JoinStage;

type Machines = Mutex<Vec<Arc<Machine>>>;

/// Machines that can reach each other. Dropping it ends them.
#[derive(Default)]
pub struct Lan {
    machines: Arc<Machines>,
    listeners: JoinSet<()>,
}

/// One machine with its Incus.
pub struct Machine {
    /// Its host name, which is also its name as a member.
    pub name: String,
    /// Where it answers, as `127.0.0.1:PORT`.
    pub address: String,
    host: Mutex<Host>,
    database: Mutex<Arc<Incus>>,
    lan: Weak<Machines>,
}

impl Lan {
    /// Adds a machine on IncusOS that has applied the seed of a joiner.
    ///
    /// # Errors
    /// If no port is free.
    pub async fn add(
        &mut self,
        name: &str,
        fates: Option<Arc<dyn Fates>>,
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
    /// What the machine keeps outside of the database. Call nothing else while you hold it.
    pub fn host(&self) -> MutexGuard<'_, Host> {
        locked(&self.host)
    }

    /// Its Incus: the cluster if it is a member.
    pub fn control(&self) -> Control {
        Control(self.incus())
    }

    /// Whether it is a member of a cluster.
    pub fn is_clustered(&self) -> bool {
        self.incus().state().is_clustered()
    }

    /// The certificate that it shows: the cluster's if it is a member.
    pub fn certificate(&self) -> Certificate {
        let of_cluster = self.incus().state().certificate.clone();
        of_cluster.unwrap_or_else(|| self.host().certificate.clone())
    }

    /// Whether it has power.
    pub fn is_on(&self) -> bool {
        self.host().is_on
    }

    /// Switches it on or off. The cluster calls it Offline at once.
    pub fn switch(&self, on: bool) {
        self.host().is_on = on;
        if on {
            member::come_back(&self.incus(), &self.name);
        } else {
            member::go_offline(&self.incus(), &self.name);
        }
    }

    /// Installs it again. It has an empty disk and another certificate.
    pub fn reinstall(self: &Arc<Self>) {
        *self.host() = Host::new(&self.address);
        self.leave();
    }

    /// Adds a managed network.
    pub fn add_network(&self, name: &str) {
        self.incus().state().networks.insert(name.to_owned());
    }

    /// Deletes a custom volume of this member, even one that the daemon uses.
    pub fn lose_volume(&self, name: &str) {
        let incus = self.incus();
        let volumes = &mut incus.state().volumes;
        volumes.retain(|volume| volume.location != self.name || volume.name != name);
    }

    /// A member that is removed without force deletes its pools and starts with an empty database.
    pub(super) fn leave(self: &Arc<Self>) {
        self.host().datasets.clear();
        *locked(&self.database) = empty_database(&self.name, Arc::downgrade(self));
    }

    pub(super) fn incus(&self) -> Arc<Incus> {
        Arc::clone(&locked(&self.database))
    }

    /// Answers what concerns the machine itself, and passes on the rest to its database.
    pub(super) async fn answer(self: &Arc<Self>, call: &Call) -> Answer {
        let path: Vec<&str> = call.path.iter().map(String::as_str).collect();
        let Host {
            trusts_clients,
            has_database,
            ..
        } = *self.host();
        let told = match (call.method.as_str(), path.as_slice()) {
            ("GET", ["1.0"]) if !trusts_clients => Ok(host::untrusted()),
            _ if !trusts_clients => Err(Refusal::new(403, "not authorized")),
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
