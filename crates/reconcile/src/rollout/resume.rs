//! Continues a revision that another process has published, using only the data in the fleet project.

use domain_fleet::store::Progress;
use domain_protection::lost::OnLoss;
use domain_spec::app::AppSpec;
use domain_spec::app::secret::Secrets;
use domain_workloads::rollout::policy::Scope;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tracing::Instrument as _;

use crate::app::destroy;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::observe::facts;
use crate::rollout::revision::{Published, converge, finish};
use crate::store::AppRecord;
use crate::{admission, image, observe};

/// Rolls out the highest revision of an app. If that is a tombstone, deletes the app.
///
/// The future is boxed, because a move nests it so deeply that a debug build would fill its stack.
///
/// # Errors
/// `StoreError::LostSecrets` and `StoreError::NoSecretsYet` if the fleet project has no secrets for a workload;
/// otherwise as for [`apply`](crate::app::apply).
pub fn resume<'a>(
    context: &'a Context,
    app: &'a str,
    record: &'a AppRecord,
) -> BoxFuture<'a, Result<(), Error>> {
    resume_within(context, app, record, Scope::Declared)
        .instrument(tracing::error_span!("app", name = %app))
        .boxed()
}

/// Like [`resume`], but limited to `scope`.
pub(crate) async fn resume_within(
    context: &Context,
    app: &str,
    record: &AppRecord,
    scope: Scope,
) -> Result<(), Error> {
    // Ignore an error, because the rollout then reads the `Facts` again.
    let _ = facts::read(&context.cluster).await;
    resume_with_known_facts(context, app, record, scope).await
}

/// Like [`resume_within`], for a caller that has just read the `Facts` for several apps.
pub(crate) async fn resume_with_known_facts(
    context: &Context,
    app: &str,
    record: &AppRecord,
    scope: Scope,
) -> Result<(), Error> {
    let cluster = &context.cluster;
    // Refuse an app outside `cluster.project`: the rollout wouldn't find the app's workloads in that project.
    admission::check_may_change(cluster, record, app)?;
    let resumed = record
        .resume_info()
        .map(|info| context.with_cluster(cluster.with_resume_info(info)));
    let context = resumed.as_ref().unwrap_or(context);
    let cluster = &context.cluster;
    if record.is_destroyed() {
        return destroy::remove(context, record).await.map(drop);
    }
    let Some((spec, mut rollout_record)) = scope.of(record) else {
        return Ok(());
    };
    // Restart the health trials, because no process has checked the workloads since the rollout was interrupted.
    rollout_record.restart_trials();
    let secrets = stored_secrets(cluster, spec, record).await?;
    let published = Published {
        spec: retry_transient(|| image::pin(cluster, spec.clone())).await?,
        on_loss: OnLoss::Refuse,
        secrets,
        record: AppRecord {
            rollout_record,
            ..record.clone()
        },
    };
    let converged = converge(context, &published, scope).await?;
    let is_whole = scope == Scope::Declared && !converged.is_partial;
    if is_whole && record.progress() != Progress::Done {
        finish(cluster, converged, false).await?;
    }
    Ok(())
}

/// Returns the secrets that the fleet project stores for `spec`.
async fn stored_secrets(
    cluster: &Cluster,
    spec: &AppSpec,
    record: &AppRecord,
) -> Result<Secrets, Error> {
    let app = spec.name.clone();
    let secrets = match (spec.secrets_revision, record.secrets_of(spec)) {
        (None, _) => Secrets::default(),
        (Some(_), Some(secrets)) => secrets.clone(),
        (Some(_), None) => return Err(Error::Store(StoreError::LostSecrets { app })),
    };
    if spec.node_secrets.is_some() {
        let members = observe::members(cluster).await?;
        let mut machines = members.into_iter().map(|member| member.name);
        // Fail if a new member has no `node_secrets` yet, which only an apply of the app can store. A workload created
        // now would lack its secrets, and no later rollout would replace that workload.
        if let Some(machine) = machines.find(|machine| !secrets.machines.contains_key(machine)) {
            return Err(Error::Store(StoreError::NoSecretsYet { app, machine }));
        }
    }
    Ok(secrets)
}
