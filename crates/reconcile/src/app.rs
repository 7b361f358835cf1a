//! The life of an app: everything that changes one begins here, whoever asks for it.
//!
//! ```text
//! apply   ──> app/publish.rs   admit, pin the image, preflight, store the secrets, publish the revision
//!         ──> rollout.rs       take the steps towards it
//!         ──> store::finish    mark the revision as created and applied, which is the last write
//! resume  ──> rollout.rs       continue a revision that another process has published
//! destroy ──> app/destroy.rs   publish a tombstone, delete the workloads, delete the records
//! ```
//!
//! Each of them may be cut off at any request. The next call continues from what the fleet project holds.

mod destroy;
mod publish;

use std::collections::BTreeMap;

use domain::app::AppSpec;
use domain::entry::{Applied, Entry, Kind, RevisionName};
use domain::observation::Observation;
use domain::secret::Secrets;
use serde_json::Value as Json;

use crate::admission;
use crate::calm::calm;
use crate::clock;
use crate::cluster::Cluster;
use crate::ends::Ends;
use crate::error::Error;
use crate::observe;
use crate::rollout::{Converged, Rollout, pin};
use crate::store::{self, AppRecord};

pub use destroy::{Destroy, Destroyed, destroy};

/// A declaration that is to be applied, and what the fleet project has to know of it.
#[derive(Debug, Clone)]
pub struct Wanted {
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
}

/// An apply that did not reach its end.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct Failed {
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
/// [`Failed`], which says whether anything was published. The next apply continues from what is there.
pub async fn apply(cluster: &Cluster, wanted: Wanted, ends: &Ends) -> Result<App, Failed> {
    // In boxes, because these futures are too large for the stack of a thread.
    let published = Box::pin(publish::publish(cluster, &wanted, ends)).await;
    let published = published.map_err(|error| Failed {
        error,
        published: None,
    })?;
    let entry = published.record.entry.clone().map(Box::new);
    let ended = Box::pin(converge(cluster, published, Some(wanted.declaration), ends)).await;
    ended.map_err(|error| Failed {
        error,
        published: entry,
    })
}

/// An app that has a revision, with all that its rollout needs.
struct Published {
    spec: AppSpec,
    secrets: Secrets,
    /// The architecture of its image, if that is known.
    architecture: Option<String>,
    record: AppRecord,
}

/// Takes the steps towards a revision, and marks it. Without a `declaration` the next apply marks it.
async fn converge(
    cluster: &Cluster,
    published: Published,
    declaration: Option<Json>,
    ends: &Ends,
) -> Result<App, Error> {
    let Published {
        spec,
        secrets,
        architecture,
        mut record,
    } = published;
    let revision = record.entry.as_ref().map_or(0, |entry| entry.revision);
    let rollout = Rollout {
        cluster,
        spec: &spec,
        architecture,
        revision,
        secrets,
        work: record.work,
        work_revision: record.work_revision,
        has_status: record.has_status,
        ends,
    };
    let Converged {
        observation,
        addresses,
        work,
        work_revision,
    } = Box::pin(rollout.converge()).await?;
    (record.work, record.work_revision) = (work, work_revision);
    if let (Some(entry), Some(declaration)) = (&mut record.entry, declaration) {
        finish(cluster, &spec.name, entry, declaration).await?;
    }
    Ok(App {
        record,
        observation,
        addresses,
    })
}

/// Marks a revision as created and applied.
async fn finish(
    cluster: &Cluster,
    app: &str,
    entry: &mut Entry,
    declaration: Json,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: Kind::App,
        name: app.to_owned(),
        revision: entry.revision,
    };
    let applied = Applied {
        revision: entry.revision,
        declaration,
    };
    let created = entry.created.unwrap_or_else(clock::now);
    // The app is as declared: that this cannot be written for a moment is no failure.
    calm(|| store::finish(cluster, &name, Some(&applied), created)).await?;
    (entry.created, entry.applied) = (Some(created), Some(applied));
    Ok(())
}

/// Continues the highest revision of an app that another process has published, from what the fleet project holds. If that is a
/// tombstone, the app goes; its volumes stay, because the fleet project does not say whether they may go, too.
///
/// # Errors
/// [`Error::LostSecrets`] and [`Error::NoSecretsYet`] if the fleet project has no secrets for a workload; otherwise as for
/// [`apply`].
pub async fn resume(
    cluster: &Cluster,
    app: &str,
    record: &AppRecord,
    ends: &Ends,
) -> Result<(), Error> {
    // Where its workloads are in another project, all of them would seem to be missing.
    admission::fit(cluster, record, app)?;
    let Some(entry) = &record.entry else {
        return Ok(());
    };
    if entry.deleted.is_some() {
        return destroy::remove(cluster, record, entry.revision, None, ends)
            .await
            .map(drop);
    }
    let Some(spec) = &entry.spec else {
        return Ok(());
    };
    let secrets = stored_secrets(cluster, spec, record).await?;
    let (mut spec, architecture) = calm(|| pin(cluster, spec.clone())).await?;
    if entry.created.is_some() {
        // The create has taken over what an import had named.
        spec.adopts.clear();
    }
    let mut record = record.clone();
    // Nobody has watched the trials since the other process stopped.
    record.work.forget_trials();
    let published = Published {
        spec,
        secrets,
        architecture,
        record,
    };
    Box::pin(converge(cluster, published, None, ends))
        .await
        .map(drop)
}

/// The secrets that a revision refers to.
async fn stored_secrets(
    cluster: &Cluster,
    spec: &AppSpec,
    record: &AppRecord,
) -> Result<Secrets, Error> {
    let secrets = match (spec.secrets_revision, record.secrets()) {
        (None, _) => Secrets::default(),
        (Some(_), Some(secrets)) => secrets.clone(),
        (Some(_), None) => {
            let app = spec.name.clone();
            return Err(Error::LostSecrets { app });
        }
    };
    if spec.node_secrets.is_some() {
        let members = observe::members(cluster).await?;
        let mut machines = members.into_iter().map(|member| member.name);
        // The app's own apply brings the secrets of a new machine. Without them its workload would seem complete for ever.
        if let Some(machine) = machines.find(|machine| !secrets.machines.contains_key(machine)) {
            let app = spec.name.clone();
            return Err(Error::NoSecretsYet { app, machine });
        }
    }
    Ok(secrets)
}

/// Looks at an app whose apply has failed after it had published `entry`. What cannot be read is left out.
pub async fn look(cluster: &Cluster, app: &str, entry: Entry) -> App {
    let mut record = AppRecord {
        entry: Some(entry),
        ..AppRecord::default()
    };
    let Ok(world) = observe::world(cluster).await else {
        return App {
            record,
            ..App::default()
        };
    };
    if let Ok(fleet) = store::snapshot(cluster).await {
        record = fleet.apps.get(app).cloned().unwrap_or(record);
    }
    App {
        observation: world.of_app(app, &record.work),
        record,
        addresses: BTreeMap::new(),
    }
}
