//! Writes a revision that has passed all checks.

use std::sync::Arc;

use domain_fleet::observation::Workload;
use domain_fleet::store::entry::stopped::Stopped;
use domain_fleet::store::entry::{Entry, Executor, Kind, ResumeInfo};
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::secret::{self, ResolvedSecrets, Secrets};
use domain_spec::logs::LogMode;
use incus::instance;

use super::{Prepared, predecessor, resume_info};
use crate::app::ApplyRequest;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::facts;
use crate::protection::lifecycle;
use crate::rollout::revision::Published;
use crate::service::bridge;
use crate::store::{self, AppRecord, Fleet};
use crate::{clock, tombstone};

/// Stores the secrets and publishes the revision.
pub(super) async fn write(
    context: &Context,
    wanted: &ApplyRequest,
    prepared: Prepared,
    stopped: Option<Stopped>,
) -> Result<(Arc<Fleet>, Published), Error> {
    let cluster = &context.cluster;
    let Prepared {
        fleet,
        before,
        mut spec,
        resolved,
        is_for_agent,
        revision,
        bridge,
        relocations,
        on_loss,
        edited,
    } = prepared;
    if let Some((config, members)) = bridge {
        let created =
            retry_transient(|| bridge::create(cluster, &spec.name, &config, &members)).await;
        spec.has_own_bridge = created
            .inspect_err(|error| {
                tracing::warn!("the app gets no bridge of its own: {}", error.describe())
            })
            .is_ok();
        // Refresh the cached `Facts`: the rollout renders the NIC from them, and they lack the new bridge. A failed
        // read empties the cache.
        let _ = facts::read(cluster).await;
    }
    let (number, secrets) = store_secrets(cluster, &before, revision, resolved, &spec).await?;
    spec.secrets_revision = number;
    let own = before.entry.as_ref();
    let own = own.filter(|entry| !wanted.is_new && entry.owner == wanted.owner);
    let last_good = own.and(before.last_good());
    let mut resume_info = ResumeInfo {
        declaration: (&wanted.declaration).into(),
        relocations,
        agent_settings: wanted.agent_settings.clone(),
        needs: wanted.needs.clone(),
        default_logs: if wanted.is_new {
            Some(LogMode::Kept)
        } else {
            before.resume_info().and_then(|info| info.default_logs)
        },
        last_good: last_good.cloned(),
        logins: cluster
            .logins
            .needed_by(last_good.into_iter().chain([&spec])),
        ..resume_info(cluster, &fleet)
    };
    resume_info.run.take_if(|_| is_for_agent);
    let first_stop = fleet.first_stop(&spec).filter(|_| last_good.is_none());
    let forbids_autostart = before.forbids_autostart
        || first_stop.is_some()
        || fleet.starts_for_backup(&spec, &cluster.project);
    if let Some(stop) = first_stop {
        resume_info.stopped = Some(Box::new(stop));
    } else if let Some((stopped, current)) = stopped.zip(before.spec()) {
        let (current, stopped) = stopped.defer(current, spec, &wanted.spec);
        (resume_info.last_good, resume_info.stopped, spec) =
            (Some(current.clone()), Some(Box::new(stopped)), current);
    }
    let entry = Entry {
        revision,
        spec: Some(spec.clone()),
        unread: None,
        resume_info: Some(Box::new(resume_info)),
        owner: wanted.owner.clone(),
        created: own
            .and_then(|entry| entry.created)
            .or_else(|| is_for_agent.then(clock::now)),
        applied: own.and_then(|entry| entry.applied.clone()),
        executor: Executor::Provider,
        project: Some(cluster.project.clone()),
        deleted: None,
    };
    let unit = Unit::App(spec.name.clone());
    lifecycle::before_publish(
        context,
        &unit,
        &spec.protection,
        &wanted.backup_secrets,
        &fleet,
    )
    .await?;
    store::publish(cluster, &spec.name, &entry).await?;
    lifecycle::after_publish(context, &unit, &spec.protection, &fleet).await;
    for (
        Workload {
            name, description, ..
        },
        keys,
    ) in &edited
    {
        let request = instance::patch_config(&cluster.project, name, keys, description);
        // If this fails, the next plan shows the edit again.
        if let Err(error) = cluster.client.send(request).await.map_err(Error::from) {
            tracing::warn!("{}", error.describe());
        }
    }
    // Delete expired tombstones of other apps, and secrets that no revision refers to. If this fails, the next write
    // retries.
    let _ = tombstone::sweep(cluster, &fleet, (Kind::App, &spec.name), clock::now()).await;
    let referred = [
        number,
        last_good.and_then(|spec| spec.secrets_revision),
        predecessor(&before).and_then(|one| one.spec.secrets_revision),
    ];
    let old = secret::to_prune(before.secrets.keys().copied(), revision, referred);
    let _ = store::delete_secrets(cluster, &spec.name, &old).await;
    let mut record = AppRecord {
        entry: Some(entry),
        is_network_stopped: fleet.is_network_stopped(&spec),
        forbids_autostart,
        ..before
    };
    record
        .secrets
        .extend(number.map(|number| (number, Some(secrets))));
    let secrets = record.secrets().cloned().unwrap_or_default();
    Ok((
        fleet,
        Published {
            spec,
            secrets,
            record,
            on_loss,
        },
    ))
}

/// Stores the secrets if they are new. Returns the number under which they are stored, and their values.
async fn store_secrets(
    cluster: &Cluster,
    before: &AppRecord,
    revision: u64,
    resolved: ResolvedSecrets,
    spec: &AppSpec,
) -> Result<(Option<u64>, Secrets), Error> {
    match resolved {
        ResolvedSecrets::None => Ok((None, Secrets::default())),
        ResolvedSecrets::Stored(number, secrets) => Ok((Some(number), secrets)),
        ResolvedSecrets::New(secrets) => {
            // Pick an unused number, because an interrupted apply may already have stored secrets under `revision`.
            let taken = before.secrets.last_key_value();
            let taken = taken.map_or(0, |(number, _)| *number);
            let number = revision.max(taken + 1);
            store::store_secrets(cluster, &spec.name, number, &secrets).await?;
            Ok((Some(number), secrets))
        }
    }
}
