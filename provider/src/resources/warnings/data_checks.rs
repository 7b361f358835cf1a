//! Warns in a plan if an app would start without its data, or with an image that a restore has left.

use domain_protection::{lost, upgrade};
use domain_spec::app::AppSpec;
use domain_spec::image::Track;
use tfplugin::{Diagnostics, Value};

use super::look;
use crate::diagnose;
use crate::image_cache::LookupResult;
use crate::resources::app::model::layout;
use crate::session::Session;

/// Uses the read of the refresh, so it sends no request for most apps.
pub(crate) async fn check(
    session: &Session,
    spec: Option<&AppSpec>,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let Some(before) =
        layout(prior).filter(|before| !before.volumes.is_empty() || before.stack.is_some())
    else {
        return Diagnostics::new();
    };
    let seen = look(session).await;
    let stored = seen
        .as_ref()
        .map_or(&[][..], |(_, look)| &look.stored_volumes);
    let changed = layout(config).filter(|new| new.leaves_data(&before));
    let mut issues = changed
        .map(|new| new.warnings(&before, stored))
        .unwrap_or_default();
    if let Some((cluster, look)) = &seen {
        let (fleet, unit) = (&look.fleet, look.fleet.unit_of(&before.app));
        issues.extend(lost::warnings(fleet, &unit, Some(&before.app), stored));
        if let Some(spec) = spec
            && fleet
                .data_of(&unit)
                .is_some_and(|record| record.refused_images.contains_key(&spec.name))
            && fleet.app(&spec.name).spec().is_some_and(|running| {
                !running.names_same_image(spec) || spec.image.track == Track::Follow
            })
            && let LookupResult::Digest(digest) = session.names.look_up(cluster, spec).await
        {
            let mut planned = spec.clone();
            planned.image.digest = Some(digest);
            // An error would also stop `tofu destroy`, which begins with a normal plan.
            issues.extend(upgrade::check_image(&planned, fleet));
        }
    }
    diagnose::warnings(&issues)
}
