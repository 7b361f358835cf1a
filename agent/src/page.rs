//! Runs the process that serves the status page, and opens its port on the member.

mod process;

pub use process::{STATUS_PAGE, serve_page};

use core::time::Duration;
use std::io;

use domain_automation::agent::{Pass, RETRY_INTERVAL};
use domain_fleet::health::HealthReport;
use domain_fleet::observation::Workload;
use domain_fleet::view::FleetView;
use domain_spec::app::agent::STATUS_DEVICE;
use reconcile::cluster::Cluster;
use reconcile::devices::agent;
use status::AgentStatus;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::BoxError;

const DEVICE_TIMEOUT: Duration = Duration::from_secs(60);

/// A process that takes no status for this long is replaced.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// What the last complete pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    port: Option<u16>,
    /// Whether the member has an older agent, which keeps the port until the upgrade has ended.
    has_predecessor: bool,
}

/// Dropping this ends the process.
pub(crate) struct Page {
    observed: watch::Sender<Option<Observed>>,
    /// The status as a line of JSON; `None` while the page is off.
    line: watch::Sender<Option<bytes::Bytes>>,
    _tasks: JoinSet<Option<()>>,
}

impl Page {
    pub(crate) fn start(health: watch::Sender<HealthReport>) -> Self {
        let ((observed, updates), (line, lines)) = (watch::channel(None), watch::channel(None));
        let mut tasks = JoinSet::new();
        tasks.spawn(sync_port(updates, health));
        tasks.spawn(supervise(lines));
        Self {
            observed,
            line,
            _tasks: tasks,
        }
    }

    pub(crate) fn configure(
        &self,
        cluster: &Cluster,
        view: &FleetView<'_>,
        pass: &Pass,
        port: Option<u16>,
    ) {
        let (own, agents) = (&pass.own, &view.apps[pass.app.as_str()]);
        let has_predecessor = agents
            .workloads
            .iter()
            .any(|one| one.place == own.place && one.generation < own.generation);
        self.observed.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: own.clone(),
            port,
            has_predecessor,
        }));
    }

    pub(crate) fn show(&self, status: &AgentStatus) {
        let json = status
            .fleet
            .as_ref()
            .and_then(|_| serde_json::to_string(status).ok());
        self.line
            .send_replace(json.map(|json| (json + "\n").into()));
    }
}

/// Adds, changes or removes the proxy device whenever the declared port changes.
async fn sync_port(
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
            port,
            has_predecessor,
        } = updates.borrow_and_update().clone()?;
        let wanted = port.filter(|_| !has_predecessor);
        if current == Some(wanted) {
            continue;
        }
        let result = timeout(DEVICE_TIMEOUT, Box::pin(set_port(&cluster, &own, wanted))).await;
        let error = result.unwrap_or_else(|elapsed| Err(elapsed.into())).err();
        (current, failures) = if error.is_some() {
            (None, failures.saturating_add(1))
        } else {
            (Some(wanted), 0)
        };
        // Incus refuses a change while it is busy with the container, so only a lasting failure is reported.
        if matches!(failures, 0 | 3) {
            let error = error
                .filter(|_| wanted.is_some())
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

async fn set_port(cluster: &Cluster, own: &Workload, port: Option<u16>) -> Result<(), BoxError> {
    let Some(port) = port else {
        return Ok(agent::remove(cluster, own, |name| name == STATUS_DEVICE).await?);
    };
    let (listen, connect) = (
        format!("tcp:0.0.0.0:{port}"),
        format!("tcp:{}", process::ADDRESS),
    );
    let device = [
        ("type", "proxy"),
        ("bind", "host"),
        ("listen", &listen),
        ("connect", &connect),
        ("proxy_protocol", "true"),
    ];
    Ok(agent::add(cluster, own, STATUS_DEVICE, &device).await?)
}

/// Keeps the process running while the page is on.
async fn supervise(mut lines: watch::Receiver<Option<bytes::Bytes>>) -> Option<()> {
    let mut failures = 0_u32;
    loop {
        lines.wait_for(Option::is_some).await.ok()?;
        if let Err(error) = feed(&mut lines).await {
            failures = failures.saturating_add(1);
            if failures.is_power_of_two() {
                tracing::warn!("the process of the status page has failed, restarting it: {error}");
            }
        }
        sleep(RESTART_PAUSE).await;
    }
}

/// Starts the process, and sends it each status. Returns when the page is turned off.
async fn feed(lines: &mut watch::Receiver<Option<bytes::Bytes>>) -> io::Result<()> {
    let mut child = process::spawn()?;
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
