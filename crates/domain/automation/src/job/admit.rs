//! Decides whether an apply may publish a job, what it keeps of the previous revision, and whether it runs the job.

use domain_fleet::facts::Facts;
use domain_fleet::job::JobRecord;
use domain_fleet::store::{Fleet, Progress};
use domain_spec::app::AppSpec;
use domain_spec::app::secret::PreviousRevision;
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::issue::{Issue, Step, attribute};
use domain_spec::value::moment::Moment;

/// The configuration that applies or destroys a job.
#[derive(Debug, Clone, Copy)]
pub struct Applier<'a> {
    pub owner: &'a str,
    /// Whether this is a create.
    pub is_new: bool,
    /// The project of the workloads.
    pub project: &'a str,
}

/// Refuses a job that this configuration may not change.
pub fn check_entry(name: &str, job: &JobRecord, applier: Applier<'_>) -> Result<(), Issue> {
    let refuse = |summary: String, detail: String| Err(Issue::new([], summary, detail));
    let entry = job.live_entry();
    if let Some(reason) = entry
        .and_then(|entry| entry.unread.as_ref())
        .or(job.unread.as_ref())
    {
        return refuse(
            format!("The records of job {name} can't be read"),
            format!(
                "The reason: {reason}. Use the release that has written them. If they are damaged, `homelabctl status {name}` prints the remedy."
            ),
        );
    }
    // Any configuration may create a job whose earlier create never finished, and so take it over.
    let Some(entry) = entry.filter(|entry| !applier.is_new || entry.created.is_some()) else {
        return Ok(());
    };
    if entry.owner != applier.owner {
        return refuse(
            format!("Job {name} exists already and belongs to another configuration"),
            format!("Choose another name, or take the job over with `tofu import ADDRESS {name}`."),
        );
    }
    match entry
        .project
        .as_ref()
        .filter(|project| *project != applier.project)
    {
        Some(project) => refuse(
            format!("Job {name} is in the project {project}"),
            format!(
                "The provider is set to {}. Correct its `project`.",
                applier.project
            ),
        ),
        None => Ok(()),
    }
}

/// Validates a job against the fleet's apps: no app may have its name, and the app that it executes in must exist.
pub fn check_apps(spec: &JobSpec, fleet: &Fleet) -> Vec<Issue> {
    let has_app = |name: &str| {
        let record = fleet.apps.get(name);
        record.is_some_and(|record| record.progress() != Progress::Gone)
    };
    let mut issues = Vec::from_iter(has_app(&spec.name).then(|| name_taken(&spec.name, "an app")));
    if let Action::Exec(exec) = &spec.action
        && !has_app(&exec.app)
    {
        issues.push(Issue::new(
            ["exec", "app"].map(Step::Attribute),
            format!("App {} does not exist", exec.app),
            "Check its name with `homelabctl ps`. Write `app = homelab_app.NAME.name`, so that OpenTofu creates the app first.",
        ));
    }
    issues
}

/// Refuses a container in a project where LXC can't log its exit code.
pub fn check_project(spec: &AppSpec, facts: &Facts) -> Option<Issue> {
    // For a job in a stack, the stack's checks already report this.
    (facts.forbids_low_level() && spec.stack.is_none()).then(|| {
        let project = &facts.project;
        Issue::new(
            attribute("image"),
            format!("The project {project:?} forbids raw.lxc"),
            format!("A job needs `raw.lxc` to learn its exit code. Run `incus project set {project} restricted.containers.lowlevel=allow`."),
        )
    })
}

/// Refuses an app that has the name of a job.
pub fn check_app_name(app: &str, fleet: &Fleet) -> Option<Issue> {
    fleet.has_job(app).then(|| name_taken(app, "a job"))
}

fn name_taken(name: &str, other: &str) -> Issue {
    Issue::new(
        attribute("name"),
        format!("The fleet already has {other} with the name {name}"),
        "Jobs and apps share one set of names. Choose another name. If this apply destroys the other one, apply again.",
    )
}

/// Returns the container and the secrets of the revision that an update replaces.
pub fn predecessor(before: &JobRecord) -> Option<PreviousRevision<'_>> {
    Some(PreviousRevision {
        spec: before.spec()?.container()?,
        secrets: before.secrets.as_ref(),
    })
}

/// Carries the image digest and the schedule's start time over from the previous revision, unless the declaration has
/// changed the image or the schedule.
pub fn continue_from(mut spec: JobSpec, before: &JobRecord, now: Moment) -> JobSpec {
    let published = before.spec();
    if let Some(schedule) = &mut spec.schedule {
        let same = published
            .and_then(|published| published.schedule.as_ref())
            .filter(|old| (&old.cron, &old.timezone) == (&schedule.cron, &schedule.timezone));
        schedule.since = same.map_or(now, |old| old.since);
    }
    // After a failed run, don't keep the digest: the user may have rebuilt the image under the same name.
    if let Action::Container(container) = &mut spec.action
        && let Some(old) = published.and_then(JobSpec::container)
        && let Some(digest) = old.digest_for(container)
        && container
            .image
            .digest
            .as_ref()
            .map_or(before.failure().is_none(), |own| *own == digest)
    {
        container.image.digest = Some(digest);
        container.image.config.clone_from(&old.image.config);
    }
    spec
}

/// Whether a create must forget the results of an earlier job of the same name. It keeps those of an interrupted create.
pub fn succeeds_other_job(before: &JobRecord, is_new: bool) -> bool {
    let entry = before.entry.as_ref();
    is_new && entry.is_none_or(|entry| entry.created.is_some())
}

/// Whether an apply must run `spec`.
pub fn needs_run(spec: &JobSpec, before: &JobRecord, fleet: &Fleet, is_new: bool) -> bool {
    let has_succeeded = before.runs.success.as_ref().is_some_and(|success| {
        success.hash == spec.hash()
            && !succeeds_other_job(before, is_new)
            && (!is_new || success.unit_owner == super::start::unit_owner(spec, fleet))
    });
    spec.schedule.is_none() && !has_succeeded
}
