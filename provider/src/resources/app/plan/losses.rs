//! Warns of what goes with the workloads that an apply deletes: data on their root disks, and the runs of jobs.

use std::collections::BTreeSet;

use domain_fleet::observation::Workload;
use domain_fleet::root_disk;
use domain_spec::app::Replicas;
use tfplugin::Diagnostic;

use crate::resources::app::private::Private;

/// What the apply does with the app's workloads.
#[derive(Clone, Copy)]
pub(super) enum Change<'a> {
    Destroys,
    /// It deletes all workloads but these.
    Keeps(&'a BTreeSet<String>),
    /// The declaration has unknown values.
    Unknown,
}

pub(super) fn warnings(seen: &Private, change: Change<'_>) -> Vec<Diagnostic> {
    let Some(spec) = &seen.spec else {
        return Vec::new();
    };
    let is_deleted = |one: &&Workload| match change {
        Change::Keeps(remaining) => !remaining.contains(&one.name),
        Change::Destroys | Change::Unknown => true,
    };
    let (actor, cause) = match change {
        Change::Destroys => ("The apply will", "The app is destroyed."),
        Change::Keeps(_) if seen.rollout_record.is_stopped => {
            ("The next start will", "This change deletes a workload.")
        }
        Change::Keeps(_) => ("The apply will", "This change deletes a workload."),
        Change::Unknown => (
            "The apply may",
            "A value is unknown until the apply, and most changes replace the workloads.",
        ),
    };
    let warn = |what: &str, lines: &[String]| {
        (!lines.is_empty()).then(|| {
            Diagnostic::warning(format!("{actor} {what} of app {}", spec.name))
                .detail(format!("{cause} {}", lines.join("\n")))
        })
    };
    let disks = root_disk::holders(spec, &seen.observation).filter(is_deleted);
    let mut disks = Vec::from_iter(disks.map(root_disk::warning));
    if !disks.is_empty()
        && matches!(change, Change::Keeps(_))
        && spec.replicas == Replicas::Count(1)
    {
        disks.push("To keep it, set `root_disk = { keep = true }`.".to_owned());
    }
    let disks = warn("erase the root disk", &disks);
    let interruption = warn("interrupt running work", &seen.running_work).filter(|_| {
        seen.observation
            .workloads
            .iter()
            .any(|one| is_deleted(&one))
    });
    disks.into_iter().chain(interruption).collect()
}
