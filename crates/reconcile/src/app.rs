//! The entry points for changing an app, used by the provider and the agent.
//!
//! ```text
//! apply    publish a revision, roll it out (or wait for the agent that took over), mark it as applied
//! destroy  publish a tombstone, delete the workloads, delete the records
//! ```
//!
//! Each call may be interrupted at any request. The next call continues from the state in the fleet project.

pub(crate) mod agents;
pub mod arrival;
pub(crate) mod destroy;
mod follow;
mod moves;
pub mod power;
mod publish;
mod removal;

use domain_fleet::store::Progress;
use domain_fleet::store::entry::Entry;
use domain_spec::agent::AgentSettings;
use domain_spec::app::AppSpec;
use domain_spec::app::declared::Needs;
use domain_spec::app::secret::{SecretMap, Secrets};
use domain_workloads::rollout::policy::Scope;
use futures_util::future::BoxFuture;
use serde_json::Value as Json;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::error::{Error, StoreError};
use crate::networking::private_network;
use crate::rollout;
use crate::rollout::revision::{App, converge, finish};
use crate::store::{self, AppRecord, hold, run};
use crate::{clock, observe};

pub use destroy::{Destroy, Destroyed, destroy, destroy_for_successor};
use follow::follow;
use publish::Purpose;
pub use removal::Removed;

/// The input of [`apply`].
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    /// The declaration. If its image has a digest, workloads are created from exactly that image.
    pub spec: AppSpec,
    /// The secret values that the caller has. The spec may name secrets that are not included here.
    pub secrets: Secrets,
    /// The values of `backup_secrets_wo`.
    pub backup_secrets: SecretMap,
    /// The random id of the configuration that owns the app.
    pub owner: String,
    /// Whether this is a create rather than an update.
    pub is_new: bool,
    /// The instances to adopt after an import.
    pub imported: Vec<String>,
    /// The resource's attributes as the user wrote them. A successful apply stores them, so an import can restore them.
    pub declaration: Json,
    /// The resource's `wait` attribute. If `true`, the apply runs the rollout instead of leaving it to an agent.
    pub waits: bool,
    /// The settings of an agent app.
    pub agent_settings: AgentSettings,
    /// The resource's `needs` attribute.
    pub needs: Needs,
}

/// The error of a failed apply.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct ApplyError {
    #[source]
    pub error: Error,
    /// The revision that the apply published before it failed. `None` if the apply changed nothing.
    pub published: Option<Box<Entry>>,
}

/// Publishes a declaration and rolls it out.
///
/// Nothing is published unless the preflight passes. Each decision is recorded before it is executed. After a failed
/// rollout, the previous workloads keep serving, and the next apply continues from the current state.
#[tracing::instrument(name = "app", level = "error", skip_all, fields(name = %wanted.spec.name))]
pub async fn apply(context: &Context, wanted: ApplyRequest) -> Result<App, ApplyError> {
    apply_for(context, wanted, Purpose::Apply).await
}

fn apply_for(
    context: &Context,
    wanted: ApplyRequest,
    purpose: Purpose,
) -> BoxFuture<'_, Result<App, ApplyError>> {
    Box::pin(async move {
        let cluster = &context.cluster;
        // Boxed, because these futures are too large for a thread's stack.
        let published = Box::pin(publish::publish(context, &wanted, purpose)).await;
        let (fleet, mut published) = published.map_err(|error| ApplyError {
            error,
            published: None,
        })?;
        let (app, entry) = (&wanted.spec.name, published.record.entry.clone());
        let reserved = Box::pin(private_network::reserve(context, &wanted.spec)).await;
        let private_addresses = reserved.map_err(|error| ApplyError {
            error,
            published: entry.clone().map(Box::new),
        })?;
        if let (Progress::WithAgent, Some(entry)) = (published.record.progress(), &entry) {
            return Ok(App {
                private_addresses,
                ..read_after_failure(cluster, app, entry.clone()).await
            });
        }
        let rolling_out = async {
            loop {
                match converge(context, &published, Scope::Declared).await {
                    Err(Error::Store(StoreError::RecordTaken { .. })) => {
                        published.record = follow(context, app, published.record.revision()).await?
                    }
                    result => return finish(cluster, result?, true).await,
                }
            }
        };
        let result = run::with_heartbeat(cluster, Box::pin(rolling_out)).await;
        rollout::write_status(cluster, app, &published.record, result.as_ref().err(), None).await;
        match result {
            Ok(applied) => {
                hold::after_success(cluster, &fleet, app).await;
                private_network::sweep(context).await;
                if fleet.agent().is_none() {
                    crate::protection::collector::run_or_log(context, clock::now()).await;
                }
                // An interrupted `homelabctl start` may have left autostart disabled.
                if fleet.agent().is_none() && !applied.observation.started_by_agent.is_empty() {
                    let _ = Box::pin(power::sync_autostart(context, app)).await;
                }
                Ok(App {
                    private_addresses,
                    ..applied
                })
            }
            Err(error) => Err(ApplyError {
                error: hold::after(cluster, &fleet, error).await,
                published: entry.map(Box::new),
            }),
        }
    })
}

/// Reads an app whose apply has failed after publishing `entry`. Omits the parts that can't be read.
pub async fn read_after_failure(cluster: &Cluster, app: &str, entry: Entry) -> App {
    let mut record = AppRecord {
        entry: Some(entry),
        ..AppRecord::default()
    };
    let Ok(listing) = observe::list(cluster).await else {
        return App {
            record,
            ..App::default()
        };
    };
    if let Ok(fleet) = store::read_fleet(cluster).await {
        record = fleet.apps.get(app).cloned().unwrap_or(record);
    }
    App {
        observation: listing.of_app(app, &record.rollout_record),
        record,
        ..App::default()
    }
}
