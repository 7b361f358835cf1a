//! Finds the workloads that a command acts on, by the name of their app.

use std::error::Error;
use std::time::{Duration, Instant};

use clap::Args;
use domain_fleet::observation::{Status, Workload, replica};
use domain_fleet::store::AppRecord;
use domain_protection::snapshot::FREEZE_TIMEOUT;
use incus::instance::{self, Instance};
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;

use super::{Result, check_known};

#[derive(Args, Clone)]
pub(crate) struct Selection {
    /// The name of the app
    pub(super) app: String,
    /// Select only this replica: its number, counted from 0, or the name of its member for a per-node app
    #[arg(long, value_name = "REPLICA")]
    pub(super) replica: Option<String>,
}

impl Selection {
    /// Returns the current workload of each selected replica.
    pub(super) fn workloads(&self, snapshot: &Snapshot) -> Vec<Workload> {
        let mut workloads = self.of_all_replicas(snapshot);
        workloads.retain(|one| self.replica.iter().all(|key| *key == one.place.key()));
        workloads
    }

    /// Like [`Self::workloads`], but fails if the selection is invalid or has no workload.
    pub(super) fn existing(&self, cluster: &Cluster, snapshot: &Snapshot) -> Result<Vec<Workload>> {
        self.check(cluster, snapshot)?;
        let workloads = self.workloads(snapshot);
        if workloads.is_empty() {
            return Err(no_workload(&self.app, &snapshot.fleet.app(&self.app)).into());
        }
        Ok(workloads)
    }

    /// Returns the first selected workload that runs.
    pub(super) fn running(&self, cluster: &Cluster, snapshot: &Snapshot) -> Result<Workload> {
        let (app, workloads) = (&self.app, self.existing(cluster, snapshot)?);
        let (name, status) = (&workloads[0].name, workloads[0].status.word());
        if let Some(workload) = workloads.iter().find(|one| one.status == Status::Running) {
            return Ok(workload.clone());
        }
        let message = if snapshot.fleet.app(app).stopped().is_some() {
            format!("app {app} is stopped. Run `homelabctl start {app}` first")
        } else {
            format!(
                "workload {name} is not running: its status is {status}. `homelabctl status {app}` says why"
            )
        };
        Err(message.into())
    }

    /// Fails if the app is unknown, runs in another project, or has no such replica.
    pub(super) fn check(&self, cluster: &Cluster, snapshot: &Snapshot) -> Result<()> {
        let app = &self.app;
        check_known(cluster, &snapshot.fleet, Some(app))?;
        let record = snapshot.fleet.app(app);
        let project = record
            .entry
            .as_ref()
            .and_then(|entry| entry.project.as_ref());
        if let Some(project) = project.filter(|project| **project != cluster.project) {
            return Err(format!(
                "app {app} runs in the project {project:?}. Pass that project with --project"
            )
            .into());
        }
        let Some((wanted, spec)) = self.replica.as_ref().zip(record.spec()) else {
            return Ok(());
        };
        let observation = snapshot.app(app);
        let keys: Vec<String> = observation
            .places(spec.replicas)
            .map(|place| place.key())
            .collect();
        if keys.contains(wanted) || !self.workloads(snapshot).is_empty() {
            return Ok(());
        }
        let keys = keys.join(", ");
        Err(format!("app {app} has no replica {wanted:?}. Its replicas are: {keys}").into())
    }

    fn of_all_replicas(&self, snapshot: &Snapshot) -> Vec<Workload> {
        let (observation, record) = (snapshot.app(&self.app), snapshot.fleet.app(&self.app));
        replica::current(&observation, &record)
            .into_iter()
            .cloned()
            .collect()
    }
}

/// Reads an instance. Waits while it is frozen for a snapshot.
pub(super) async fn thawed(cluster: &Cluster, name: &str) -> Result<Instance> {
    let began = Instant::now();
    loop {
        let instance = cluster
            .client
            .send(instance::get(&cluster.project, name))
            .await?;
        if !["Frozen", "Freezing"].contains(&instance.status.as_str())
            || began.elapsed() > FREEZE_TIMEOUT
        {
            return Ok(instance);
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Whether Incus says that the instance is stopped or deleted.
pub(super) async fn has_stopped(cluster: &Cluster, name: &str) -> bool {
    let request = instance::get(&cluster.project, name);
    match cluster.client.send(request).await {
        Ok(instance) => ["Stopped", "Stopping"].contains(&instance.status.as_str()),
        Err(error) => error.is_not_found(),
    }
}

/// Converts the error of a request that reaches into `workload`.
pub(super) fn explain(error: incus::Error, workload: &str) -> Box<dyn Error> {
    if !error.is_guest_silent() {
        return error.into();
    }
    format!(
        "no incus-agent answers in the virtual machine {workload}. If its image has one, wait until it has booted. \
         Otherwise use SSH, or `incus console {workload}`"
    )
    .into()
}

fn no_workload(app: &str, record: &AppRecord) -> String {
    match &record.rollout_record.failure {
        Some(failure) => format!(
            "app {app} has no workload to use. The app's last rollout failed: {}",
            failure.error
        ),
        None => format!("app {app} has no workload to use. `homelabctl status {app}` says why"),
    }
}
