//! Rolls out a published revision, and marks it as applied.

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::rollout::{Converged, Rollout, shared_network};
use crate::store::{self, AppRecord};
use crate::{clock, stack_app};
use domain_fleet::observation::Observation;
use domain_fleet::store::Progress;
use domain_fleet::store::entry::{Applied, Kind, RevisionName};
use domain_protection::lost::OnLoss;
use domain_spec::app::AppSpec;
use domain_spec::app::secret::Secrets;
use domain_workloads::rollout::policy::Scope;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// An app's stored record and its observed state.
#[derive(Debug, Clone, Default)]
pub struct App {
    pub record: AppRecord,
    pub observation: Observation,
    /// The addresses of each workload, by instance name.
    pub addresses: BTreeMap<String, Vec<String>>,
    /// The stable address of an exclusive app on each private network.
    pub private_addresses: BTreeMap<String, Ipv4Addr>,
    /// Whether the agent skipped a replica in this rollout, because the agent's policy forbids changing that replica.
    pub is_partial: bool,
}

/// A published revision of an app, with everything that its rollout needs.
pub(crate) struct Published {
    pub(crate) spec: AppSpec,
    pub(crate) secrets: Secrets,
    pub(crate) record: AppRecord,
    pub(crate) on_loss: OnLoss,
}

/// Rolls out a published revision.
pub(crate) async fn converge(
    context: &Context,
    published: &Published,
    scope: Scope,
) -> Result<App, Error> {
    let cluster = &context.cluster;
    let mut spec = published.spec.clone();
    if published.record.progress() == Progress::Done || scope == Scope::Repairs {
        // Nothing is left to adopt, because an earlier, successful rollout has adopted the imported instances.
        spec.adopts.clear();
    }
    let stack =
        retry_transient(|| stack_app::of_rollout(cluster, &spec, &published.record.rollout_record))
            .await?;
    if let Some(stack) = &stack {
        spec = spec.placed_in(stack);
    }
    let rollout = Rollout {
        stack,
        secrets: published.secrets.clone(),
        scope,
        on_loss: published.on_loss,
        ..Rollout::new(context, &spec, &published.record)
    };
    let result = Box::pin(rollout.converge()).await;
    // Restart the apps that use this app's network even after a failure, because a rollback stops them too.
    let resumed = shared_network::resume_clients(context, &spec.name).await;
    let Converged {
        observation,
        addresses,
        rollout_record,
        record_number,
        is_partial,
    } = result?;
    resumed?;
    Ok(App {
        record: AppRecord {
            rollout_record,
            record_number,
            ..published.record.clone()
        },
        observation,
        addresses,
        private_addresses: BTreeMap::new(),
        is_partial,
    })
}

/// Marks a revision as applied. If `is_apply`, also sets the `created` time, which records that an OpenTofu state
/// contains the app. A resumed rollout passes `false`, because it writes no OpenTofu state.
pub(crate) async fn finish(cluster: &Cluster, mut app: App, is_apply: bool) -> Result<App, Error> {
    if let Some(entry) = &mut app.record.entry
        && let (Some(spec), Some(resume_info)) = (&entry.spec, &entry.resume_info)
    {
        let name = RevisionName {
            kind: Kind::App,
            name: spec.name.clone(),
            revision: entry.revision,
        };
        let applied = Applied::new(entry.revision, resume_info.declaration.clone());
        let created = entry.created.or_else(|| is_apply.then(clock::now));
        // The rollout has succeeded, so a transient error here must not fail the apply.
        retry_transient(|| store::finish(cluster, &name, Some(&applied), created)).await?;
        (entry.created, entry.applied) = (created, Some(applied));
    }
    Ok(app)
}
