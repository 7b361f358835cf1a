//! Decides whether a run of a `homelab_job` may start, and on which member.

use core::time::Duration;

use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Run, Stage, Trigger};
use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::store::Fleet;
use domain_fleet::store::history::Author;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::app::{AppSpec, workload_name};
use domain_spec::job::{Action, Exec, JobSpec};
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::placement::{count_on, is_eligible};
use domain_workloads::stack::apps;

/// How long a job's container waits for the network lease of its stack. If it runs without the lease, a failover needs
/// manual confirmation.
pub const LEASE_WAIT: Duration = Duration::from_secs(45);

/// How long a container waits for the lease once it has its guard, which drops its packets until the lease covers it.
const GUARDED_LEASE_WAIT: Duration = Duration::from_secs(180);

/// Why a run can't begin now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// Another operation is in progress, and will end by itself.
    Busy(String),
    /// The app, the stack or the member of the job is not available.
    Unavailable(String),
}

impl Obstacle {
    pub fn reason(&self) -> &str {
        let (Self::Busy(reason) | Self::Unavailable(reason)) = self;
        reason
    }
}

/// The request for a run.
#[derive(Debug, Clone)]
pub struct Request {
    pub trigger: Trigger,
    /// A random id.
    pub id: String,
    /// The id of the apply or CLI process that requests the run; `None` for the agent.
    pub process: Option<String>,
    pub author: Author,
}

/// Plans the next run of a job that isn't running. `observation` is the observation of the job.
pub fn plan(
    view: &FleetView<'_>,
    (job, spec): (&JobRecord, &JobSpec),
    observation: &Observation,
    request: Request,
) -> Result<Run, Obstacle> {
    let number = job.runs.count + 1;
    let (member, workload) = locate(view, spec, observation, request.trigger)?;
    Ok(Run {
        number,
        id: request.id,
        trigger: request.trigger,
        revision: job.revision(),
        hash: spec.hash(),
        unit: view.fleet.unit_of_job(spec),
        unit_owner: unit_owner(spec, view.fleet),
        instance: workload.map_or_else(
            || workload_name(&spec.name, None, number),
            |(_, one)| one.name.clone(),
        ),
        exec: workload.map(|(app, one)| (app.to_owned(), one.started_at.clone())),
        member,
        process: request.process,
        by: request.author.name,
        began_at: request.author.at,
        started_at: None,
        timeout_seconds: spec.timeout_seconds,
        stage: Stage::Preparing,
        unknown: Default::default(),
    })
}

/// Returns why the run for the schedule's `time` can't begin now.
pub(crate) fn obstacle(view: &FleetView<'_>, name: &str, time: Moment) -> Option<Obstacle> {
    let (job, seen) = view.fleet.jobs.get(name).zip(view.jobs.get(name))?;
    if job.runs.current.is_some() {
        return Some(Obstacle::Busy("its previous run has not ended".to_owned()));
    }
    locate(view, job.spec()?, seen, Trigger::Schedule(time)).err()
}

type Location<'a> = (Option<String>, Option<(&'a str, &'a Workload)>);

/// Returns the member for the next run. For an `exec` job, also returns the app and the workload to run it in.
fn locate<'a>(
    view: &'a FleetView<'_>,
    spec: &'a JobSpec,
    observation: &Observation,
    trigger: Trigger,
) -> Result<Location<'a>, Obstacle> {
    check_operations(view, spec, trigger)?;
    match &spec.action {
        Action::Container(container) => Ok((member_for(view, container, observation)?, None)),
        Action::Exec(exec) => {
            let workload = workload_for(view, exec)?;
            Ok((workload.member.clone(), Some((&exec.app, workload))))
        }
    }
}

fn check_operations(
    view: &FleetView<'_>,
    spec: &JobSpec,
    trigger: Trigger,
) -> Result<(), Obstacle> {
    let kind = match trigger {
        Trigger::Schedule(_) => Kind::ScheduledJob,
        Trigger::Apply | Trigger::Manual => Kind::Job,
    };
    if kind == Kind::ScheduledJob && view.fleet.is_job_paused(spec) {
        return Err(Obstacle::Unavailable("its apps are stopped".to_owned()));
    }
    let unit = view.fleet.unit_of_job(spec);
    // A hold can target a job by name, just like an app.
    let mut targets = vec![Target::App(&spec.name), Target::AllMembers];
    targets.extend(unit.as_ref().map(Target::Unit));
    match operation::blocker(view.fleet, kind, &targets, view.now) {
        Some(other) if kind == Kind::Job && other.needs_person() => {
            Err(Obstacle::Unavailable(other.refusal()))
        }
        Some(other) => Err(Obstacle::Busy(format!("it waits for {other}"))),
        None => Ok(()),
    }
}

fn member_for(
    view: &FleetView<'_>,
    container: &AppSpec,
    observation: &Observation,
) -> Result<Option<String>, Obstacle> {
    let placement = match &container.stack {
        Some(name) => {
            let stack = apps::find(view.fleet, name, view.project);
            let missing = |_| Obstacle::Unavailable(format!("stack {name} is not available"));
            container.placed_in(stack.map_err(missing)?).placement
        }
        None => container.placement.clone(),
    };
    if observation.members.is_empty() {
        return Ok(None);
    }
    let names = observation.members.iter().map(|member| &member.name);
    let eligible = names.filter(|name| is_eligible(observation, name, placement.as_ref()));
    let chosen = eligible.min_by_key(|name| count_on(observation, name));
    chosen.cloned().map(Some).ok_or_else(|| {
        Obstacle::Unavailable(match placement.and_then(|placement| placement.member) {
            Some(member) => format!("member {member} is not available"),
            None => "no member that may run it is online".to_owned(),
        })
    })
}

fn workload_for<'a>(view: &'a FleetView<'_>, exec: &Exec) -> Result<&'a Workload, Obstacle> {
    let app = exec.app.as_str();
    let found = view.fleet.apps.get(app).zip(view.apps.get(app));
    let serving = found.and_then(|(record, observation)| {
        observation.workloads.iter().find(|one| {
            let slot = record.rollout_record.slots.get(&one.place);
            one.status == Status::Running
                && slot.is_some_and(|slot| slot.serving == Some(one.generation))
        })
    });
    serving.ok_or_else(|| Obstacle::Unavailable(format!("app {app} is not running")))
}

pub(super) fn unit_owner(spec: &JobSpec, fleet: &Fleet) -> Option<String> {
    match fleet.unit_of_job(spec)? {
        Unit::Stack(name) => Some(fleet.stack(&name)?.owner.clone()),
        Unit::App(name) => Some(fleet.apps.get(&name)?.entry.as_ref()?.owner.clone()),
    }
}

/// Whether the container of `run` must wait until the lease of its stack covers it.
pub fn awaits_lease(fleet: &Fleet, run: &Run) -> bool {
    let (Some(unit), Some(member), None) = (&run.unit, &run.member, &run.exec) else {
        return false;
    };
    let can_guard = fleet.lease_members.get(member).is_some_and(|state| {
        state.problem.is_none() && !state.unguardable.contains_key(&run.instance)
    });
    let holder = fleet.holders.get(unit);
    let is_covered = holder.is_some_and(|(_, record)| record.workloads.contains_key(&run.instance));
    fleet.needs_network_lease(unit) && can_guard && !is_covered
}

/// Whether a container keeps waiting for its lease after [`LEASE_WAIT`]. A guarded container does, because it would
/// start without a network, and Incus asks DHCP only once. Fails if `waited` exceeds the timeout.
pub fn keeps_waiting(
    view: &FleetView<'_>,
    job: &str,
    run: &Run,
    waited: Duration,
) -> Result<bool, String> {
    let is_guarded = view
        .jobs
        .get(job)
        .is_some_and(|seen| seen.guarded.contains_key(&run.instance));
    let is_reachable = run
        .workload(view, job)
        .is_some_and(|one| one.status.is_reachable());
    match is_guarded && is_reachable {
        true if waited >= GUARDED_LEASE_WAIT => Err(format!(
            "{} would have no network, because the agent of its member has not given it the stack's network lease",
            run.instance
        )),
        waits => Ok(waits),
    }
}

/// Whether the unit of `run` is frozen for a snapshot. Starting the run would make that snapshot inconsistent.
pub fn is_frozen(fleet: &Fleet, run: &Run) -> bool {
    let data = run.unit.as_ref().and_then(|unit| fleet.data_of(unit));
    data.is_some_and(|data| data.freeze.is_some())
}

/// Whether the run may still start. `view` must have been read after [`Run::starting`] was stored. A move or a failover
/// also stores its record first and then checks for runs, so at least one of the two sees the other.
pub fn may_start(run: &Run, view: &FleetView<'_>, name: &str) -> bool {
    let job = view.fleet.jobs.get(name);
    let job = job.filter(|job| job.revision() == run.revision);
    let Some(spec) = job.and_then(JobRecord::spec) else {
        return false;
    };
    let is_home = match (&run.unit, &run.exec) {
        (Some(Unit::Stack(stack)), None) => apps::find(view.fleet, stack, view.project)
            .is_ok_and(|stack| stack.member == run.member),
        _ => true,
    };
    is_home && check_operations(view, spec, run.trigger).is_ok()
}
