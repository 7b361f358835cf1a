//! Runs a real agent for each running agent instance, and records every process's requests.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use homelab_agent::Config;
use reconcile::cluster::Settings;
use simulator::server::{Control, Fate, FaultInjector, RequestView, Server};
use tempfile::TempDir;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

use crate::lan::Lan;
use crate::site::seconds;

/// The true state of an instance in the simulator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Instance {
    pub(crate) name: String,
    pub(crate) app: String,
    pub(crate) image: String,
    pub(crate) member: String,
    pub(crate) runs: bool,
    start: String,
    fleet: Option<String>,
}

/// Chooses the outcome of a request from its sender and request line.
type Rule = Box<dyn FnMut(&str, &str) -> Fate + Send>;

pub(crate) struct Machines {
    folder: TempDir,
    server: Mutex<(Server, usize)>,
    pub(crate) control: Control,
    pub(crate) lan: Lan,
    pub(crate) notes: Mutex<Notes>,
}

#[derive(Default)]
pub(crate) struct Notes {
    /// The sender and request line of each request.
    pub(crate) requests: Vec<(String, String)>,
    pub(crate) rule: Option<Rule>,
    pub(crate) violations: Vec<String>,
}

struct Recorder(Arc<Machines>, String);

impl FaultInjector for Recorder {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        let (Recorder(machines, who), line) = (self, asked.line());
        let mut notes = machines.notes.lock().expect("notes");
        let fate = notes
            .rule
            .as_mut()
            .map_or(Fate::Answered, |rule| rule(who, &line));
        notes.requests.push((who.clone(), line));
        fate
    }

    fn done(&self, asked: &RequestView<'_>, _status: u16) {
        if asked.line().contains("/wait") {
            self.0.judge(&self.0.instances());
        }
    }
}

impl Machines {
    pub(crate) fn new(folder: TempDir, server: Server) -> Arc<Self> {
        let machines = Arc::new(Self {
            folder,
            control: server.control(),
            lan: Lan::new(server.control()),
            server: Mutex::new((server, 0)),
            notes: Mutex::default(),
        });
        tokio::spawn(Arc::clone(&machines).run());
        machines
    }

    /// Opens a socket for one process, whose requests are recorded under the name `who`.
    pub(crate) fn socket(self: &Arc<Self>, who: &str, member: Option<&str>) -> PathBuf {
        let (server, count) = &mut *self.server.lock().expect("the server");
        *count += 1;
        let socket = self.folder.path().join(count.to_string());
        let door = Arc::new(Recorder(Arc::clone(self), who.to_owned()));
        let opened = match member {
            Some(member) => server.open_member_socket(&socket, member, Some(door)),
            None => server.open_faulty_socket(&socket, door),
        };
        opened.expect("a socket");
        socket
    }

    pub(crate) fn instances(&self) -> Vec<Instance> {
        self.control.map_instances(|one, config| {
            let text = |key| config.get(key).cloned();
            Instance {
                name: one.name,
                app: text("user.homelab-ops.app").unwrap_or_default(),
                image: text("user.homelab-ops.image").unwrap_or_default(),
                member: one.member,
                runs: one.is_running,
                start: one.started_at,
                fleet: text("environment.HOMELAB_FLEET_PROJECT"),
            }
        })
    }

    fn judge(&self, all: &[Instance]) {
        let databases = all.iter().filter(|one| one.app == "db" && one.runs);
        let databases = databases.filter(|one| !self.lan.is_cut_off(&one.member, &one.name));
        let agents = || all.iter().filter(|one| one.app == "agent");
        let is_third =
            |one: &Instance| agents().filter(|other| other.member == one.member).count() > 2;
        if databases.count() > 1 || agents().any(is_third) {
            self.notes
                .lock()
                .expect("notes")
                .violations
                .push(format!("{all:#?}"));
        }
    }

    /// Starts and aborts agent tasks as their instances start and stop.
    async fn run(self: Arc<Self>) {
        let mut tasks = JoinSet::new();
        let mut running: BTreeMap<(String, String), AbortHandle> = BTreeMap::new();
        loop {
            sleep(seconds(1) / 2).await;
            let all = self.instances();
            self.judge(&all);
            let mut before = core::mem::take(&mut running);
            for one in all
                .into_iter()
                .filter(|one| one.runs && one.fleet.is_some())
            {
                let key = (one.name.clone(), one.start.clone());
                let task = before
                    .remove(&key)
                    .unwrap_or_else(|| tasks.spawn(Arc::clone(&self).init(one)));
                running.insert(key, task);
            }
            before.values().for_each(AbortHandle::abort);
        }
    }

    async fn init(self: Arc<Self>, own: Instance) {
        let agent = Box::pin(homelab_agent::run(
            Config {
                instance: own.name.clone(),
                // The agent tries two socket paths. As in a real container, only one of them exists.
                sockets: vec![
                    self.folder.path().join("missing"),
                    self.socket(&own.name, Some(&own.member)),
                ],
                settings: Settings::read(|name| {
                    own.fleet.clone().filter(|_| name == "fleet_project")
                }),
            },
            self.lan.host(&own.member, &own.name),
            core::future::pending(),
        ));
        match own.image.as_str() {
            "ends" => return,
            "ends-later" => drop(tokio::time::timeout(seconds(20), agent).await),
            _ => agent.await,
        }
        self.lan.restart(&own.name).await;
    }
}
