//! Executes the tasks that `domain_automation::agent` has chosen, and writes the agent's own state to the cluster.

pub mod firewall;
mod restart;
mod start;

use core::time::Duration;
use std::sync::Arc;

use domain_automation::agent::order::Task;
use domain_automation::agent::schedule::Action;
use domain_fleet::observation::Workload;
use domain_fleet::store::Progress;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::agent::{VERSION, VERSION_KEY};
use domain_spec::app::key;
use domain_workloads::rollout::policy::Scope;
use incus::instance;
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use crate::context::acting::Acting;
use crate::context::deadline::Deadline;
use crate::context::{Actor, Context};
use crate::error::{Error, StoreError};
use crate::member::{self, Changes};
use crate::protection::moves;
use crate::rollout::resume::resume_within;
use crate::rollout::{self, Rollout};
use crate::store::{AppRecord, note};
use crate::{clock, hosts, needs, protection, reboot, update};

/// The timeout of one attempt at a task, to which the app's `healthy_deadline` is added. A timed-out task is retried.
const ATTEMPT_TIME: Duration = Duration::from_secs(30 * 60);

/// Runs one task of the agent. The result says when to run the task again. `backoff` is the delay after a failure.
pub async fn run_task(
    cluster: Cluster,
    acting: Acting,
    task: Task,
    backoff: Duration,
    stop: CancellationToken,
) -> Action {
    let requeue = task.requeue(backoff);
    let changes = Arc::clone(&acting.member_changes);
    let deadline = match &task {
        Task::Note { record, .. }
        | Task::Start { record, .. }
        | Task::Resume { record, .. }
        | Task::Restart { record, .. }
        | Task::Update { record, .. } => attempt_deadline(Some(record), stop),
        Task::Move { .. } | Task::Protect { .. } => Deadline::new(stop, moves::TIMEOUT),
        Task::Join(_) | Task::ContinueReboot | Task::Run(_) => Deadline::new(stop, Duration::MAX),
        _ => attempt_deadline(None, stop),
    };
    let context = Context {
        actor: Actor::Agent(Box::new(acting)),
        ..Context::new(&cluster, &deadline)
    };
    match execute(&context, &changes, task, backoff).await {
        Ok(()) => requeue.on_success,
        Err(message) => {
            tracing::warn!("{message}");
            requeue.on_failure
        }
    }
}

/// Executes a task. The error is a line for the log.
async fn execute(
    context: &Context,
    changes: &Changes,
    task: Task,
    backoff: Duration,
) -> Result<(), String> {
    let (result, doing) = match task {
        Task::Note {
            record,
            rollout_record,
        } => (
            note(context, &record, *rollout_record).await,
            "writing a rollout record".to_owned(),
        ),
        Task::Start { record, workloads } => (
            Box::pin(start::run(context, &record, &workloads)).await,
            format!("could not start {}", workloads.join(", ")),
        ),
        Task::Resume { record, scope } => {
            resume(context, &record, scope, backoff).await;
            return Ok(());
        }
        Task::Restart {
            record,
            rollout_record,
            workload,
            grace,
        } => (
            Box::pin(restart::run(
                context,
                &record,
                *rollout_record,
                &workload,
                grace,
            ))
            .await,
            format!("could not restart {workload}"),
        ),
        Task::DeleteHookRunner(name) => (
            Box::pin(crate::networking::hooks::delete_runner(
                &context.cluster,
                &name,
            ))
            .await,
            format!("deleting {name}"),
        ),
        Task::Move { unit } => (
            Box::pin(moves::take_over(context, &unit)).await,
            format!("moving {unit}"),
        ),
        Task::RecoverStack(recovery) => (
            Box::pin(crate::recovery::recover_stack(context, &recovery)).await,
            format!("recovering stack {}", recovery.stack),
        ),
        Task::Protect { unit, duty } => (
            protection::run(context, &unit, &duty).await,
            format!("protecting the data of {unit}"),
        ),
        Task::CheckCopies => (
            Box::pin(protection::catalog::forget_lost_copies(context)).await,
            "checking the copies".to_owned(),
        ),
        Task::Collect => (
            Box::pin(protection::collector::run(context, clock::now())).await,
            "deleting retired volumes".to_owned(),
        ),
        Task::SetAutostart(changes) => (
            Box::pin(protection::autostart::set_and_record(context, &changes)).await,
            "changing the autostart".to_owned(),
        ),
        Task::Join(join) => (
            Box::pin(member::pending::run(context, changes, &join)).await,
            format!("joining {}", join.member),
        ),
        Task::BeginReboot => (
            Box::pin(reboot::begin_where_needed(context)).await,
            "asking the members whether they need a reboot".to_owned(),
        ),
        Task::ContinueReboot => {
            return Box::pin(reboot::take_over(context))
                .await
                .map_err(|error| error.to_string());
        }
        Task::EndShutdown(marks) => (
            crate::shutdown::end(context, &marks).await,
            "ending the shutdown of the site".to_owned(),
        ),
        Task::LookUp(lookups) => (
            Box::pin(update::look_up(context, &lookups)).await,
            "looking up images".to_owned(),
        ),
        Task::Update { record, step } => (
            Box::pin(update::run(context, &record, step)).await,
            "updating an app".to_owned(),
        ),
        Task::Run(job) => {
            return Box::pin(crate::job::attend(context, &job))
                .await
                .map_err(|error| error.to_string());
        }
        Task::Log { events } => {
            for event in events {
                crate::store::history::add(&context.cluster, event).await;
            }
            return Ok(());
        }
        Task::SyncNames(network) => (
            Box::pin(hosts::sync(context, hosts::Scope::Network(&network))).await,
            format!("private network {network}"),
        ),
        Task::CheckNetwork(network) => (
            Box::pin(crate::networking::private_network::probe::check(
                context, &network,
            ))
            .await,
            format!("checking the private network {network}"),
        ),
        Task::SyncHosts { stack } => (
            Box::pin(hosts::sync(context, hosts::Scope::Stack(&stack))).await,
            format!("stack {stack}"),
        ),
    };
    result.map_err(|error| match error {
        // Replace this error's own message, which mentions an apply.
        Error::Stopped { .. } => format!("{doing}: the agent has cancelled it"),
        _ => format!("{doing}: {}", error.describe()),
    })
}

async fn note(
    context: &Context,
    record: &AppRecord,
    rollout_record: RolloutRecord,
) -> Result<(), Error> {
    match record.spec() {
        Some(spec) => {
            Rollout::new(context, spec, record)
                .record(rollout_record)
                .await
        }
        None => Ok(()),
    }
}

/// Continues a rollout, and writes its result into the status of the app.
#[tracing::instrument(name = "app", level = "error", skip_all, fields(name = record.spec().map(|spec| tracing::field::display(&spec.name))))]
async fn resume(context: &Context, record: &AppRecord, scope: Scope, backoff: Duration) {
    let Some(spec) = record.spec() else { return };
    needs::until_ready(context, record, &[]).await;
    let result = Box::pin(resume_within(context, &spec.name, record, scope)).await;
    if !context.deadline.stop.is_cancelled() {
        let next_attempt = Some(clock::now().plus(backoff));
        rollout::write_status(
            &context.cluster,
            &spec.name,
            record,
            result.err().as_ref(),
            next_attempt,
        )
        .await;
    }
}

/// Creates and starts the missing agents at a user's request. If the last upgrade of the agents has failed, the new
/// agents use the last image that was rolled out successfully.
pub async fn deploy(cluster: &Cluster, app: &str, record: &AppRecord) -> Result<(), Error> {
    let scope = match (record.progress(), record.last_good()) {
        (Progress::Failed(_), Some(_)) => Scope::Repairs,
        _ => Scope::Declared,
    };
    let context = &Context::new(
        cluster,
        &attempt_deadline(Some(record), CancellationToken::new()),
    );
    match Box::pin(resume_within(context, app, record, scope)).await {
        // One of the new agents has already taken over the rollout.
        Err(Error::Store(StoreError::RecordTaken { .. })) => Ok(()),
        result => result,
    }
}

fn attempt_deadline(record: Option<&AppRecord>, stop: CancellationToken) -> Deadline {
    let deadline = record
        .and_then(AppRecord::spec)
        .map(|spec| spec.health.healthy_deadline);
    Deadline::new(
        stop,
        ATTEMPT_TIME.saturating_add(deadline.unwrap_or_default()),
    )
}

/// Records in the agent's instance config that the agent has read the cluster since startup. Also records its version.
pub async fn mark_ready(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    set_keys(
        cluster,
        own,
        &[(key::READY, &own.started_at), (VERSION_KEY, VERSION)],
    )
    .await
}

/// Sets config keys of the agent's own instance. An empty value removes a key.
pub async fn set_keys(
    cluster: &Cluster,
    own: &Workload,
    keys: &[(&str, &str)],
) -> Result<(), Error> {
    let keys = keys
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let request = instance::patch_config(
        &cluster.project,
        &own.name,
        &keys.collect(),
        &own.description,
    );
    Ok(cluster.client.send(request).await?)
}

/// Deletes the profiles of expired holds and runs.
pub async fn delete_expired(cluster: &Cluster, profiles: &[String]) -> Result<(), Error> {
    for name in profiles {
        note::delete_profile(cluster, name).await?;
    }
    Ok(())
}
