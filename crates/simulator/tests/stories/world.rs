//! The cluster of a story, with the processes of its agents and its user.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use domain_spec::value::moment::Moment;
use incus::{Client, Endpoint};
use reconcile::clock;
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use simulator::server::{self, Control, Options, Server};
use tempfile::TempDir;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::checks::{Checks, Failure};
use crate::faults::Outage;
use crate::fleet::AGENT;
use crate::lan::Lan;
use crate::process::Process;
use crate::seconds;
use crate::story::{App, Driver, Image, Setup};
use crate::traffic::{Tap, Traffic};
use crate::user::User;

/// The true time at which each story begins.
pub(crate) const START: Moment = Moment(1_800_000_000_000);
/// The time limit of each command.
pub(crate) const COMMAND_TIMEOUT: Duration = seconds(300);

pub(crate) struct World {
    pub(crate) setup: Setup,
    pub(crate) control: Control,
    pub(crate) lan: Lan,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) stops: RefCell<crate::user::power::Stops>,
    pub(crate) checks: RefCell<Checks>,
    /// The first broken promise. It ends the story.
    pub(crate) failure: tokio::sync::SetOnce<Failure>,
    /// The image of each app in the user's configuration.
    pub(crate) declared: RefCell<BTreeMap<App, Image>>,
    /// The number of the further volume that `db` declares.
    pub(crate) further_volume: Cell<Option<u8>>,
    pub(crate) outages: RefCell<BTreeMap<String, Outage>>,
    /// Whether any member's clock has been wrong, so that the ages of copies and backups may be wrong too.
    pub(crate) had_wrong_clock: Cell<bool>,
    /// The user's requests to delete a volume that have no answer yet.
    pub(crate) pending_deletes: Cell<usize>,
    /// Cancelled when the faults end.
    pub(crate) calm: CancellationToken,
    /// All processes, oldest first.
    pub(crate) processes: RefCell<Vec<Arc<Process>>>,
    pub(crate) began: Instant,
    server: RefCell<Server>,
    folder: TempDir,
}

impl World {
    /// Starts three empty members.
    pub(crate) fn start(setup: Setup) -> Rc<Self> {
        clock::set(START);
        server::clock::set(jiff::Timestamp::from_millisecond(START.0).expect("a time"));
        let options = Options {
            latency: Duration::from_millis(20),
            driver: match setup.driver {
                Driver::Dir => server::Driver::Dir,
                Driver::Btrfs => server::Driver::Btrfs,
                Driver::Zfs => server::Driver::Zfs,
            },
            ..Options::default()
        };
        let folder = tempfile::tempdir().expect("a folder");
        let server = Server::start(&folder.path().join("all"), &options).expect("a server");
        server.control().allow_restic();
        Rc::new(Self {
            setup,
            control: server.control(),
            lan: Lan::new(server.control()),
            traffic: Arc::default(),
            checks: RefCell::default(),
            stops: RefCell::default(),
            failure: tokio::sync::SetOnce::new(),
            declared: RefCell::new(App::ALL.map(|app| (app, Image::Tag)).into()),
            further_volume: Cell::new(None),
            outages: RefCell::default(),
            had_wrong_clock: Cell::new(false),
            pending_deletes: Cell::new(0),
            calm: CancellationToken::new(),
            processes: RefCell::default(),
            began: Instant::now(),
            server: RefCell::new(server),
            folder,
        })
    }

    /// Ends the story if `result` is a failure.
    pub(crate) fn require(&self, result: Result<(), Failure>) {
        if let Err(failure) = result {
            let _ = self.failure.set(failure);
        }
    }

    /// Returns a new process, and its socket.
    fn new_process(&self, name: &str, member: Option<&str>) -> (Arc<Process>, PathBuf) {
        let (mut processes, mut server) = (self.processes.borrow_mut(), self.server.borrow_mut());
        let name = format!("{name}#{}", processes.len());
        let socket = self.folder.path().join(&name);
        let process = Process::new(name, member.map(str::to_owned));
        processes.push(Arc::clone(&process));
        let tap = Arc::new(Tap(Arc::clone(&self.traffic), Arc::clone(&process)));
        let opened = match member {
            Some(member) => server.open_member_socket(&socket, member, Some(tap)),
            None => server.open_faulty_socket(&socket, tap),
        };
        opened.expect("a socket");
        (process, socket)
    }

    /// Returns a new process on the operator's computer.
    pub(crate) fn user(self: &Rc<Self>) -> User {
        incus::service::confine_to_loopback();
        let (process, socket) = self.new_process("user", None);
        let cluster = Cluster::new(
            Client::new(vec![Endpoint::Unix(socket)]),
            Settings::read(|_| None),
        );
        let deadline = Deadline::new(process.ctrl_c.clone(), COMMAND_TIMEOUT);
        User {
            world: Rc::clone(self),
            context: Context::new(&cluster, &deadline),
            process,
            starts_without: Default::default(),
        }
    }

    /// Returns the user's processes that still run, oldest first.
    pub(crate) fn commands(&self) -> Vec<Arc<Process>> {
        let mut all = self.processes.borrow().clone();
        all.retain(|process| process.member.is_none() && !process.end.is_cancelled());
        all
    }

    /// Keeps a real agent running in each running instance of the agent app.
    pub(crate) async fn run_agents(self: Rc<Self>) {
        let mut running: BTreeMap<(String, String), Arc<Process>> = BTreeMap::new();
        loop {
            let mut before = std::mem::take(&mut running);
            for instance in self
                .instances(AGENT)
                .into_iter()
                .filter(|instance| instance.is_running)
            {
                let key = (instance.name, instance.started_at);
                let alive = before
                    .remove(&key)
                    .filter(|process| !process.end.is_cancelled());
                let process = alive.unwrap_or_else(|| self.start_agent(&key.0, &instance.member));
                running.insert(key, process);
            }
            before.values().for_each(|process| process.end.cancel());
            sleep(seconds(1) / 2).await;
        }
    }

    fn start_agent(&self, instance: &str, member: &str) -> Arc<Process> {
        let (process, socket) = self.new_process(instance, Some(member));
        let config = homelab_agent::Config {
            instance: instance.to_owned(),
            sockets: vec![socket],
            settings: Settings::read(|_| None),
        };
        let (own, traffic) = (Arc::clone(&process), Arc::clone(&self.traffic));
        let (host, lan, instance) = (
            self.lan.host(member, instance),
            self.lan.clone(),
            instance.to_owned(),
        );
        spawn_local(async move {
            let agent = Box::pin(async {
                homelab_agent::run(config, host, std::future::pending()).await;
                lan.restart(&instance).await;
            });
            own.run(|| traffic.clocks().offset(&own.member), agent)
                .await
        });
        process
    }
}

/// Counts as one of the world's `pending_deletes` until it is dropped.
pub(crate) struct PendingDelete<'a>(&'a Cell<usize>);

impl<'a> PendingDelete<'a> {
    pub(crate) fn new(world: &'a World) -> Self {
        world.pending_deletes.update(|count| count + 1);
        Self(&world.pending_deletes)
    }
}

impl Drop for PendingDelete<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}
