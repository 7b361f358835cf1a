//! Checks a new app against the cluster while OpenTofu plans it.
//!
//! Every finding is a warning, because the same apply may create the cluster, an image, a network or a pool first. The check
//! only reads, and all apps share its requests. The apply checks again and refuses what is still wrong.

mod settings;

use std::time::Duration;

use domain_spec::app::{AppSpec, agent};
use domain_workloads::preflight;
use reconcile::cluster::Cluster;
use reconcile::error::{Error, ImageError};
use reconcile::observe::available::AvailableResources;
use tfplugin::{Diagnostic, Diagnostics, Severity};
use tokio::time::timeout;

use crate::diagnose;
use crate::image_cache::LookupResult;
use crate::session::{NoCluster, Session};

/// The timeout for reading the cluster. It is long enough to skip two unresponsive endpoints.
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// Returns the warnings for a new app. `spec` is `None` if the app has unknown values; then only the connection is
/// checked.
pub(crate) async fn check(session: &Session, spec: Option<&AppSpec>) -> Diagnostics {
    if session.first_plan.has_ended() {
        return Diagnostics::new();
    }
    let cluster = match session.cluster() {
        Ok(cluster) => cluster,
        Err(NoCluster::Unusable(why)) => {
            return check_skipped_warning(session, &format!("{}. {}", why.summary, why.detail));
        }
        Err(NoCluster::NotConfigured | NoCluster::NotKnownYet) => return Diagnostics::new(),
    };
    let available = session
        .first_plan
        .available
        .get_or_init(|| read(&cluster))
        .await;
    let (available, spec) = match (available, spec) {
        (Ok(available), Some(spec)) => (available, spec),
        (Ok(_), None) => return Diagnostics::new(),
        (Err(why), _) => return check_skipped_warning(session, why),
    };
    let mut missing = diagnose::issues(&preflight::check_references(spec, &available.facts));
    // A project that doesn't exist has no networks or images either.
    if available.facts.project_config.is_some() {
        missing.extend(settings::networks(&spec.workload, &available.facts));
        missing.extend(image(session, &cluster, available, spec).await);
    }
    let of_projects = session.warn_unrestricted_projects(&cluster).await;
    let warnings = missing.into_iter().map(as_warning);
    warnings
        .chain(settings::config(&spec.workload, &available.keys))
        .chain(of_projects)
        .collect()
}

async fn read(cluster: &Cluster) -> Result<AvailableResources, String> {
    match timeout(TIME_LIMIT, Box::pin(AvailableResources::read(cluster))).await {
        Ok(read) => read.map_err(|error| diagnose::cluster(&error).detail),
        Err(_) => Err(format!(
            "Incus didn't answer within {} seconds. Check the provider's `endpoints`, and that the members are running.",
            TIME_LIMIT.as_secs()
        )),
    }
}

async fn image(
    session: &Session,
    cluster: &Cluster,
    available: &AvailableResources,
    spec: &AppSpec,
) -> Option<Diagnostic> {
    let written = spec.image.reference.as_str();
    let error = match &spec.image.server {
        // The provider uploads disk images and the image of the agent itself.
        None if spec.image.agent_version() == Some(agent::VERSION)
            || domain_spec::image::disk::is_image_name(written)
            || available.has_image(&spec.image.reference) =>
        {
            return None;
        }
        None => Error::Image(ImageError::NoImage {
            written: written.to_owned(),
            project: cluster.project.clone(),
        })
        .into(),
        Some(_) => match session.names.look_up(cluster, spec).await {
            LookupResult::Failed(error) => error,
            LookupResult::Digest(_) | LookupResult::Skipped => return None,
        },
    };
    Some(unavailable_image(spec, &error))
}

pub(crate) fn unavailable_image(spec: &AppSpec, error: &Error) -> Diagnostic {
    let written = spec.image.reference.as_str();
    Diagnostic::warning(format!("The image {written:?} is not available"))
        .detail(diagnose::app("Planning", &spec.name, error).detail)
        .at("image")
}

/// Turns an error that the apply would report into a plan warning.
fn as_warning(error: Diagnostic) -> Diagnostic {
    let detail = error.detail.trim_end_matches(" Nothing was changed.");
    Diagnostic {
        severity: Severity::Warning,
        detail: format!(
            "{detail}\n\nThe apply will fail, unless another resource first creates what this app needs."
        ),
        ..error
    }
}

/// Warns, once per process, that the check could not run.
fn check_skipped_warning(session: &Session, why: &str) -> Diagnostics {
    let why = why.trim_end_matches(" Nothing in the state was changed.");
    let warning = Diagnostic::warning("The plan could not check new apps against the cluster")
        .detail(format!(
            "{why}\n\nIgnore this warning if the same apply creates the cluster."
        ));
    session
        .first_time(&warning.summary)
        .then_some(warning)
        .into_iter()
        .collect()
}
