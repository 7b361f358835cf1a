//! Runs the processes that serve the status page and the console, and opens their ports on the member.

pub(crate) mod process;

pub use process::{STATUS_PAGE, serve_page};

use core::time::Duration;
use std::io;

use domain_automation::agent::{Pass, RETRY_INTERVAL};
use domain_fleet::health::HealthReport;
use domain_fleet::observation::Workload;
use domain_fleet::view::FleetView;
use domain_spec::app::agent::{CONSOLE_DEVICE, STATUS_DEVICE};
use reconcile::cluster::Cluster;
use reconcile::devices::agent;
use serde::Serialize;
use status::AgentStatus;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::BoxError;
use crate::console::{self, Feed};

const DEVICE_TIMEOUT: Duration = Duration::from_secs(60);

/// A process that takes no status for this long is replaced.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// The proxy devices, and the addresses in the container that they lead to.
const DEVICES: [(&str, &str); 2] = [
    (STATUS_DEVICE, process::ADDRESS),
    (CONSOLE_DEVICE, console::FRONT_ADDRESS),
];

/// The port of each of [`DEVICES`].
type Ports = [Option<u16>; 2];

/// The input of a process, as a line of JSON; `None` while the process is not needed.
type Line = Option<bytes::Bytes>;

/// What the last complete pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    ports: Ports,
    /// Whether the member has an older agent, which keeps the port until the upgrade has ended.
    has_predecessor: bool,
}

/// Dropping this ends the processes.
pub(crate) struct Page {
    observed: watch::Sender<Option<Observed>>,
    status_page: watch::Sender<Line>,
    front: watch::Sender<Line>,
    gate: watch::Sender<Line>,
    _tasks: JoinSet<Option<()>>,
}

impl Page {
    pub(crate) fn start(health: watch::Sender<HealthReport>) -> Self {
        let ((observed, updates), mut tasks) = (watch::channel(None), JoinSet::new());
        tasks.spawn(sync_ports(updates, health));
        let mut start = |name: &'static str, command: fn(&str) -> Command| {
            let (line, lines) = watch::channel(None);
            tasks.spawn(supervise(name, command, lines));
            line
        };
        Self {
            observed,
            status_page: start(STATUS_PAGE, process::command_without_rights),
            front: start(console::FRONT, process::command_without_rights),
            gate: start(console::GATE, process::command),
            _tasks: tasks,
        }
    }

    pub(crate) fn configure(
        &self,
        cluster: &Cluster,
        view: &FleetView<'_>,
        pass: &Pass,
        ports: Ports,
    ) {
        let (own, agents) = (&pass.own, &view.apps[pass.app.as_str()]);
        let has_predecessor = agents
            .workloads
            .iter()
            .any(|one| one.place == own.place && one.generation < own.generation);
        self.observed.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: own.clone(),
            ports,
            has_predecessor,
        }));
    }

    pub(crate) fn show(&self, status: Option<&AgentStatus>, feed: Option<&Feed>) {
        self.status_page.send_replace(line(status));
        self.gate.send_replace(line(feed));
        self.front.send_replace(line(feed.map(|feed| &feed.hosts)));
    }
}

fn line(input: Option<&impl Serialize>) -> Line {
    Some((serde_json::to_string(input?).ok()? + "\n").into())
}

/// Adds, changes or removes the proxy devices whenever a declared port changes.
async fn sync_ports(
    mut updates: watch::Receiver<Option<Observed>>,
    health: watch::Sender<HealthReport>,
) -> Option<()> {
    // Devices survive a restart of the agent, so the port is unknown at first.
    let (mut current, mut failures) = (None, 0_u32);
    loop {
        updates.changed().await.ok()?;
        let Observed {
            cluster,
            own,
            ports,
            has_predecessor,
        } = updates.borrow_and_update().clone()?;
        let wanted = ports.map(|port| port.filter(|_| !has_predecessor));
        if current == Some(wanted) {
            continue;
        }
        let result = timeout(DEVICE_TIMEOUT, Box::pin(set_ports(&cluster, &own, wanted))).await;
        let error = result.unwrap_or_else(|elapsed| Err(elapsed.into())).err();
        (current, failures) = if error.is_some() {
            (None, failures.saturating_add(1))
        } else {
            (Some(wanted), 0)
        };
        // Incus refuses a change while it is busy with the container, so only a lasting failure is reported.
        if matches!(failures, 0 | 3) {
            let error = error
                .filter(|_| wanted != [None; 2])
                .map(|error| error.to_string());
            health.send_if_modified(|report| {
                core::mem::replace(&mut report.page_error, error.clone()) != error
            });
        }
        if (1..3).contains(&failures) {
            sleep(RETRY_INTERVAL).await;
            updates.mark_changed();
        } else if failures > 0 {
            // A failed change sends events, which start the next pass.
            sleep(domain_fleet::view::RESYNC_INTERVAL).await;
        }
    }
}

async fn set_ports(cluster: &Cluster, own: &Workload, ports: Ports) -> Result<(), BoxError> {
    let all = DEVICES.into_iter().zip(ports);
    let is_off = |name: &str| {
        all.clone()
            .any(|((device, _), port)| device == name && port.is_none())
    };
    agent::remove(cluster, own, is_off).await?;
    for ((name, address), port) in all {
        let Some(port) = port else { continue };
        let (listen, connect) = (format!("tcp:0.0.0.0:{port}"), format!("tcp:{address}"));
        let device = [
            ("type", "proxy"),
            ("bind", "host"),
            ("listen", &listen),
            ("connect", &connect),
            ("proxy_protocol", "true"),
        ];
        agent::add(cluster, own, name, &device).await?;
    }
    Ok(())
}

/// Keeps a process running while it has an input.
async fn supervise(
    name: &str,
    command: fn(&str) -> Command,
    mut lines: watch::Receiver<Line>,
) -> Option<()> {
    let mut failures = 0_u32;
    loop {
        lines.wait_for(Option::is_some).await.ok()?;
        if let Err(error) = feed(command(name), &mut lines).await {
            failures = failures.saturating_add(1);
            if failures.is_power_of_two() {
                tracing::warn!("the process {name} has failed, restarting it: {error}");
            }
        }
        sleep(RESTART_PAUSE).await;
    }
}

/// Starts the process, and sends it each line. Returns when the process is no longer needed.
async fn feed(mut command: Command, lines: &mut watch::Receiver<Line>) -> io::Result<()> {
    crate::netlink::up("lo")?;
    let mut child = command.spawn()?;
    let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    loop {
        let Some(line) = lines.borrow_and_update().clone() else {
            return child.kill().await;
        };
        timeout(WRITE_TIMEOUT, input.write_all(&line)).await??;
        tokio::select! {
            changed = lines.changed() => changed.map_err(io::Error::other)?,
            status = child.wait() => return Err(io::Error::other(status?.to_string())),
        }
    }
}
