//! Starts and stops the clients of an app's network. A client is an app with `network_of`, and the owner is the app
//! that it names. `domain_workloads::networking::shared` explains the config keys.

use domain_fleet::observation::attachment::Attachment;
use domain_fleet::observation::{Probe, Workload};
use domain_fleet::store::Progress;
use domain_spec::app::AppSpec;
use domain_workloads::networking::shared;
use domain_workloads::power::is_up;
use domain_workloads::rollout::PROBE_INTERVAL;
use domain_workloads::rollout::events::record_stops;
use domain_workloads::rollout::grace::grace_period;
use domain_workloads::rollout::policy::Scope;
use domain_workloads::rollout::step::Step;
use futures_util::future::{BoxFuture, join_all};
use incus::file::{self, Content};
use incus::instance;
use tokio::time::{Instant, sleep};

use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::health::{self, ProbeTarget};
use crate::networking::edit_config;
use crate::rollout::resume::resume_within;
use crate::rollout::{Rollout, write_status};
use crate::snapshot::read_basic;
use crate::{clock, store, workload};

const MAX_RESOLVER_SIZE: usize = 16 << 10;

/// Runs `start`. If the workload is a client, first waits until its owner is healthy, and joins that network.
pub(crate) async fn around_start(
    fence: &Fence<'_>,
    spec: &AppSpec,
    name: &str,
    start: BoxFuture<'_, Result<(), Error>>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    // Go by the instance's config, not by `spec`, because a rollback starts the workload of an earlier spec.
    let was_client = async || {
        Ok::<_, Error>(
            store::known_fleet(cluster)
                .await?
                .apps
                .get(&spec.name)
                .is_some_and(|one| one.network_of().is_some()),
        )
    };
    if spec.networking.network_of.is_none() && !was_client().await? {
        return start.await;
    }
    let instance = cluster
        .client
        .send(instance::get(&cluster.project, name))
        .await?;
    let Some(Attachment { app, .. }) = instance.config.as_ref().and_then(Attachment::of) else {
        return start.await;
    };
    let owner = until_healthy(fence.context, &app).await?;
    let resolver = resolver(fence.context, &owner.name).await?;
    edit_config(fence, name, |_, config| {
        shared::before_start(spec, config, &cluster.project, &owner.name, &resolver)
    })
    .await?;
    let started = start.await;
    let has_started = started.is_ok();
    let finish = || {
        edit_config(fence, name, |instance, config| {
            let attachment = Attachment {
                app: app.clone(),
                owner: owner.name.clone(),
                owner_started_at: owner.started_at.clone(),
                started_at: instance.last_used_at.clone(),
            };
            shared::after_start(config, has_started.then_some(&attachment))
        })
    };
    started.and(retry_transient(finish).await)
}

/// Waits until the owner `app` is healthy, and returns its workload. Runs the health check here, because after a boot
/// nothing else has run it yet.
async fn until_healthy(context: &Context, app: &str) -> Result<Workload, Error> {
    let (cluster, began, mut healthy) = (&context.cluster, Instant::now(), None);
    loop {
        let snapshot = retry_transient(|| read_basic(cluster)).await?;
        let (record, seen) = (snapshot.fleet.app(app), snapshot.app(app));
        let fail = |why: &str| {
            Error::refused(format!(
                "it uses the network of app {app}, which {why}. Run `homelabctl status {app}`"
            ))
        };
        let workload = shared::running(&record, &seen).ok_or_else(|| fail("doesn't run"))?;
        let spec = record
            .live_specs()
            .min_by_key(|spec| spec.hash() != workload.spec)
            .ok_or_else(|| fail("has no readable spec"))?;
        let target = ProbeTarget::new(spec, workload, &seen).inside();
        let secrets = record.secrets_of(spec).cloned().unwrap_or_default();
        let probe = health::probe(
            cluster,
            context.dialer(),
            &target,
            &spec.effective_check(),
            &secrets,
        )
        .await;
        healthy
            .take_if(|(start, _)| *start != workload.started_at || probe != Some(Probe::Healthy));
        if probe == Some(Probe::Healthy) {
            let (_, since) = healthy.get_or_insert((workload.started_at.clone(), Instant::now()));
            if shared::is_proven(&record, workload)
                || since.elapsed() >= spec.health.min_healthy_time
            {
                return Ok(workload.clone());
            }
        }
        if began.elapsed() >= spec.health.healthy_deadline {
            return Err(fail("is not healthy"));
        }
        sleep(PROBE_INTERVAL).await;
    }
}

/// Reads the resolv.conf of a workload. Treats anything but a regular file as empty.
async fn resolver(context: &Context, workload: &str) -> Result<String, Error> {
    let request = file::get(&context.cluster.project, workload, "/etc/resolv.conf")
        .with_size_limit(MAX_RESOLVER_SIZE);
    match context
        .cluster
        .client
        .send(request)
        .await
        .map(|file| file.content)
    {
        Ok(Content::Regular(bytes)) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(String::new()),
    }
}

/// Stops the clients that use the network of the workload `owner`. Records each stop, so that the agent may start them
/// again.
pub(crate) fn stop_clients<'a>(
    fence: &'a Fence<'a>,
    owner: &'a str,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let known = store::known_fleet(fence.cluster()).await?;
        if !known.network_owners().any(|app| {
            owner.starts_with(app)
                || known
                    .apps
                    .get(app)
                    .is_some_and(|one| one.rollout_record.by_name(owner).is_some())
        }) {
            return Ok(());
        }
        let snapshot = read_basic(fence.cluster()).await?;
        let mut stops = Vec::new();
        for (app, record) in &snapshot.fleet.apps {
            let Some(spec) = record.spec().filter(|_| record.network_of().is_some()) else {
                continue;
            };
            let observation = snapshot.app(app);
            for workload in &observation.workloads {
                let attachment = observation
                    .nics
                    .get(&workload.name)
                    .and_then(|nics| nics.attachment.as_ref());
                if !is_up(workload) || attachment.is_none_or(|one| one.owner != owner) {
                    continue;
                }
                let (name, grace) = (
                    workload.name.clone(),
                    grace_period(spec, &observation, workload),
                );
                let step = Step::Stop {
                    place: workload.place.clone(),
                    generation: workload.generation,
                    name: name.clone(),
                    grace,
                };
                let mut rollout_record = record.current_record();
                record_stops(&mut rollout_record, &[step], &observation, clock::now());
                fence.check_now().await?;
                match Rollout::new(fence.context, spec, record)
                    .record(rollout_record)
                    .await
                {
                    // Report a plain refusal: only the client was taken over, so the owner's rollout should retry this
                    // step.
                    Err(error) if error.is_overtaken() => {
                        return Err(Error::refused(format!(
                            "another process is changing app {app}, which must stop first"
                        )));
                    }
                    recorded => recorded?,
                }
                stops.push(async move { workload::stop(fence, &name, grace).await.map(drop) });
            }
        }
        join_all(stops).await.into_iter().collect()
    })
}

/// Starts the clients of `owner` after its rollout. If a client fails, the error goes into that client's status.
pub(crate) fn resume_clients<'a>(
    context: &'a Context,
    owner: &'a str,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let cluster = &context.cluster;
        // The agent skips this, because it has a separate task for each client.
        if context.agent().is_some()
            || store::known_fleet(cluster)
                .await?
                .network_clients(owner)
                .next()
                .is_none()
        {
            return Ok(());
        }
        let snapshot = retry_transient(|| read_basic(cluster)).await?;
        if shared::running(&snapshot.fleet.app(owner), &snapshot.app(owner)).is_none() {
            return Ok(());
        }
        let mut resumed = Vec::new();
        for (app, record) in snapshot.fleet.network_clients(owner) {
            let scope = match record.progress() {
                _ if record.is_destroyed() || snapshot.fleet.is_changing(app) => continue,
                Progress::Done => Scope::Declared,
                _ => Scope::Repairs,
            };
            resumed.push(async move {
                if let Err(error) = Box::pin(resume_within(context, app, record, scope)).await {
                    write_status(cluster, app, record, Some(&error), None).await;
                }
            });
        }
        join_all(resumed).await;
        Ok(())
    })
}
