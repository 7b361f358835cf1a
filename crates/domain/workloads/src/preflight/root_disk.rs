//! Validates an app with a kept root disk, which survives rollouts instead of being recreated from the image. Refuses
//! the changes that can't be applied to the existing disk, such as a smaller size or another pool.

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Observation, ObservedVolume};
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, Kind};
use domain_spec::value::issue::{Issue, attribute};

use crate::render::forbids_volatile;
use crate::render::root::is_root;

/// Tells the user how to discard a kept root disk and start again from the image.
pub const START_AGAIN: &str = "To start again from the image, destroy the app, delete its disk as `homelabctl status` then says, and apply.";

fn issue(summary: String, detail: impl Into<String>) -> Issue {
    Issue::new(attribute(ROOT_DISK), summary, detail)
}

fn disk(observation: &Observation) -> Option<&ObservedVolume> {
    observation
        .volumes
        .iter()
        .find(|one| one.volume == ROOT_DISK)
}

/// Validates the change from `before`, the last declaration that was applied successfully, to `spec`.
pub fn check_change(spec: &AppSpec, before: &AppSpec, observation: &Observation) -> Vec<Issue> {
    let app = &spec.name;
    let Some(disk) = spec.root_disk else {
        return Vec::from_iter((before.keeps_root_disk() || !observation.kept.is_empty()).then(|| issue(
            format!("App {app} would leave its kept root disk behind"),
            "Set `root_disk = { keep = true }` again. To start from the image instead, apply with `-replace`. The old disk then stays unused.",
        )));
    };
    let mut issues = Vec::new();
    if spec.workload.kind != before.workload.kind {
        issues.push(issue(
            format!("The root disk of app {app} fits no other `workload.kind`"),
            format!("Change `workload.kind` back. {START_AGAIN}"),
        ));
    }
    if let Some((new, old)) = disk.size.zip(before.root_disk.and_then(|disk| disk.size))
        && new < old
    {
        issues.push(issue(
            format!("The root disk of app {app} can't shrink"),
            format!(
                "Set `root_disk.size` to at least \"{}MiB\".",
                old.div_ceil(1 << 20)
            ),
        ));
    }
    let leaves = |to| {
        observation
            .workloads
            .iter()
            .flat_map(|one| &one.member)
            .any(|from| from != to)
    };
    if !before.keeps_root_disk()
        && spec.member() != before.member()
        && spec.member().is_some_and(leaves)
    {
        issues.push(issue(
            format!("App {app} must keep its root disk before it moves"),
            "Apply `root_disk` first, and then change `placement.member`.",
        ));
    }
    issues
}

/// Warns that a new image has no effect, because the app keeps its existing root disk.
pub fn unused_image(spec: &AppSpec, before: &AppSpec) -> Option<Issue> {
    (spec.keeps_root_disk() && !before.image.has_same_name(&spec.image)).then(|| {
        Issue::new(
            attribute("image"),
            format!("App {} keeps its root disk, so the new image changes nothing", spec.name),
            format!("The image counts only at the creation. Update the system from inside. {START_AGAIN}"),
        )
    })
}

/// Warns that the apply will delete the files that `spec` no longer declares. The image's version of such a file is not
/// restored.
pub fn undeclared_files(spec: &AppSpec, before: &AppSpec) -> Option<Issue> {
    let mut gone = before.files.clone();
    gone.retain(|path, file| !file.write_once && !spec.files.contains_key(path));
    let paths = Vec::from_iter(gone.into_keys()).join(", ");
    (spec.keeps_root_disk() && !paths.is_empty()).then(|| {
        Issue::new(
            attribute("files"),
            format!("The apply will delete files from the root disk of app {}", spec.name),
            format!("The app no longer declares {paths}. If the image had a file at such a path, that file doesn't come back."),
        )
    })
}

/// Checks `spec` against the disk that exists.
pub fn check_disk(spec: &AppSpec, observation: &Observation) -> Vec<Issue> {
    let issues = [
        check_pool(spec, observation),
        check_only_disk(spec, observation),
    ];
    let issues = issues.into_iter().flatten();
    issues.filter(|_| spec.keeps_root_disk()).collect()
}

pub(super) fn check_cluster(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
) -> Vec<Issue> {
    if !spec.keeps_root_disk() {
        return Vec::new();
    }
    let of_oci = observation.from_oci_image.first().map(|name| {
        issue(
            format!("Instance {name} comes from an OCI image"),
            "Apply the new image without `root_disk` first, or keep the data in `volumes`.",
        )
    });
    let of_project = check_project(spec, facts).into_iter();
    of_project
        .chain(check_disk(spec, observation))
        .chain(of_oci)
        .collect()
}

/// Refuses a project that forbids low-level config keys. A carrier (an unbootable instance that only holds a root disk)
/// needs `raw.*` keys, and a copy of the disk needs `volatile.*` keys.
fn check_project(spec: &AppSpec, facts: &Facts) -> Option<Issue> {
    let (project, kind) = (&facts.project, spec.workload.kind);
    let instances = match kind {
        Kind::Container => "containers",
        Kind::Vm => "virtual-machines",
    };
    forbids_volatile(facts.project_config.as_ref()?, kind).then(|| issue(
        format!("The project {project:?} forbids the settings of a kept root disk"),
        format!("Run `incus project set {project} restricted.{instances}.lowlevel=allow restricted.snapshots=allow restricted.backups=allow`."),
    ))
}

fn check_pool(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let declared = spec
        .workload
        .devices
        .values()
        .find(|one| is_root(one))?
        .get("pool")?;
    let (app, pool) = (&spec.name, &disk(observation)?.pool);
    (pool != declared).then(|| issue(
        format!("The root disk of app {app} is in the pool {pool}"),
        format!("The provider doesn't move a disk between pools. Set `pool = {pool:?}` on the root device."),
    ))
}

fn check_only_disk(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let stored =
        disk(observation).filter(|disk| disk.is_detached && observation.kept.is_empty())?;
    let running = observation
        .workloads
        .iter()
        .find(|one| one.status.is_reachable())?;
    Some(issue(
        format!("App {} has two root disks", spec.name),
        format!(
            "An earlier app has left {0}. To keep the disk of {1}, delete the earlier one as `homelabctl status` says. Another \
             app with `root_disk` can take its data first: `homelabctl restore OTHER --from {0}`. To erase the disk of {1} and \
             return to the earlier one, apply with `-replace`.",
            stored.name, running.name
        ),
    ))
}
