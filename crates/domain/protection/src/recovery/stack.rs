//! Decides how a stack whose volumes are all replicated leaves a fenced member.
//!
//! The stack's entry gets the new member first. Then Incus assigns the workloads to that member, which copies no data.
//! The agent starts the apps as after a boot, so it keeps their order.

use std::collections::BTreeSet;

use domain_fleet::data::Activity;
use domain_fleet::job::record::Run;
use domain_fleet::observation::{Member, Observation, Status, Workload};
use domain_fleet::store::entry::Entry;
use domain_fleet::store::entry::relocation::Relocation;
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::unit::{Unit, UnitsByMember};
use domain_fleet::view::FleetView;
use domain_spec::app::{AppSpec, Strategy, VolumeClass};
use domain_spec::image::supports_architecture;
use domain_spec::stack::StackSpec;
use domain_workloads::render::root::is_root;
use domain_workloads::rollout::placement::{is_eligible, load};
use domain_workloads::rollout::relocation::ties;

use crate::{duty, failover};

/// The steps that are left, in their order.
#[derive(Debug, Clone)]
pub struct StackRecovery {
    pub stack: String,
    pub to: String,
    /// The stack's next revision, unless the present one names `to`.
    pub entry: Option<Entry<StackSpec>>,
    /// The instances on the fenced member that Incus assigns to `to`.
    pub workloads: Vec<String>,
    /// The next revision of each app that is still on the old member, because that has returned between the steps.
    pub apps: Vec<(String, Entry)>,
}

impl StackRecovery {
    /// Returns the steps that are due now. No workload goes to a member in `closed`.
    pub fn due(view: &FleetView<'_>, stack: &str, closed: &BTreeSet<String>) -> Option<Self> {
        let (entry, unit) = (view.fleet.stack(stack)?, Unit::Stack(stack.to_owned()));
        let home = failover::home(view, &unit)?;
        let is_fenced = |member: &str| super::fence(view, member).is_some();
        let to = if is_fenced(home) {
            destination(view, stack, home, closed).ok()?
        } else {
            home.to_owned()
        };
        let pools = shared_pools(view, &unit)?;
        let (mut workloads, mut apps) = (Vec::new(), Vec::new());
        for (app, record) in view.fleet.apps_of(stack) {
            let (observation, mut returned) = (view.apps.get(app)?, Vec::new());
            for workload in &observation.workloads {
                let Some(member) = workload.member.as_deref().filter(|member| *member != to) else {
                    continue;
                };
                if is_fenced(member) && can_move(record, workload, &pools) {
                    workloads.push(workload.name.clone());
                } else if workload.status == Status::Running
                    && record.rollout_record.serves(workload)
                {
                    returned.push(workload);
                }
            }
            if !returned.is_empty() && record.progress() == Progress::Done {
                let relocations =
                    Relocation::of_all(returned, &to, "its stack has left a failed member");
                apps.push((
                    app.to_owned(),
                    record.entry.as_ref()?.relocating(&to, None, relocations),
                ));
            }
        }
        for (spec, run) in runs_with_volumes(view, stack) {
            let has_left = run.workload(view, spec.name.as_str()).is_some();
            if !has_left && run.member.as_deref().is_some_and(is_fenced) {
                workloads.push(run.instance.clone());
            }
        }
        let is_due = (home != to || !workloads.is_empty() || !apps.is_empty())
            && duty::is_own(view, &unit)
            && duty::blocker(view, &unit, Activity::Failover).is_none();
        is_due.then(|| Self {
            stack: stack.to_owned(),
            entry: (home != to).then(|| entry.settled_on(&to)),
            to,
            workloads,
            apps,
        })
    }
}

/// Returns the pools of the unit's volumes, if it has some and all are replicated.
fn shared_pools(view: &FleetView<'_>, unit: &Unit) -> Option<BTreeSet<String>> {
    let volumes = view.fleet.declared_volumes(unit, view.project);
    let is_shared = volumes
        .iter()
        .all(|one| one.class == VolumeClass::Replicated);
    (is_shared && !volumes.is_empty())
        .then(|| volumes.into_iter().map(|one| one.new.pool).collect())
}

/// Whether the workload has its root disk in one of `pools`. An app with replicated volumes of its own always has.
fn can_move(record: &AppRecord, workload: &Workload, pools: &BTreeSet<String>) -> bool {
    let stored = (record.rollout_record).workload_record(&workload.place, workload.generation);
    match stored.and_then(|stored| stored.root_pool.as_ref()) {
        Some(pool) => pools.contains(pool),
        None => record.spec().is_some_and(|spec| !spec.volumes.is_empty()),
    }
}

/// Returns an instance on `home` that keeps the stack there. An instance with a local root disk would stay behind, so it
/// must be able to run twice, and must keep no volume attached.
fn anchor<'a>(
    view: &'a FleetView<'_>,
    unit: &'a Unit,
    home: &str,
    pools: &BTreeSet<String>,
) -> Option<&'a str> {
    let is_there = |one: &&Workload| one.member.as_deref() == Some(home);
    let of_app = |(app, record): (&str, &AppRecord)| {
        let spec = record.spec()?;
        let may_stay = spec.strategy() == Strategy::BlueGreen && spec.stack_volumes.is_empty();
        let mut workloads = view.apps.get(app)?.workloads.iter().filter(is_there);
        workloads.find(|one| !may_stay && !can_move(record, one, pools))
    };
    let of_job = |(spec, run): (&AppSpec, &'a Run)| {
        let declares_root = spec.workload.devices.values().any(is_root);
        (declares_root && run.member.as_deref() == Some(home)).then_some(run.instance.as_str())
    };
    let app = view.fleet.apps_of(unit.name()).find_map(of_app);
    (app.map(|one| one.name.as_str()))
        .or_else(|| runs_with_volumes(view, unit.name()).find_map(of_job))
}

/// Returns the runs whose containers have volumes of the stack attached. On an offline member, a container outlasts its run.
fn runs_with_volumes<'a>(
    view: &'a FleetView<'_>,
    stack: &'a str,
) -> impl Iterator<Item = (&'a AppSpec, &'a Run)> {
    let specs = view.fleet.jobs_of(stack);
    let with_volumes = specs.filter(|spec| !spec.stack_volumes.is_empty());
    let of_job = |spec: &'a AppSpec| {
        let job = spec.name.as_str();
        let (runs, seen) = (&view.fleet.jobs.get(job)?.runs, view.jobs.get(job)?);
        let exists = |run: &&Run| {
            seen.unclear.contains(&run.instance) || seen.workload(&run.instance).is_some()
        };
        let runs = runs.current.iter().chain(&runs.last).chain(&runs.earlier);
        Some(runs.filter(exists).map(move |run| (spec, run)))
    };
    with_volumes.filter_map(of_job).flatten()
}

/// Returns the member on which the stack restarts if `home` fails, or else why it must wait for that member.
pub(super) fn destination(
    view: &FleetView<'_>,
    stack: &str,
    home: &str,
    closed: &BTreeSet<String>,
) -> Result<String, String> {
    let unit = Unit::Stack(stack.to_owned());
    let pools = shared_pools(view, &unit).ok_or_else(|| format!("its stack is on {home}"))?;
    if let Some(tie) = view.fleet.specs_of(&unit).flat_map(ties).next() {
        return Err(format!("its stack uses {tie} of {home}"));
    }
    let specs = view.fleet.specs_of(&unit);
    let apps =
        Vec::from_iter(specs.filter_map(|spec| Some((spec, view.apps.get(spec.name.as_str())?))));
    if let Some(anchor) = anchor(view, &unit, home, &pools) {
        return Err(format!("the root disk of {anchor} is on {home}"));
    }
    let failed = view.members.iter().find(|one| one.name == home);
    let fits = |member: &&Member| {
        let name = &member.name;
        let takes =
            |seen: &Observation| is_eligible(seen, name, None) && !seen.occupied.contains(name);
        member.schedulable
            && name != home
            && !closed.contains(name)
            && failed
                .is_none_or(|one| supports_architecture(&member.architecture, &one.architecture))
            && apps.iter().all(|(_, observation)| takes(observation))
    };
    // Count the stacks that have just left the same member.
    let expected: UnitsByMember = view.fleet.stacks_by_member();
    let load_of =
        |member: &&Member| (apps.first()).map(|(_, seen)| load(seen, &expected, &member.name));
    let chosen = view.members.iter().filter(fits).min_by_key(load_of);
    let chosen = chosen.filter(|_| !apps.is_empty());
    (chosen.map(|member| member.name.clone()))
        .ok_or_else(|| "no other member can take its stack".to_owned())
}
