//! Tells the user why an app doesn't have the newest image.

use core::time::Duration;

use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::AppRecord;
use domain_fleet::view::FleetView;
use domain_protection::failed_upgrade;
use domain_spec::app::AppSpec;
use domain_spec::image::Track;

use super::decide::{Obstacle, newer_image};
use super::short_digest;

/// Failing image lookups are reported as a note at first, and as a problem after this time.
const LOOKUP_PATIENCE: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns a note that explains why the app isn't updated to a newer image now.
pub(crate) fn note(view: &FleetView<'_>, spec: &AppSpec, record: &AppRecord) -> Option<Finding> {
    let (app, fleet) = (&spec.name, view.fleet);
    if spec.image.track == Track::Auto && fleet.agent().is_none() {
        return Some(Finding::new(
            format!("Nothing updates app {app}"),
            "Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.",
        ));
    }
    let (digest, obstacle) = newer_image(view, spec, record)?;
    let image = format!("image {}", short_digest(digest));
    let waits =
        |help: &str| Finding::new(format!("App {app} waits for its update to {image}"), help);
    Some(match obstacle? {
        Obstacle::Rejected(rejection) => {
            let help = match rejection.retry_at {
                Some(_) => vec!["Correct the cause, and the agent tries again.".to_owned()],
                None => [format!("The agent waits for the next image. To try this one again, run `homelabctl allow-image {app}`.")].into_iter().chain(failed_upgrade::way_back(spec, fleet)).collect(),
            };
            Finding {
                reason: Some(rejection.error.clone()).filter(|error| !error.is_empty()),
                next_attempt: rejection.retry_at,
                ..Finding::new(
                    format!("The update of app {app} to {image} has failed"),
                    help.join(" "),
                )
                .since(rejection.at)
            }
        }
        // The data protection report already has a note about this.
        Obstacle::Restored => return None,
        Obstacle::NoSnapshot(issue) => waits(&issue.detail),
        Obstacle::RootDisk(workload) => Finding::new(
            format!("The agent skips the update of app {app} to {image}"),
            format!(
                "It would erase the root disk of {workload}. Update the system from inside, and remove `track`. If that disk has no data, set `track = \"follow\"`, and run `tofu apply`."
            ),
        ),
        Obstacle::TooYoung(at) => Finding {
            next_attempt: Some(at),
            ..waits("The agent rolls the image out once it has reached `min_age`.")
        },
        Obstacle::Maintenance => {
            waits("The agent rolls the image out during its next `maintenance`.")
        }
        Obstacle::Operation(other) => waits(&format!("The agent waits for {other}.")),
        Obstacle::NotReady => {
            waits("The agent rolls the image out once all workloads run as declared.")
        }
    })
}

/// Reports the images and servers whose lookups fail.
pub(crate) fn report_lookups(view: &FleetView<'_>, report: &mut Report) {
    let lookups = view.fleet.lookups.pruned(view.fleet);
    let of_servers = lookups.pauses.into_iter().map(|(url, pause)| Finding {
        reason: Some(pause.error),
        next_attempt: Some(pause.until),
        ..Finding::new(
            format!("The agent has paused its lookups at {url}"),
            "The apps keep their images. Check the server, and its login in the provider block.",
        )
        .about(Object::Image(url))
        .since(pause.since)
    });
    let of_images = lookups.tags.into_iter().filter_map(|(name, tag)| {
        let (error, since) = tag.failure?;
        let finding = Finding::new(
            format!("The agent can't look up image {name}"),
            "Its apps keep their image. Check that the tag still exists.",
        );
        Some(Finding {
            reason: Some(error),
            ..finding.about(Object::Image(name)).since(since)
        })
    });
    for finding in of_servers.chain(of_images) {
        if finding
            .since
            .is_some_and(|since| view.now.since(since) > LOOKUP_PATIENCE)
        {
            report.problems.push(finding);
        } else {
            report.notes.push(finding);
        }
    }
}
