//! An Incus in memory behind a unix socket: the real provider under the real `tofu` plans and applies against it.
//!
//! ```text
//! socket ─> http.rs (a Call, an Answer) ─> route.rs ─┬─> instance/…, profile.rs, image.rs, …   one file per object
//!                                                    └─> event.rs                              the stream of events
//! state.rs <─ what they all read and change, under one lock; operation.rs <─ what goes on after the answer
//! ```
//!
//! It speaks as Incus 6.0.4 does, as far as we need it, and is for what the lab cannot show: ten thousand workloads,
//! virtual machines, shared pools. What it claims stands in `exchanges.json`: the same requests are sent to it and to a
//! real Incus. A request that it does not know is answered with 404, and named on stderr. A test can cut members off and bring
//! them back (`control.rs`), and let machines join (`machine.rs`). Nothing runs inside of its instances.

mod answer;
mod archive;
mod call;
pub mod clock;
mod cluster;
mod control;
mod event;
mod fate;
mod forward;
mod http;
mod image;
mod instance;
mod machine;
mod member;
mod network;
mod operation;
mod others;
mod pool;
mod profile;
mod project;
mod route;
mod state;
mod storage;
mod trust;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use event::Events;
use http::Door;
use state::State;

pub use control::Control;
pub use fate::{Asked, Fate, Fates};
pub use machine::{Certificate, Host, JoinStage, Lan, Machine, System};

/// What an Incus is made with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// How many members it has; one is a server by itself, without cluster.
    pub members: usize,
    /// How long every change takes. A change of a profile is read before and written after it, so that concurrent writers
    /// lose updates, as measured; with zero they cannot meet.
    pub latency: Duration,
    /// So many instances without an app are there from the start, running, in the default project.
    pub instances_of_others: usize,
    /// How much longer it takes to make an instance, which is listed and busy meanwhile: its image is unpacked.
    pub unpacking: Duration,
    /// A pool with this name that all members share, beside the pool `local`.
    pub shared_pool: Option<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            members: 3,
            latency: Duration::ZERO,
            instances_of_others: 0,
            unpacking: Duration::ZERO,
            shared_pool: None,
        }
    }
}

/// A server that listens; dropping it ends it and removes its sockets.
pub struct Server {
    incus: Arc<Incus>,
    doors: Vec<(PathBuf, JoinHandle<()>)>,
}

impl Server {
    /// Listens on a socket, which must not exist.
    ///
    /// # Errors
    /// If the socket cannot be made.
    pub fn start(socket: &Path, options: &Options) -> io::Result<Self> {
        let mut server = Self {
            incus: Incus::new(State::new(options), options),
            doors: Vec::new(),
        };
        server.listen(socket, None, None)?;
        Ok(server)
    }

    /// Listens on one more socket, where these fates decide what becomes of requests.
    ///
    /// # Errors
    /// If the socket cannot be made.
    pub fn open_door(&mut self, socket: &Path, fates: Arc<dyn Fates>) -> io::Result<()> {
        self.listen(socket, Some(fates), None)
    }

    /// Listens on the socket of one member, as its agent finds it. When that member is cut off, only what it knows without the
    /// database is answered there.
    ///
    /// # Errors
    /// If the socket cannot be made.
    pub fn open_member(
        &mut self,
        socket: &Path,
        member: &str,
        fates: Option<Arc<dyn Fates>>,
    ) -> io::Result<()> {
        self.listen(socket, fates, Some(member.to_owned()))
    }

    /// The machines below the server.
    pub fn control(&self) -> Control {
        Control(Arc::clone(&self.incus))
    }

    fn listen(
        &mut self,
        socket: &Path,
        fates: Option<Arc<dyn Fates>>,
        member: Option<String>,
    ) -> io::Result<()> {
        let listener = UnixListener::bind(socket)?;
        let incus = Arc::clone(&self.incus);
        let door = Door {
            incus,
            fates,
            member,
            machine: None,
        };
        let accepting = tokio::spawn(http::accept(listener, door));
        self.doors.push((socket.to_owned(), accepting));
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for (socket, accepting) in &self.doors {
            accepting.abort();
            // Whoever removed it before has done our work.
            let _ = fs::remove_file(socket);
        }
    }
}

/// What all requests share.
struct Incus {
    state: Mutex<State>,
    events: Events,
    latency: Duration,
    unpacking: Duration,
    /// Says that a member was cut off.
    cuts: watch::Sender<()>,
}

impl Incus {
    fn new(state: State, options: &Options) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::new(state),
            events: Events::default(),
            latency: options.latency,
            unpacking: options.unpacking,
            cuts: watch::Sender::new(()),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    /// Lets the time pass that a change takes.
    async fn work(&self) {
        pass(self.latency).await;
    }

    /// Lets the time pass that making an instance takes.
    async fn unpack(&self) {
        pass(self.latency + self.unpacking).await;
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A change is made in one go after all that can refuse it, so a panic elsewhere spoils nothing.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn pass(time: Duration) {
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
}
