//! Adds to an app's private state what depends on the configuration, or on the moment of the plan.

use domain_fleet::interruption::running_work;
use domain_spec::app::AppSpec;
use domain_spec::image::Track;
use reconcile::{image, store};
use tfplugin::Value;
use tokio::time::timeout;

use super::model::declared;
use super::private::Private;
use crate::image_cache::{LookupResult, is_missing};
use crate::resources::warnings::{self, TIME_LIMIT};
use crate::session::Session;

pub(super) async fn complete(
    session: &Session,
    config: &Value,
    prior: &Value,
    private: &mut Private,
) {
    let name = prior.attr("name").as_str().unwrap_or_default();
    // `tofu destroy` refreshes in another process.
    let look = if config.is_null() {
        warnings::look(session).await.map(|(_, look)| look)
    } else {
        session.last_look().await
    };
    private.running_work = look.map_or_else(Vec::new, |look| running_work(&look.fleet, name));
    if config.is_null() {
        return;
    }
    let stack = config.attr("stack").as_str();
    let published = private.spec.as_ref().and_then(|spec| spec.stack.as_deref());
    if let Some(stack) = stack.filter(|_| stack != published)
        && let Ok(cluster) = session.cluster()
        && let Ok(Ok(fleet)) = timeout(TIME_LIMIT, store::read_fleet(&cluster)).await
        && fleet.is_isolated(Some(stack))
    {
        private.isolated_stacks.insert(stack.to_owned());
    }
    private.new_image = None;
    if config.attr("image") != prior.attr("image")
        && let (Ok(spec), Ok(before)) = (declared(config).spec(), declared(prior).spec())
        && !before.names_same_image(&spec)
    {
        private.new_image = digest(session, &spec).await;
    }
}

/// The agent may update an image with `track = "auto"` before the apply, and the apply may import any other kind.
async fn digest(session: &Session, spec: &AppSpec) -> Option<String> {
    if !spec.image.is_oci() || spec.image.track == Track::Auto {
        return None;
    }
    let cluster = session.cluster().ok()?;
    let lookup = Box::pin(session.names.look_up(&cluster, spec));
    match timeout(TIME_LIMIT, lookup).await {
        Ok(LookupResult::Digest(digest)) => Some(digest),
        Ok(LookupResult::Failed(error)) if is_missing(&error) => None,
        // The apply fails if it doesn't find the digest of its plan, so one failure of the registry must not count.
        _ => {
            let again = Box::pin(image::resolve(&cluster, spec));
            timeout(TIME_LIMIT, again).await.ok()?.ok()
        }
    }
}
