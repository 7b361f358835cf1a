//! Adds to the status what each rollout waits for.

use std::collections::HashSet;
use std::time::Duration;

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::view::FleetView;
use reconcile::cluster::Cluster;
use reconcile::snapshot::waits;
use status::FleetStatus;
use tokio::time::timeout;

use crate::output::plain;

/// Incus asks every member for its operations, so a member that has just failed lets the request hang.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Adds nothing if the read fails, because the rest of the status is useful without it.
pub(super) async fn add(status: &mut FleetStatus, cluster: &Cluster, view: &FleetView<'_>) {
    let Ok(Ok(waits)) = timeout(READ_TIMEOUT, Box::pin(waits::read(cluster, view))).await else {
        return;
    };
    for (app, wait) in waits {
        // An app's rollout comes before its other changes.
        let object = format!("app {app}");
        if let Some(change) = status.changes.iter_mut().find(|one| one.object == object) {
            (change.waits_for, change.wait_detail) = (Some(wait.what), wait.detail);
        }
    }
}

/// Returns one sentence for each rollout.
pub(super) fn lines(status: &FleetStatus) -> impl Iterator<Item = String> {
    status.changes.iter().filter_map(|change| {
        let (app, what) = (
            change.object.strip_prefix("app ")?,
            change.waits_for.as_ref()?,
        );
        Some(plain(&match &change.wait_detail {
            Some(detail) => format!("App {app} waits for {what}: {detail}."),
            None => format!("App {app} waits for {what}."),
        }))
    })
}

/// Returns the apps that [`lines`] names.
pub(super) fn apps(status: &FleetStatus) -> HashSet<&str> {
    let waiting = status.changes.iter().filter(|one| one.waits_for.is_some());
    waiting
        .filter_map(|one| one.object.strip_prefix("app "))
        .collect()
}

/// Replaces the changes of the `waiting` apps with one finding for each advice, so that a large apply fits on a screen.
pub(super) fn merge_changes(problems: &mut Vec<Finding>, waiting: &HashSet<&str>) {
    let mut changes = Vec::from_iter(problems.extract_if(.., |one| {
        one.is_change && matches!(&one.object, Object::App(app) if waiting.contains(app.as_str()))
    }));
    changes.sort_by(|one, other| one.help.cmp(&other.help));
    for group in changes.chunk_by(|one, other| one.help == other.help) {
        problems.push(match group {
            [only] => only.clone(),
            _ => Finding {
                is_change: true,
                ..Finding::new(format!("{} apps are changing", group.len()), &group[0].help)
            },
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watch_merges_running_rollouts_and_keeps_failures() {
        let finding = |(app, is_change): (&str, bool)| Finding {
            is_change,
            ..Finding::new(app, "Wait.").about(Object::App(app.to_owned()))
        };
        let mut problems = Vec::from(
            [
                ("a", true),
                ("failed", false),
                ("b", true),
                ("moving", true),
            ]
            .map(finding),
        );
        merge_changes(&mut problems, &["a", "b", "failed"].into());
        let summaries = Vec::from_iter(problems.iter().map(|one| &one.summary));
        assert_eq!(summaries, ["failed", "moving", "2 apps are changing"]);
    }
}
