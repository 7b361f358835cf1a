//! Stops, starts and restarts apps. `domain_workloads::power` makes the decisions.

pub mod first_stop;
pub mod together;

use domain_fleet::store::entry::Entry;
use domain_fleet::store::history::EventKind;
use domain_fleet::unit::Unit;
use domain_protection::autostart;
use domain_spec::app::AppSpec;
use domain_workloads::power::{Action, Skipped};

use super::ApplyRequest;
use super::apply_for;
use super::follow;
use super::publish::{Purpose, can_leave_to_agent};
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::rollout::resume::resume;
use crate::snapshot::{Snapshot, read_basic};
use crate::store::{self, AppRecord, Fleet, history, run};
use crate::{admission, protection, rollout};

/// Returns the revision that `action` would publish, and changes nothing.
pub fn plan(
    context: &Context,
    snapshot: &Snapshot,
    app: &str,
    action: Action,
) -> Result<Entry, Error> {
    let cluster = &context.cluster;
    let entry = action
        .revision(
            &snapshot.fleet,
            app,
            &snapshot.app(app),
            &context.author(),
            &cluster.run_id,
        )
        .map_err(Error::refused)?;
    admission::check_may_change(cluster, &snapshot.fleet.app(app), app)?;
    Ok(entry)
}

/// Performs `action`, and waits until the app is stopped or healthy. Returns the workloads that it couldn't reach or
/// start.
pub async fn run(context: &Context, app: &str, action: Action) -> Result<Skipped, Error> {
    let cluster = &context.cluster;
    let snapshot = retry_transient(|| read_basic(cluster)).await?;
    let (entry, before) = (
        plan(context, &snapshot, app, action)?,
        snapshot.fleet.app(app),
    );
    if let Some(owner) = before
        .network_of()
        .filter(|_| before.is_network_stopped && action != Action::Stop)
    {
        return Err(Error::refused(format!(
            "app {app} uses the network of the stopped app {owner}. Run `homelabctl start {owner}` first"
        )));
    }
    if action == Action::Start {
        for unit in [Unit::App(app.to_owned()), snapshot.fleet.unit_of(app)] {
            first_stop::end(cluster, &snapshot.fleet, &unit).await?;
        }
    }
    let result = match before.pending().filter(|_| action == Action::Start) {
        Some(pending) => Box::pin(start_changed(context, &snapshot.fleet, pending, &entry)).await,
        None => {
            protection::upgrade::keep_failed(cluster, app, &snapshot.fleet).await?;
            store::publish(cluster, app, &entry).await?;
            // Only a stop needs an event here, because the rollout records each start itself.
            if action == Action::Stop && before.stopped().is_none() {
                history::add(
                    cluster,
                    context
                        .author()
                        .event(EventKind::Stop, format!("app {app}"), "was stopped"),
                )
                .await;
            }
            run::with_heartbeat(cluster, Box::pin(roll_out(context, app, entry.revision))).await
        }
    };
    // The autostart must follow the revision, also if its rollout has failed.
    result.and(skipped(context, app, action, &snapshot).await)
}

/// Ends an action, and returns the workloads that it couldn't reach or start.
async fn skipped(
    context: &Context,
    app: &str,
    action: Action,
    before: &Snapshot,
) -> Result<Skipped, Error> {
    let after = retry_transient(|| sync_autostart(context, app)).await?;
    let (first, last) = (before.app(app), after.app(app));
    Ok(Skipped::after(action, &after.fleet, app, &first, &last))
}

/// Publishes a restart for the acting agent to execute, and returns at once. Returns `false` if no agent can execute
/// it.
pub async fn restart_by_agent(context: &Context, app: &str) -> Result<bool, Error> {
    let cluster = &context.cluster;
    let snapshot = retry_transient(|| read_basic(cluster)).await?;
    let mut entry = plan(context, &snapshot, app, Action::Restart)?;
    let mut specs = entry.spec.iter();
    if snapshot.fleet.app(app).must_stay_off()
        || !specs.any(|spec| can_leave_to_agent(cluster, &snapshot, spec))
    {
        return Ok(false);
    }
    entry
        .resume_info
        .iter_mut()
        .for_each(|info| info.run = None);
    protection::upgrade::keep_failed(cluster, app, &snapshot.fleet).await?;
    store::publish(cluster, app, &entry).await?;
    Ok(true)
}

/// Reads the app's records. Fails if another process has published a revision after `revision`.
async fn published(context: &Context, app: &str, revision: u64) -> Result<AppRecord, Error> {
    let record = retry_transient(|| store::read_fleet(&context.cluster))
        .await?
        .app(app);
    if record.revision() != revision {
        return Err(StoreError::Overtaken {
            of: format!("app {app}"),
            ours: revision,
            newest: record.revision(),
        }
        .into());
    }
    Ok(record)
}

async fn roll_out(context: &Context, app: &str, revision: u64) -> Result<(), Error> {
    let mut record = published(context, app, revision).await?;
    loop {
        match resume(context, app, &record).await {
            Err(Error::Store(StoreError::RecordTaken { .. })) => {
                record = follow(context, app, revision).await?
            }
            result => {
                rollout::write_status(&context.cluster, app, &record, result.as_ref().err(), None)
                    .await;
                return result;
            }
        }
    }
}

/// Starts an app whose spec has changed while it was stopped. Repeats the last apply, with all its checks and its
/// snapshot.
async fn start_changed(
    context: &Context,
    fleet: &Fleet,
    pending: &AppSpec,
    next: &Entry,
) -> Result<(), Error> {
    let (record, info) = (
        fleet.app(&pending.name),
        next.resume_info.clone().unwrap_or_default(),
    );
    let backup_secrets = fleet.backup_secrets.get(&Unit::App(pending.name.clone()));
    let wanted = ApplyRequest {
        spec: pending.clone(),
        secrets: record.secrets_of(pending).cloned().unwrap_or_default(),
        backup_secrets: backup_secrets
            .map(|stored| stored.values.shared.clone())
            .unwrap_or_default(),
        owner: next.owner.clone(),
        is_new: false,
        imported: Vec::new(),
        declaration: info.declaration.parse(),
        waits: true,
        agent_settings: info.agent_settings.clone(),
        needs: info.needs.clone(),
    };
    let context = context.with_cluster(context.cluster.with_resume_info(&info));
    let applied = apply_for(
        &context,
        wanted,
        Purpose::Start {
            revision: record.revision(),
        },
    )
    .await;
    applied.map(drop).map_err(|failed| failed.error)
}

/// Disables autostart if the app is stopped, and enables it again otherwise. Returns the snapshot that it has read.
pub(super) async fn sync_autostart(context: &Context, app: &str) -> Result<Snapshot, Error> {
    let snapshot = read_basic(&context.cluster).await?;
    let observation = snapshot.app(app);
    protection::autostart::set(
        context,
        &autostart::changes(&snapshot.fleet.app(app), &observation),
    )
    .await?;
    Ok(snapshot)
}
