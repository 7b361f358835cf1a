//! Finds the last successful apply of a stack or a job, from which an import builds the state.

use domain_fleet::store::Fleet;
use domain_fleet::store::entry::{Applied, Entry};
use reconcile::error::Error;
use tfplugin::Diagnostic;

use crate::session::{NoCluster, Session};

/// `title` is "Stack" or "Job". `failed` describes a failed request, and `find` looks the entry up.
pub(super) async fn last_apply<S>(
    session: &Session,
    title: &str,
    name: &str,
    failed: fn(&str, &str, &Error) -> Diagnostic,
    find: impl FnOnce(&Fleet) -> Option<Entry<S>>,
) -> Result<(Entry<S>, Applied), Diagnostic> {
    let cluster = session.cluster().map_err(NoCluster::diagnostic)?;
    let snapshot = session.look(&cluster).await;
    let snapshot = snapshot.map_err(|error| failed("Importing", name, &error))?;
    let noun = title.to_lowercase();
    let refused = |detail: String| {
        Diagnostic::error(format!("{title} {name} cannot be imported")).detail(detail)
    };
    let entry = find(&snapshot.fleet).ok_or_else(|| {
        refused(format!(
            "The fleet project {:?} has no {noun} of this name. Expected the `name` of a {noun}.",
            cluster.fleet_project
        ))
    })?;
    let applied = entry.applied.clone().ok_or_else(|| {
        refused(format!(
            "The {noun}'s first apply never finished. Run `tofu apply` to finish creating the {noun}."
        ))
    })?;
    Ok((entry, applied))
}
