//! The only part of the agent that changes Podman. It runs one pass after the other, and never interrupts a call.

use core::time::Duration;
use std::env::consts::ARCH;

use domain::app::spec::Health;
use domain::device::config::Config;
use domain::device::desired::Desired;
use domain::device::pass::{self, Observed, State, Step};
use domain::device::progress::{Progress, TRIAL_INTERVAL};
use domain::device::status::{Phase, Status};
use domain::value::moment::Moment;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::download::Downloader;
use crate::podman::Podman;
use crate::{VERSION, check, files};

/// How long the first pass waits for a document. Without one, it starts the containers that Podman has.
const FIRST_READ: Duration = Duration::from_secs(8);

pub(crate) struct Worker {
    podman: Podman,
    /// The pause between two passes while nothing is pending.
    idle: Duration,
    latest: watch::Receiver<Desired>,
    is_stopping: watch::Receiver<bool>,
    /// The input of the current pass.
    desired: Desired,
    observed: Vec<Observed>,
    progress: Progress,
    downloader: Downloader,
    started: Instant,
}

impl Worker {
    pub(crate) fn new(
        config: &Config,
        latest: watch::Receiver<Desired>,
        is_stopping: watch::Receiver<bool>,
    ) -> Self {
        Self {
            podman: Podman::new(config),
            idle: config.resync_interval / 2,
            latest,
            is_stopping,
            desired: Desired::default(),
            observed: Vec::new(),
            progress: Progress::default(),
            downloader: Downloader::default(),
            started: Instant::now(),
        }
    }

    pub(crate) async fn run(mut self, published: &watch::Sender<Option<Status>>) {
        let _ = timeout(FIRST_READ, self.latest.changed()).await;
        while !*self.is_stopping.borrow() {
            let desired = self.latest.borrow_and_update().clone();
            self.progress.advance(&self.desired, &desired);
            self.desired = desired;
            let (status, pause) = self.pass().await;
            // A result that a newer document has overtaken is not published.
            if !self.is_overtaken() {
                published.send_if_modified(|last| {
                    last.replace(status.clone()).as_ref() != Some(&status)
                });
            }
            tokio::select! {
                () = sleep(pause) => {}
                _ = self.latest.changed() => {}
                _ = self.is_stopping.changed() => {}
            }
        }
    }

    /// Returns the status, and the pause until the next pass.
    async fn pass(&mut self) -> (Status, Duration) {
        let mut status = Status {
            version: VERSION.to_owned(),
            architecture: ARCH.to_owned(),
            revision: self.desired.revision,
            problems: self.desired.problems.clone(),
            ..Status::default()
        };
        if let Err(error) = self.reconcile().await {
            for app in Vec::from_iter(self.desired.apps.keys().cloned()) {
                if self.progress.is_due(&app, self.now()) {
                    self.record(&app, Err(error.clone()));
                }
            }
            status.problems.push(error);
            status.apps = self.progress.reports(&self.desired, &self.observed);
            return (status, TRIAL_INTERVAL);
        }
        status.apps = self.progress.reports(&self.desired, &self.observed);
        let now = self.now();
        let mut pause = self.progress.pause(self.idle, now);
        if let Some(upgrade) = self
            .desired
            .upgrade
            .as_ref()
            .filter(|_| !self.is_overtaken())
        {
            let report = status
                .agent
                .insert(self.downloader.advance(&self.podman, upgrade, now).await);
            if report.condition.phase != Phase::Serving && !report.condition.is_persistent {
                pause = pause.min(TRIAL_INTERVAL);
            }
        }
        (status, pause)
    }

    /// Fails only if Podman doesn't list its containers.
    async fn reconcile(&mut self) -> Result<(), String> {
        self.observed = self.podman.list().await?;
        if self.desired.revision.is_some() {
            // Only the updater needs the file.
            let _ = std::fs::File::create(files::READY);
        }
        // Removals come first, because they may free a name or a port.
        let leftovers = pass::leftovers(&self.desired, &self.observed)
            .into_iter()
            .map(str::to_owned);
        for app in Vec::from_iter(leftovers.chain(self.desired.apps.keys().cloned())) {
            if self.is_overtaken() {
                return Ok(());
            }
            if self.progress.is_due(&app, self.now()) {
                let result = self.converge(&app).await;
                let has_changed = result != Ok(false);
                self.record(&app, result.map(drop));
                if has_changed {
                    self.observed = self.podman.list().await?;
                }
            }
        }
        self.progress.retain(&self.desired, &self.observed);
        if !self.is_overtaken() {
            self.tend().await;
        }
        Ok(())
    }

    /// Returns whether the app has needed a step.
    async fn converge(&self, app: &str) -> Result<bool, String> {
        if self.desired.must_remove(app) {
            self.execute(app, &pass::removal(app, &self.observed))
                .await?;
            self.podman.remove_network(app).await;
            return Ok(true);
        }
        let Some(spec) = self.desired.spec(app) else {
            return Ok(false);
        };
        let steps = pass::converge(app, spec, &self.desired, &self.observed)?;
        if !steps.is_empty() {
            check::preflight(&self.podman, app, spec, &self.observed).await?;
            self.execute(app, &steps).await?;
        }
        Ok(!steps.is_empty())
    }

    async fn execute(&self, app: &str, steps: &[Step<'_>]) -> Result<(), String> {
        for step in steps {
            let is_stopping = *self.is_stopping.borrow();
            if step.is_cancelled(app, &self.desired, &self.latest.borrow(), is_stopping) {
                break;
            }
            match *step {
                Step::Stop(container) => {
                    tracing::info!("app {app}: stopping container {}", container.name);
                    self.podman.stop(container).await?;
                }
                Step::Remove(container) => self.podman.remove(&container.id).await?,
                Step::Create(name, container) => {
                    tracing::info!(
                        "app {app}: creating container {name} from {}",
                        container.image.name
                    );
                    self.podman.create(app, name, container).await?;
                }
                Step::Start(name) => self.podman.start(name).await?,
                Step::Inspect(name) => self.podman.inspect(name).await?,
            }
        }
        Ok(())
    }

    /// Checks the health of our containers, and starts those again that have exited. That needs no document.
    async fn tend(&mut self) {
        let unknown = Health::default();
        for container in &self.observed {
            let Some(app) = container.app.as_deref() else {
                continue;
            };
            if container.state == State::Created || self.desired.must_remove(app) {
                continue;
            }
            let spec = self.desired.spec(app);
            // The secrets of another revision are unknown, so only the output of a current container can be redacted.
            let declared = spec.and_then(|spec| Some((spec, container.declaration(spec)?)));
            let result = match (declared, container.state) {
                (Some((_, declared)), State::Running) => {
                    check::health(&self.podman, &container.id, declared).await
                }
                (Some(_), _) => match self.podman.last_output(&container.id).await {
                    output if output.is_empty() => Ok(()),
                    output => Err(format!("; its last output:\n{output}")),
                },
                (None, _) => Ok(()),
            };
            let result =
                result.map_err(|text| spec.map_or_else(String::new, |spec| spec.redact(&text)));
            let (health, now) = (
                declared.map_or(&unknown, |(_, declared)| &declared.health),
                self.now(),
            );
            if self.progress.observe(container, health, result, now) {
                tracing::info!("app {app}: starting container {} again", container.name);
                // `podman network prune` removes the network of a stopped container.
                let network = self.podman.create_network(app).await;
                if let Err(error) = network.and(self.podman.start(&container.name).await) {
                    let error = spec.map_or(error.clone(), |spec| spec.redact(&error));
                    tracing::warn!("app {app}: {error}");
                    self.progress.record_failed_start(container, &error, now);
                }
            }
        }
    }

    fn record(&mut self, app: &str, result: Result<(), String>) {
        let result = result.map_err(|error| {
            self.desired
                .spec(app)
                .map_or(error.clone(), |spec| spec.redact(&error))
        });
        if let Err(error) = &result {
            tracing::warn!("app {app}: {error}");
        }
        self.progress.record_attempt(app, result, self.now());
    }

    fn is_overtaken(&self) -> bool {
        self.latest.borrow().revision != self.desired.revision || *self.is_stopping.borrow()
    }

    fn now(&self) -> Moment {
        Moment(0).plus(self.started.elapsed())
    }
}
