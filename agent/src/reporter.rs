//! Builds the fleet's report after each pass, for the status page, the console and notifications. It waits for none of them.

use core::time::Duration;
use std::sync::Arc;

use domain_automation::agent::outcomes::Outcomes;
use domain_automation::agent::role::Role;
use domain_automation::agent::{Pass, report};
use domain_automation::doctor::Certificate;
use domain_automation::usage::forecast;
use domain_fleet::health::HealthReport;
use domain_fleet::observation::Observation;
use domain_fleet::store::Fleet;
use domain_fleet::view::FleetView;
use domain_protection::volume_findings::VolumeFindings;
use domain_spec::app::agent::VERSION;
use domain_spec::value::output::without_output;
use reconcile::cluster::Cluster;
use reconcile::context::nic::Nic;
use reconcile::observe::stored;
use reconcile::store;
use reconcile::usage::Meter;
use status::{AgentStatus, FleetStatus};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::Config;
use crate::console::Feed;
use crate::notify::Notifier;
use crate::page::Page;
use crate::usage::Sampler;

/// The time between two passes while the page shows a running change. Most steps of a rollout start no pass.
const CHANGE_REFRESH: Duration = Duration::from_secs(5);

/// The time between two reads of the volumes.
const VOLUME_REFRESH: Duration = Duration::from_secs(120);
/// The same while a volume seems lost. A destroy between two reads looks like that, and must cause no notification.
const LOST_VOLUME_REFRESH: Duration = Duration::from_secs(15);

/// The time between two reads of the trusted certificates.
const CERTIFICATE_REFRESH: Duration = Duration::from_secs(15 * 60);

pub(crate) struct Reporter {
    status: AgentStatus,
    page: Page,
    has_status_page: bool,
    /// `None` while the console is off.
    feed: Option<Feed>,
    notifier: Notifier,
    usage: Sampler,
    is_recovering: watch::Sender<bool>,
    /// The cluster whose volumes and certificates are needed.
    wants_volumes: watch::Sender<Option<Cluster>>,
    volumes: watch::Receiver<VolumeFindings>,
    certificates: watch::Receiver<Vec<Certificate>>,
    _task: JoinSet<Option<()>>,
}

impl Reporter {
    /// The agent lists the errors of its page in `health`.
    pub(crate) fn start(
        config: &Config,
        nic: Arc<Nic>,
        health: watch::Sender<HealthReport>,
    ) -> Self {
        let ((wants_volumes, wanted), (found, volumes)) = (
            watch::channel(None),
            watch::channel(VolumeFindings::default()),
        );
        let mut task = JoinSet::new();
        let (trusted, certificates) = watch::channel(Vec::new());
        task.spawn(read_certificates(wanted.clone(), trusted));
        let is_recovering = watch::Sender::new(false);
        task.spawn(read_volumes(wanted, is_recovering.subscribe(), found));
        let status = AgentStatus {
            agent: config.instance.clone(),
            version: VERSION.to_owned(),
            ..AgentStatus::default()
        };
        Self {
            status,
            page: Page::start(health),
            has_status_page: false,
            feed: None,
            usage: Sampler::start(is_recovering.subscribe()),
            is_recovering,
            notifier: Notifier::start(config.instance.clone(), nic),
            wants_volumes,
            volumes,
            certificates,
            _task: task,
        }
    }

    pub(crate) fn has_page(&self) -> bool {
        self.status.fleet.is_some()
    }

    /// Passes on the result of a complete pass. Returns the longest time until the page needs the next one.
    pub(crate) fn update(
        &mut self,
        cluster: &Cluster,
        view: &FleetView<'_>,
        pass: &Pass,
        outcomes: Outcomes,
    ) -> Duration {
        let settings = view.fleet.agent_settings();
        let port = settings.and_then(|settings| settings.status_port);
        let console = settings.and_then(|settings| settings.console.as_ref());
        let has_page = port.is_some() || console.is_some();
        let is_acting = matches!(pass.role, Role::Act(_));
        let is_needed =
            has_page || is_acting && settings.is_some_and(|settings| settings.notify.is_some());
        self.is_recovering.send_replace(pass.is_recovering);
        self.wants_volumes
            .send_replace(is_needed.then(|| cluster.clone()));
        self.usage
            .wanted
            .send_replace(is_needed.then(|| (cluster.clone(), Meter::new(cluster, view, None))));
        self.status
            .usage
            .clone_from(&self.usage.latest.borrow().usage);
        self.status.outcomes = outcomes;
        let report = is_needed.then(|| {
            let mut report = report::complete(view, &self.volumes.borrow());
            report
                .problems
                .extend_from_slice(&self.usage.latest.borrow().failed_pools);
            report.notes.extend(forecast::notes(&self.status.usage));
            let certificates = self.certificates.borrow();
            report
                .notes
                .extend(certificates.iter().filter_map(|one| one.check(view.now)));
            report
        });
        self.notifier
            .update(cluster, view, report.as_ref().filter(|_| is_acting));

        let fleet = report.filter(|_| has_page).map(|report| {
            FleetStatus::new(view, &report, report.summary(None), None).without_output()
        });
        let is_changing = fleet
            .as_ref()
            .is_some_and(|fleet| !fleet.changes.is_empty());
        let status = &mut self.status;
        (status.member, status.is_acting, status.passes) =
            (pass.own.member.clone(), is_acting, status.passes + 1);
        let machines = view.apps.get(pass.app.as_str()).into_iter();
        let names = machines
            .flat_map(Observation::machines)
            .chain(["localhost"]);
        let names = Vec::from_iter(names.map(str::to_owned));
        self.feed = console.map(|settings| Feed {
            status: AgentStatus::default(),
            hosts: [&settings.hosts[..], &names].concat(),
            settings: settings.clone(),
            keys: view.fleet.console_keys.clone(),
        });
        let declared = settings.and_then(|one| one.status_hosts.clone());
        status.hosts = declared.or(Some(names));
        (status.read_error, status.fleet) = (None, fleet);
        self.has_status_page = port.is_some();
        let ports = [port, console.map(|settings| settings.port)];
        self.page.configure(cluster, view, pass, ports);
        self.show();
        if is_changing {
            CHANGE_REFRESH
        } else {
            Duration::MAX
        }
    }

    /// Passes on that a pass has failed.
    pub(crate) fn on_failure(&mut self, error: &str) {
        let status = &mut self.status;
        (status.is_acting, status.failed_passes) = (false, status.failed_passes + 1);
        status.read_error = Some(without_output(error).to_owned());
        self.show();
        self.notifier.on_failure(error);
    }

    fn show(&mut self) {
        if let Some(feed) = &mut self.feed {
            feed.status.clone_from(&self.status);
        }
        let status = self.has_status_page.then_some(&self.status);
        self.page.show(status, self.feed.as_ref());
    }
}

/// Keeps the last list if a read fails.
async fn read_certificates(
    mut wanted: watch::Receiver<Option<Cluster>>,
    found: watch::Sender<Vec<Certificate>>,
) -> Option<()> {
    loop {
        let cluster = wanted.wait_for(Option::is_some).await.ok()?.clone()?;
        if let Ok(certificates) = Box::pin(reconcile::trust::certificates(&cluster)).await {
            found.send_replace(certificates);
        }
        sleep(CERTIFICATE_REFRESH).await;
    }
}

/// Keeps the last list if a read fails, as it can while a member is offline.
async fn read_volumes(
    mut wanted: watch::Receiver<Option<Cluster>>,
    mut is_recovering: watch::Receiver<bool>,
    found: watch::Sender<VolumeFindings>,
) -> Option<()> {
    loop {
        let cluster = wanted.wait_for(Option::is_some).await.ok()?.clone()?;
        is_recovering
            .wait_for(|is_recovering| !is_recovering)
            .await
            .ok()?;
        if let Ok(findings) = Box::pin(volume_findings(&cluster)).await {
            found.send_replace(findings);
        }
        let is_complete = found.borrow().is_complete();
        sleep(if is_complete {
            VOLUME_REFRESH
        } else {
            LOST_VOLUME_REFRESH
        })
        .await;
        if wanted.borrow().is_none() {
            found.send_replace(VolumeFindings::default());
        }
    }
}

async fn volume_findings(cluster: &Cluster) -> Result<VolumeFindings, reconcile::error::Error> {
    let of = async |fleet: &Fleet| {
        let volumes = stored::recent(cluster, stored::MAX_AGE).await;
        volumes.map(|volumes| VolumeFindings::of(fleet, &cluster.project, &volumes))
    };
    let findings = of(&*store::read_fleet(cluster).await?).await?;
    if findings.is_complete() {
        return Ok(findings);
    }
    // The first call may have taken minutes. These reads replace what it has kept of the units.
    let fleet = store::read_fleet(cluster).await?;
    for unit in findings.units_with_lost_data() {
        stored::of_unit(cluster, &fleet, unit).await?;
    }
    of(&fleet).await
}
