//! Creates the copies of the apps in a restore test, and checks their health until they have passed or failed.

use core::time::Duration;

use domain_fleet::observation::Probe;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::Scratch;
use domain_protection::backup::location::RepositoryAccess;
use domain_protection::restore_test::{
    Sandbox, Sighting, TestApp, Trial, Verdict, judge_network_check, network_check,
};
use domain_spec::app::secret::redact;
use domain_workloads::networking::hosts_file::stack_lines;
use domain_workloads::render::Rendered;
use domain_workloads::root_disk::Settings;
use incus::instance::{self, InstancePost, Source};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, on};
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::health::{self, ProbeTarget};
use crate::protection::fetch;
use crate::protection::restic::{Container, Restic};
use crate::rollout::execute;
use crate::volume::{Location, root_disk};
use crate::{hosts, logs};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The copy of an app during its trial.
struct Candidate {
    app: TestApp,
    trial: Trial,
    sighting: Sighting,
    /// Why its last start failed. Incus also reports a failed start if the program exits at once.
    start_error: Option<String>,
    /// Its output from before the last restart, saved because a start clears the console.
    earlier_output: String,
}

pub(super) async fn start_and_check(fence: &Fence<'_>, sandbox: &Sandbox<'_>) -> Result<(), Error> {
    let (unit, deadline) = (&sandbox.plan.unit, &fence.context.deadline);
    let mut candidates = Vec::new();
    for app in sandbox.apps() {
        deadline.check(unit.name(), "being tested")?;
        Box::pin(create(fence, sandbox, &app)).await?;
        candidates.push(Candidate {
            app,
            trial: Trial::default(),
            sighting: Sighting::Exited,
            start_error: None,
            earlier_output: String::new(),
        });
    }
    let mut prober = None;
    if candidates
        .iter()
        .any(|one| one.app.spec.health.check.port().is_some())
    {
        let mut container = Container::new(
            fence,
            sandbox.site,
            unit,
            (Scratch::KEY, sandbox.plan.copy.id.clone()),
        );
        container.nic = Some(sandbox.nic());
        container.access = RepositoryAccess::None;
        prober = Some(container.start().await?);
    }
    for candidate in &mut candidates {
        candidate.start(fence).await;
    }
    let began = Instant::now();
    loop {
        let (mut verdicts, mut earlier) = (Vec::new(), Vec::new());
        for candidate in &mut candidates {
            candidate.sighting =
                retry_transient(|| look(fence, &candidate.app, prober.as_ref())).await?;
            candidate.trial.wait_for(&earlier, began.elapsed());
            earlier.push(candidate.sighting.clone());
            verdicts.push(candidate.trial.judge(
                &candidate.app.spec.health,
                &candidate.sighting,
                began.elapsed(),
            ));
        }
        if verdicts.contains(&Verdict::Failed) {
            return Err(Error::refused(
                describe_failure(fence.cluster(), &candidates, &verdicts).await,
            ));
        }
        if verdicts.iter().all(|verdict| *verdict == Verdict::Passed) {
            return Ok(());
        }
        for (candidate, verdict) in candidates.iter_mut().zip(verdicts) {
            if verdict == Verdict::Restart {
                candidate.restart(fence).await;
            }
        }
        deadline
            .wait_for(unit.name(), "being tested", sleep(CHECK_INTERVAL))
            .await?;
    }
}

async fn create(fence: &Fence<'_>, sandbox: &Sandbox<'_>, app: &TestApp) -> Result<(), Error> {
    let (name, rendered) = (&app.instance, &app.rendered);
    if let Some((pool, volume)) = &app.root_disk {
        let Rendered {
            description,
            config,
            devices,
            profiles,
            ..
        } = rendered.clone();
        let at = Location {
            pool,
            name: volume,
            member: None,
        };
        root_disk::attach(
            fence,
            at,
            name,
            app.spec.workload.kind,
            &Settings::new(description, config, devices, profiles),
        )
        .await?;
    } else {
        let image = fetch::image(fence.context, sandbox.site, &app.app, &app.spec).await?;
        let post = InstancePost {
            r#type: app.spec.workload.kind.instance_type().to_owned(),
            description: rendered.description.clone(),
            config: rendered.config.clone(),
            devices: rendered.devices.clone(),
            profiles: rendered.profiles.clone(),
            ..InstancePost::new(name, Source::Fingerprint(image.fingerprint.clone()))
        };
        fence
            .finish(on(
                instance::create(&fence.cluster().project, &post),
                &sandbox.plan.copy.to,
            ))
            .await?;
    }
    execute::provision(fence, &app.spec, &app.context, name, &rendered.files).await?;
    if let Some(path) = app.hosts_path {
        hosts::update(fence, name, path, &stack_lines(&sandbox.names())).await?;
    }
    Ok(())
}

async fn look(
    fence: &Fence<'_>,
    app: &TestApp,
    prober: Option<&Restic<'_>>,
) -> Result<Sighting, Error> {
    let (cluster, check) = (fence.cluster(), app.spec.effective_check());
    let instance = cluster
        .client
        .send(instance::get(&cluster.project, &app.instance))
        .await?;
    if instance.status == "Stopped" {
        return Ok(Sighting::Exited);
    }
    if let Some((prober, command)) = prober.zip(network_check(&check, app.address)) {
        let outcome = prober.run_tool(command).await?;
        return Ok(judge_network_check(
            &check,
            outcome.return_code,
            &outcome.stderr,
        ));
    }
    let target = ProbeTarget::of_instance(&app.spec, instance);
    Ok(
        match Box::pin(health::probe(
            cluster,
            fence.context.dialer(),
            &target,
            &check,
            &app.context.secrets,
        ))
        .await
        {
            Some(Probe::Healthy) => Sighting::Healthy,
            Some(Probe::Unhealthy(why) | Probe::Unfit(why)) => Sighting::Unhealthy(why),
            None => Sighting::Unhealthy("Incus doesn't answer".to_owned()),
        },
    )
}

/// Describes the apps that have not passed, in the order of their start. So the cause usually comes first.
async fn describe_failure(
    cluster: &Cluster,
    candidates: &[Candidate],
    verdicts: &[Verdict],
) -> String {
    let mut reasons = Vec::new();
    for (candidate, verdict) in candidates.iter().zip(verdicts) {
        let Candidate {
            app,
            sighting,
            start_error,
            trial,
            ..
        } = candidate;
        if *verdict == Verdict::Passed || *sighting == Sighting::Healthy && !trial.has_restarted() {
            continue;
        }
        let output = candidate.last_output(cluster).await;
        let why = match (sighting, start_error) {
            (Sighting::Unhealthy(why), _) => format!("isn't healthy: {why}"),
            (_, Some(error)) if output.is_empty() => format!("doesn't start: {error}"),
            _ => "keeps exiting".to_owned(),
        };
        let quote = if output.is_empty() {
            output
        } else {
            format!("; its last output:\n{output}")
        };
        reasons.push(format!("the copy of app {} {why}{quote}", app.app));
    }
    reasons.join("\n")
}

impl Candidate {
    async fn start(&mut self, fence: &Fence<'_>) {
        let app = &self.app;
        self.start_error =
            execute::start_with_shares(fence, &app.spec, &app.context.secrets, &app.instance)
                .await
                .err()
                .map(|error| error.describe());
    }

    async fn restart(&mut self, fence: &Fence<'_>) {
        self.earlier_output = self.last_output(fence.cluster()).await;
        self.start(fence).await;
    }

    /// Returns the end of the output, without secrets. It includes the previous run if the current one may not have
    /// reached its error yet.
    async fn last_output(&self, cluster: &Cluster) -> String {
        let request = instance::console_log(&cluster.project, &self.app.instance);
        let console = cluster.client.send(request).await.unwrap_or_default();
        let current = logs::tail(&redact(&console, &self.app.context.secrets));
        if self.sighting == Sighting::Exited && !current.is_empty() {
            current
        } else {
            logs::tail(&format!("{}\n{current}", self.earlier_output))
        }
    }
}
