//! An in-memory Incus behind a unix socket. It implements the part of the Incus 6.0.4 API that the product uses.
//!
//! A test sends the same recorded requests to this server and to a real Incus, and compares the responses. An unknown
//! request gets a 404 and is logged to stderr. Nothing runs inside the instances.

mod answer;
mod archive;
mod call;
pub mod clock;
mod cluster;
mod control;
mod cost;
mod etag;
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
mod restic;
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
use http::Listener;
use state::State;

pub use control::Control;
pub use control::truth::{LiveInstance, PowerEvent, TrueInstance};
pub use cost::Work;
pub use fate::{Fate, FaultInjector, RequestView};
pub use instance::card::Card;
pub use instance::program::ProgramStart;
pub use machine::{Certificate, Host, JoinStage, Lan, Machine, System};
pub use pool::Driver;
pub use restic::StoredBackup;
pub use storage::truth::{StoredSnapshot, StoredVolume};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The number of members. 1 is a standalone server.
    pub members: usize,
    /// How long every change takes. A profile update reads before this delay and writes after it, so concurrent writers
    /// lose updates, as in a real Incus. With zero latency no update is lost.
    pub latency: Duration,
    /// The number of running instances that belong to no app. They exist from the start, in the default project.
    pub instances_of_others: usize,
    /// The extra time that creating an instance takes to unpack its image. The instance is listed as busy meanwhile.
    pub unpacking: Duration,
    /// The name of a pool that all members share, in addition to the pool `local`.
    pub shared_pool: Option<String>,
    /// The driver of the pool `local`.
    pub driver: Driver,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            members: 3,
            latency: Duration::ZERO,
            instances_of_others: 0,
            unpacking: Duration::ZERO,
            shared_pool: None,
            driver: Driver::Dir,
        }
    }
}

/// A running server. Dropping it stops the server and removes its sockets.
pub struct Server {
    incus: Arc<Incus>,
    doors: Vec<(PathBuf, JoinHandle<()>)>,
}

impl Server {
    /// Listens on a new socket. Fails if the path exists.
    pub fn start(socket: &Path, options: &Options) -> io::Result<Self> {
        let mut server = Self {
            incus: Incus::new(State::new(options), options),
            doors: Vec::new(),
        };
        server.listen(socket, None, None)?;
        Ok(server)
    }

    /// Listens on another socket, where `fates` can delay, refuse or drop each request.
    pub fn open_faulty_socket(
        &mut self,
        socket: &Path,
        fates: Arc<dyn FaultInjector>,
    ) -> io::Result<()> {
        self.listen(socket, Some(fates), None)
    }

    /// Listens on the local socket of one member, as used by that member's agent. While the member is cut off, this
    /// socket serves only requests that don't need the database.
    pub fn open_member_socket(
        &mut self,
        socket: &Path,
        member: &str,
        fates: Option<Arc<dyn FaultInjector>>,
    ) -> io::Result<()> {
        self.listen(socket, fates, Some(member.to_owned()))
    }

    /// Returns a handle for injecting member failures and crashes.
    pub fn control(&self) -> Control {
        Control(Arc::clone(&self.incus))
    }

    fn listen(
        &mut self,
        socket: &Path,
        fates: Option<Arc<dyn FaultInjector>>,
        member: Option<String>,
    ) -> io::Result<()> {
        let listener = UnixListener::bind(socket)?;
        let incus = Arc::clone(&self.incus);
        let door = Listener {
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
            // The socket file may already be gone.
            let _ = fs::remove_file(socket);
        }
    }
}

/// The state that all requests share.
struct Incus {
    state: Mutex<State>,
    events: Events,
    latency: Duration,
    unpacking: Duration,
    processor: cost::Processor,
    /// Notifies running operations when a member is cut off.
    cuts: watch::Sender<()>,
}

impl Incus {
    fn new(state: State, options: &Options) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::new(state),
            events: Events::default(),
            latency: options.latency,
            unpacking: options.unpacking,
            processor: cost::Processor::default(),
            cuts: watch::Sender::new(()),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    /// Sleeps for the latency of a change.
    async fn work(&self) {
        sleep_unless_zero(self.latency).await;
    }

    /// Sleeps for the time that creating an instance takes.
    async fn unpack(&self) {
        sleep_unless_zero(self.latency + self.unpacking).await;
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Handlers validate first and then change the state in one step, so the state is valid even after a panic.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn sleep_unless_zero(time: Duration) {
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
}
