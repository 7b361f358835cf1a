//! Plan checks that query the server or the image's registry. They only run for an app that changes.

use core::time::Duration;

use domain::app::preflight::unsupported;
use domain::app::spec::AppSpec;
use reconcile::app::preflight;
use reconcile::cluster::Cluster;
use reconcile::image;
use tfplugin::{Diagnostic, Diagnostics, Value};
use tokio::time::timeout;

use super::model::declared;
use crate::diagnose;
use crate::image_cache::LookupResult;
use crate::session::Session;

/// The timeout of each plan check. A check that times out is skipped, because the apply checks the server again.
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// Rejects settings that the server doesn't support, and warns about data that a new generation would lose.
pub(super) async fn check(session: &Session, spec: Option<&AppSpec>, prior: &Value) -> Diagnostics {
    let before = declared(prior).spec().ok();
    let is_changed = |spec: &&AppSpec| {
        before
            .as_ref()
            .is_none_or(|before| !before.declares_same(spec))
    };
    let spec = spec
        .filter(is_changed)
        .filter(|_| !session.first_plan.has_ended());
    let (Some(spec), Ok(cluster)) = (spec, session.cluster()) else {
        return Diagnostics::new();
    };
    let same_image = before.filter(|before| before.names_same_image(spec));
    let digest = same_image.and(prior.attr("image_digest").as_str());
    let (errors, warning) = tokio::join!(
        timeout(TIME_LIMIT, features(&cluster, spec)),
        timeout(TIME_LIMIT, volumes(session, &cluster, spec, digest)),
    );
    let errors = errors.ok().flatten().into_iter().flatten();
    errors.chain(warning.ok().flatten()).collect()
}

async fn features(cluster: &Cluster, spec: &AppSpec) -> Option<Diagnostics> {
    if spec.settings().is_empty() {
        return None;
    }
    let server = preflight::server_info(cluster).await.ok()?;
    Some(diagnose::issues(&unsupported(spec, &server)))
}

async fn volumes(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    digest: Option<&str>,
) -> Option<Diagnostic> {
    if !spec.image.is_oci() {
        return None;
    }
    let digest = match digest {
        Some(digest) => digest.to_owned(),
        None => match session.names.look_up(cluster, spec).await {
            LookupResult::Digest(digest) => digest,
            LookupResult::Failed(_) | LookupResult::Skipped => return None,
        },
    };
    let config = image::config(cluster, spec, &digest).await.ok()??;
    let paths = spec.uncovered_volumes(&config.volumes);
    let first = paths.first()?;
    let paths: Vec<String> = paths.iter().map(|path| format!("{path:?}")).collect();
    let summary = format!(
        "Each upgrade of app {} loses the data in {}",
        spec.name,
        paths.join(", ")
    );
    let detail = format!(
        "The image declares this path as a VOLUME, but the app mounts nothing there. To keep the data, use \
         `type = \"generic-exclusive\"` with `volumes = {{ data = {{ path = {first:?} }} }}`. If the data is only a cache, \
         ignore this warning or add the path to `workload.tmpfs`."
    );
    Some(Diagnostic::warning(summary).detail(detail).at("image"))
}
