//! The life of an app. The provider and the agent begin every change here.
//!
//! ```text
//! apply   ──> app/publish.rs   admit, pin the image, preflight, store the secrets, publish the revision
//!         ──> rollout.rs       take the steps towards it
//!         ──> app/follow.rs    wait for the agent, if it has taken over meanwhile
//!         ──> store::finish    mark the revision as created and applied, which is the last write
//! resume  ──> app/resume.rs    continue a revision that another process has published
//! destroy ──> app/destroy.rs   publish a tombstone, delete the workloads, delete the records
//! ```
//!
//! Each of them may be cut off at any request. The next call continues from what the fleet project holds.

mod adoption;
mod agents;
pub mod arrival;
mod destroy;
mod follow;
pub mod preflight;
mod publish;
mod resume;
pub mod rollout;
pub(crate) mod volume;

use std::collections::BTreeMap;

use domain::app::observation::Observation;
use domain::app::rollout::policy::Scope;
use domain::app::spec::AppSpec;
use domain::app::spec::secret::Secrets;
use domain::store::Progress;
use domain::store::entry::{Applied, Entry, Kind, RevisionName};
use serde_json::Value as Json;

use crate::app::rollout::{Converged, Rollout};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::clock;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe;
use crate::stack;
use crate::store::{self, AppRecord};
use crate::store::{hold, run};

pub use destroy::{Destroy, Destroyed, destroy};
use follow::follow;
pub use resume::resume;
pub(crate) use resume::resume_within;

/// A declaration that is to be applied, and what the fleet project has to know of it.
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    /// The declaration. If its image has a digest, workloads are made from exactly that image.
    pub spec: AppSpec,
    /// The values of its secrets, as far as the caller has them.
    pub secrets: Secrets,
    /// The random id of the configuration that owns the app.
    pub owner: String,
    /// Whether this configuration creates the app, rather than changing its own.
    pub is_new: bool,
    /// The instances that an import has named for it.
    pub imported: Vec<String>,
    /// Every attribute as the user spelled it. It is stored when the app is as declared, for a later import.
    pub declaration: Json,
    /// Whether the apply takes the steps even if an agent could.
    pub waits: bool,
}

/// An app: what the fleet project holds of it, and what Incus shows.
#[derive(Debug, Clone, Default)]
pub struct App {
    /// The fleet project.
    pub record: AppRecord,
    /// Incus.
    pub observation: Observation,
    /// The addresses of each workload, by instance name.
    pub addresses: BTreeMap<String, Vec<String>>,
    /// Whether the agent has skipped a place.
    pub is_partial: bool,
}

/// An apply that did not reach its end.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct ApplyError {
    /// Why.
    #[source]
    pub error: Error,
    /// The revision that was published. `None`: nothing was changed.
    pub published: Option<Box<Entry>>,
}

/// Publishes a declaration and makes the app as declared.
///
/// # Guarantees
/// Nothing is published that could not be applied. Each decision is recorded before it is executed. A failed rollout leaves
/// what served before serving.
///
/// # Errors
/// [`ApplyError`], which says whether anything was published. The next apply continues from what is there.
#[tracing::instrument(name = "app", level = "error", skip_all, fields(name = %wanted.spec.name))]
pub async fn apply(context: &Context, wanted: ApplyRequest) -> Result<App, ApplyError> {
    let cluster = &context.cluster;
    // In boxes, because these futures are too large for the stack of a thread.
    let published = Box::pin(publish::publish(context, &wanted)).await;
    let (fleet, mut published) = published.map_err(|error| ApplyError {
        error,
        published: None,
    })?;
    let (app, entry) = (&wanted.spec.name, published.record.entry.clone());
    if let (Progress::WithAgent, Some(entry)) = (published.record.progress(), &entry) {
        return Ok(read_after_failure(cluster, app, entry.clone()).await);
    }
    let driving = async {
        loop {
            match converge(context, &published, Scope::Declared).await {
                Err(Error::RecordTaken { .. }) => {
                    published.record = follow(context, app, published.record.revision()).await?
                }
                ended => return finish(cluster, ended?, true).await,
            }
        }
    };
    let ended = run::with_heartbeat(cluster, Box::pin(driving)).await;
    rollout::write_status(cluster, app, &published.record, ended.as_ref().err(), None).await;
    match ended {
        Ok(applied) => {
            hold::after_success(cluster, &fleet, app).await;
            Ok(applied)
        }
        Err(error) => Err(ApplyError {
            error: hold::after(cluster, &fleet, error).await,
            published: entry.map(Box::new),
        }),
    }
}

/// An app that has a revision, with all that its rollout needs.
struct Published {
    spec: AppSpec,
    secrets: Secrets,
    record: AppRecord,
}

/// Takes the steps towards a revision.
async fn converge(context: &Context, published: &Published, scope: Scope) -> Result<App, Error> {
    let cluster = &context.cluster;
    let mut spec = published.spec.clone();
    if published.record.progress() == Progress::Done || scope == Scope::Repairs {
        // The rollout that succeeded has taken over what an import had named.
        spec.adopts.clear();
    }
    let stack =
        retry_transient(|| stack::app::of_rollout(cluster, &spec, &published.record.work)).await?;
    if let Some(stack) = &stack {
        spec = spec.placed_in(stack);
    }
    let rollout = Rollout {
        stack,
        secrets: published.secrets.clone(),
        scope,
        ..Rollout::new(context, &spec, &published.record)
    };
    let Converged {
        observation,
        addresses,
        work,
        work_revision,
        is_partial,
    } = Box::pin(rollout.converge()).await?;
    Ok(App {
        record: AppRecord {
            work,
            work_revision,
            ..published.record.clone()
        },
        observation,
        addresses,
        is_partial,
    })
}

/// Marks a revision as applied. Only the apply that `owns` it also marks it as created, because only that one has a state.
async fn finish(cluster: &Cluster, mut app: App, owns: bool) -> Result<App, Error> {
    if let Some(entry) = &mut app.record.entry
        && let (Some(spec), Some(resume_info)) = (&entry.spec, &entry.resume_info)
    {
        let name = RevisionName {
            kind: Kind::App,
            name: spec.name.clone(),
            revision: entry.revision,
        };
        let applied = Applied {
            revision: entry.revision,
            declaration: resume_info.declaration.clone(),
        };
        let created = entry.created.or_else(|| owns.then(clock::now));
        // The app is as declared: that this cannot be written for a moment is no failure.
        retry_transient(|| store::finish(cluster, &name, Some(&applied), created)).await?;
        (entry.created, entry.applied) = (created, Some(applied));
    }
    Ok(app)
}

/// Looks at an app whose apply has failed after it had published `entry`. What cannot be read is left out.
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
        observation: listing.of_app(app, &record.work),
        record,
        ..App::default()
    }
}
