//! Builds the plan's warnings about how an OCI container's program runs: as PID 1, or under LXC's init.

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Observation, Workload};
use domain_spec::app::AppSpec;
use domain_spec::app::oci::ProcessModel;
use domain_spec::app::oci::init::Init;
use domain_spec::value::issue::{Issue, attribute};

/// Returns the warnings about workloads that run under LXC's init. `spec` has the planned digest.
pub fn of_workloads(
    spec: &AppSpec,
    published: Option<&AppSpec>,
    observation: &Observation,
) -> Vec<Issue> {
    if !spec.image.is_oci() {
        return Vec::new();
    }
    let hashes = [spec.hash(), spec.unsized_hash()];
    let stays = |one: &Workload| hashes.contains(&one.spec) || hashes.contains(&one.unsized_spec);
    let is_rollout = !observation.workloads.iter().any(stays);
    let containers = || observation.containers.values();
    let was_under_init = if observation.containers.is_empty() {
        published
            .is_some_and(|one| one.image.is_oci() && one.image.process_model == ProcessModel::Incus)
    } else {
        containers().any(|one| one.model == ProcessModel::Incus && one.init != Init::Program)
    };
    let mut warnings = Vec::new();
    if is_rollout
        && was_under_init
        && ProcessModel::after(spec, published) == ProcessModel::Docker
        && spec.workload.process.init != Some(true)
    {
        warnings.push(changeover(&spec.name));
    }
    let has_data =
        !(spec.volumes.is_empty() && spec.stack_volumes.is_empty() && spec.mounts.is_empty());
    if (has_data || spec.workload.stop_grace_seconds.is_some())
        && containers().any(|one| one.init == Init::UnguardedLxc)
    {
        warnings.push(short_grace(&spec.name, is_rollout));
    }
    warnings
}

fn changeover(app: &str) -> Issue {
    Issue::new(
        attribute("workload"),
        format!("This rollout makes the program of app {app} process 1"),
        "Until now it ran under an init of Incus, which sent SIGTERM to all its processes. From now on only the program \
         gets the stop signal, as under Docker. If it has no handler for that signal, or relies on the signal to its child \
         processes, set `workload.init = true`.\n\nThe program also gets `$HOSTNAME`, and the variables that you declare as empty. \
         Nothing of this changes in a project that forbids `raw.lxc`.",
    )
}

fn short_grace(app: &str, is_rollout: bool) -> Issue {
    let remedy = if is_rollout {
        format!(
            "Try `homelabctl exec {app} -- /bin/sh -c :`. If that fails, make the program save its data before you apply."
        )
    } else {
        "The next rollout ends this. To start one, set `workload.init = false`, or `true` to keep an init.".to_owned()
    };
    Issue::new(
        attribute("workload"),
        format!("App {app} may get only one second of its grace period"),
        format!(
            "Its workload runs under an init of Incus that kills the program one second into a stop. An apply, the agent \
             and homelabctl avoid that if the image has /bin/sh. `incus stop` and a shutdown of the member don't.\n\n{remedy}"
        ),
    )
}

/// Warns that the program can't be PID 1, because the project forbids `raw.lxc`.
pub fn of_project(spec: &AppSpec, facts: &Facts) -> Option<Issue> {
    (spec.image.is_oci() && facts.forbids_low_level() && spec.workload.process.init != Some(true)).then(|| {
        let project = &facts.project;
        Issue::new(
            attribute("workload"),
            format!("The program of app {} can't be process 1", spec.name),
            format!(
                "The project {project:?} forbids `raw.lxc`, so the program runs under an init of Incus. A stop sends SIGTERM \
                 to all processes, whatever the image's STOPSIGNAL is. At a shutdown of the member, the grace period is 30s. \
                 The program gets no `$HOSTNAME` and no empty variables.\n\n\
                 Set `workload.init = true` to accept this, or run `incus project set {project} restricted.containers.lowlevel=allow`."
            ),
        )
    })
}
