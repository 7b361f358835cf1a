//! The only part of the agent that changes Podman. It runs one pass after the other, and never interrupts a call.

mod history;
mod tend;

use core::time::Duration;
use std::env::consts::ARCH;

use domain_devices::config::Config;
use domain_devices::desired::Desired;
use domain_devices::history::History;
use domain_devices::pass::{self, Observed, Step};
use domain_devices::progress::{Progress, TRIAL_INTERVAL};
use domain_devices::status::{Phase, Status};
use domain_devices::{unused, volumes};
use domain_spec::value::moment::Moment;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::download::Downloader;
use crate::network::NetworkWatch;
use crate::podman::Podman;
use crate::preflight::{self, Prepared, Pulled};
use crate::{VERSION, files};

/// How long the first pass waits for a document. Without one, it starts the containers that Podman has.
const FIRST_READ: Duration = Duration::from_secs(8);

pub(crate) struct Worker {
    podman: Podman,
    /// The pause between two passes while nothing is pending.
    idle: Duration,
    latest: watch::Receiver<Desired>,
    is_stopping: watch::Receiver<bool>,
    /// The input of the current pass.
    declared: Desired,
    /// The same, with the last healthy version of each app that was rolled back.
    desired: Desired,
    /// `None` until Podman has answered.
    history: Option<History>,
    observed: Vec<Observed>,
    progress: Progress,
    downloader: Downloader,
    network: NetworkWatch,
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
            declared: Desired::default(),
            desired: Desired::default(),
            history: None,
            observed: Vec::new(),
            progress: Progress::default(),
            downloader: Downloader::default(),
            network: NetworkWatch::load(),
            started: Instant::now(),
        }
    }

    pub(crate) async fn run(mut self, published: &watch::Sender<Option<Status>>) {
        let _ = timeout(FIRST_READ, self.latest.changed()).await;
        while !*self.is_stopping.borrow() {
            let desired = self.latest.borrow_and_update().clone();
            self.progress.advance(&self.declared, &desired);
            self.desired.clone_from(&desired);
            self.declared = desired;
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
            refused: self.desired.refused.clone(),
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
        let is_rolling_back = self.update_history(&mut status).await;
        status.undeclared_volumes = volumes::undeclared(&self.desired, &self.observed);
        match self.podman.dangling_volumes().await {
            Ok(dangling) => status.unused_volumes = unused::find(&dangling, &status.apps),
            Err(error) => status.problems.push(error),
        }
        let now = self.now();
        let idle = if is_rolling_back {
            Duration::ZERO
        } else {
            self.idle
        };
        let mut pause = self.progress.pause(idle, now);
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
        let history = match &self.history {
            Some(history) => history,
            None => self.history.insert(self.podman.load().await?),
        };
        self.desired = history.in_effect(&self.declared);
        if self.network.refresh(&self.podman, &self.observed).await {
            self.observed = self.podman.list().await?;
        }
        let mut saved = Ok(());
        if self.desired.revision.is_some() {
            saved = self.podman.save(&self.desired.checkpoint).await;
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
                let mut pulled = Pulled::new();
                let result = self.converge(&app, saved.clone(), &mut pulled).await;
                self.history.get_or_insert_default().pulled.extend(pulled);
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

    /// Returns whether the app has needed a step. A new version starts only if the checkpoint is `saved`.
    async fn converge(
        &self,
        app: &str,
        saved: Result<(), String>,
        pulled: &mut Pulled,
    ) -> Result<bool, String> {
        if self.desired.must_remove(app) {
            self.execute(app, &pass::removal(app, &self.observed), &Prepared::new())
                .await?;
            self.podman.remove_network(app).await;
            return Ok(true);
        }
        let Some(spec) = self.desired.spec(app) else {
            return Ok(false);
        };
        let steps = pass::converge(app, spec, &self.declared, &self.observed)?;
        if !steps.is_empty() {
            saved?;
            let prepared =
                preflight::run(&self.podman, app, spec, &steps, &self.observed, pulled).await?;
            self.execute(app, &steps, &prepared).await?;
        }
        Ok(!steps.is_empty())
    }

    async fn execute(
        &self,
        app: &str,
        steps: &[Step<'_>],
        prepared: &Prepared<'_>,
    ) -> Result<(), String> {
        for step in steps {
            let is_stopping = *self.is_stopping.borrow();
            if step.is_cancelled(app, &self.declared, &self.latest.borrow(), is_stopping) {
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
                    self.podman
                        .create(app, name, container, &prepared[name])
                        .await?;
                }
                Step::Start(name) => self.podman.start(name).await?,
                Step::Inspect(name) => self.podman.inspect(name).await?,
            }
        }
        Ok(())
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
