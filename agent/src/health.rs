//! Checks the workloads and endpoints on the agent's member, and publishes those that don't pass. Every agent does this,
//! acting or not. Each check has a task of its own, so a hanging one delays nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::role::Role;
use domain_automation::agent::{Pass, RETRY_INTERVAL};
use domain_automation::health::tally::Tally;
use domain_automation::health::target::{self, Target};
use domain_fleet::health::{Condition, Conditions, HealthReport, REPORT_KEY, Subject};
use domain_fleet::observation::{Member, Workload};
use domain_fleet::view::FleetView;
use domain_spec::service::stable_hash;
use reconcile::agent::set_keys;
use reconcile::clock;
use reconcile::cluster::Cluster;
use reconcile::context::nic::Nic;
use reconcile::health::continuous::{CheckState, Checker};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};

use crate::bridge;

/// The first runs of the checks are spread over this time, so that they don't all run at once.
const SPREAD: Duration = Duration::from_secs(8);

/// The pause after a write of the report. Each write starts a pass in other agents, so many changes share one write.
const WRITE_PAUSE: Duration = Duration::from_secs(2);

/// The state that the last complete pass has read.
#[derive(Clone)]
pub(crate) struct Observed {
    pub(crate) cluster: Cluster,
    pub(crate) own: Workload,
    /// The name of the agent app.
    pub(crate) app: String,
    pub(crate) members: Vec<Member>,
    pub(crate) is_acting: bool,
    pub(crate) needs_network: bool,
    pub(crate) needs_dns: bool,
    /// This agent's report as Incus has it.
    published: String,
}

/// The checks of one agent. Dropping it stops them.
pub(crate) struct Monitor {
    checker: Arc<Checker>,
    report: watch::Sender<HealthReport>,
    observed: watch::Sender<Option<Observed>>,
    /// The workloads without a network lease. Their checks pause.
    cut_off: watch::Receiver<BTreeSet<String>>,
    /// Each check with its task, which ends when its `JoinSet` is dropped.
    checks: BTreeMap<(Subject, String), (Target, JoinSet<()>)>,
    _tasks: JoinSet<Option<()>>,
}

impl Monitor {
    /// `cluster` should have a client of its own, so that checks and passes don't wait for each other.
    pub(crate) fn start(
        cluster: Cluster,
        nic: Arc<Nic>,
        report: watch::Sender<HealthReport>,
        cut_off: watch::Receiver<BTreeSet<String>>,
    ) -> Self {
        let (observed, updates) = watch::channel(None);
        let mut tasks = JoinSet::new();
        tasks.spawn(publish(report.subscribe(), updates.clone()));
        tasks.spawn(bridge::keep_connected(Arc::clone(&nic), updates));
        Self {
            checker: Arc::new(Checker::new(cluster, nic)),
            report,
            observed,
            cut_off,
            checks: BTreeMap::new(),
            _tasks: tasks,
        }
    }

    /// Starts and stops checks, according to the agent's last complete pass.
    pub(crate) fn update(&mut self, cluster: &Cluster, view: &FleetView<'_>, pass: &Pass) {
        let mut running = core::mem::take(&mut self.checks);
        let current = self.report.borrow().conditions.clone();
        let mut conditions = Conditions::default();
        for target in target::on_member(view, &pass.own.member) {
            let (subject, workload) = (target.subject(), target.workload.clone());
            let key = (subject, workload.clone());
            let before = running.remove(&key);
            // A new check continues from the published condition, so that a restart of the agent moves no traffic.
            let known = before
                .as_ref()
                .map_or(&view.apps[target.app.as_str()].health, |_| &current);
            let condition = known
                .get(subject, &workload)
                .filter(|one| one.run == target.run)
                .cloned();
            conditions.set(subject, &workload, condition.clone());
            let check = before
                .filter(|(before, _)| *before == target)
                .unwrap_or_else(|| {
                    let mut task = JoinSet::new();
                    task.spawn(repeat(
                        Arc::clone(&self.checker),
                        target.clone(),
                        condition,
                        self.report.clone(),
                        self.cut_off.clone(),
                    ));
                    (target, task)
                });
            self.checks.insert(key, check);
        }
        self.report.send_modify(|report| {
            report.agent.clone_from(&pass.own.name);
            report.conditions = conditions;
        });
        let published = view
            .reports
            .iter()
            .find(|report| report.agent == pass.own.name);
        self.observed.send_replace(Some(Observed {
            cluster: cluster.clone(),
            own: pass.own.clone(),
            app: pass.app.clone(),
            members: view.members.to_vec(),
            is_acting: matches!(pass.role, Role::Act(_)),
            needs_network: target::needs_network(view.fleet),
            needs_dns: target::needs_dns(view.fleet),
            published: published.map(HealthReport::encode).unwrap_or_default(),
        }));
    }
}

/// Runs one check at its interval, and updates the report when the verdict changes.
async fn repeat(
    checker: Arc<Checker>,
    target: Target,
    condition: Option<Condition>,
    report: watch::Sender<HealthReport>,
    cut_off: watch::Receiver<BTreeSet<String>>,
) {
    let (subject, workload) = (target.subject(), &target.workload);
    let starts_until = clock::parse(&target.started_at).zip(target.startup_time);
    let mut tally = Tally::new(
        target.run.clone(),
        starts_until.map(|(start, time)| start.plus(time)),
        condition,
    );
    let offset = SPREAD.min(target.interval) * (stable_hash(workload) % 1000) / 1000;
    let mut ticks = interval_at(Instant::now() + offset, target.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut state = CheckState::default();
    loop {
        ticks.tick().await;
        if cut_off.borrow().contains(workload) {
            continue;
        }
        let at = clock::now();
        if tally.record(Box::pin(checker.run(&target, &mut state)).await, at) {
            let what = match subject {
                Subject::Check => "the check",
                Subject::Endpoint => "the endpoint",
            };
            match tally.condition() {
                Some(Condition {
                    verdict, reason, ..
                }) => tracing::warn!("{what} of {workload} is {verdict:?}: {reason:?}"),
                None => tracing::info!("{what} of {workload} passes"),
            }
            report.send_modify(|report| {
                report
                    .conditions
                    .set(subject, workload, tally.condition().cloned())
            });
        }
    }
}

/// Writes the report to the agent's instance whenever the two differ.
async fn publish(
    mut report: watch::Receiver<HealthReport>,
    mut updates: watch::Receiver<Option<Observed>>,
) -> Option<()> {
    updates.changed().await.ok()?;
    let mut observed = updates.borrow_and_update().clone()?;
    loop {
        let wanted = report.borrow_and_update().encode();
        if wanted == observed.published {
            tokio::select! {
                changed = report.changed() => changed.ok()?,
                changed = updates.changed() => changed.map(|()| updates.mark_changed()).ok()?,
            }
        } else if let Err(error) =
            set_keys(&observed.cluster, &observed.own, &[(REPORT_KEY, &wanted)]).await
        {
            tracing::debug!(
                "could not publish the health of workloads, retrying: {}",
                error.describe()
            );
            sleep(RETRY_INTERVAL).await;
        } else {
            observed.published = wanted;
            sleep(WRITE_PAUSE).await;
            // A pass that has ended meanwhile may have read the instance before the write.
            updates.mark_unchanged();
        }
        if updates.has_changed().ok()? {
            observed = updates.borrow_and_update().clone()?;
        }
    }
}
