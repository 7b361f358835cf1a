//! Lists the apps, addresses and jobs that planned work interrupts, as sentences for plans and CLI commands.

use domain_spec::app::AppSpec;
use domain_spec::job::{Action, JobSpec};

use crate::moves::Phase;
use crate::store::Fleet;
use crate::unit::Unit;

/// Describes the side effects of stopping `apps` on their addresses and their jobs.
pub fn of_stop(fleet: &Fleet, apps: &[String]) -> Vec<String> {
    let records = apps.iter().filter_map(|app| fleet.apps.get(app));
    let running = records.filter(|record| !record.must_stay_off());
    let addresses = running.filter_map(|record| address(record.spec()?));
    let scheduled = jobs(fleet, apps).filter(|job| job.schedule.is_some());
    let scheduled = scheduled.map(|job| job.name.clone());
    let lines = [
        list("These addresses don't answer meanwhile", addresses),
        list("These jobs may miss their schedule", scheduled),
        running_jobs(fleet, apps),
    ];
    lines.into_iter().flatten().collect()
}

/// Describes the work that an apply or a destroy of `app` doesn't wait for.
pub fn running_work(fleet: &Fleet, app: &str) -> Vec<String> {
    let moving = fleet.moves.get(&fleet.unit_of(app));
    let moving =
        moving.filter(|(_, record)| matches!(record.phase, Phase::Copying | Phase::Switching));
    let moving = moving.map(|(_, record)| {
        format!(
            "The {} of {} is running, and may be rolled back.",
            record.noun(),
            record.unit
        )
    });
    let jobs = running_jobs(fleet, &[app.to_owned()]);
    jobs.into_iter().chain(moving).collect()
}

/// Names the running jobs that need one of `apps`.
pub fn running_jobs(fleet: &Fleet, apps: &[String]) -> Option<String> {
    let is_running = |job: &&JobSpec| fleet.current_runs().any(|(name, _)| name == job.name);
    let names = jobs(fleet, apps)
        .filter(is_running)
        .map(|job| job.name.clone());
    list("These jobs are running, and may fail", names)
}

/// Returns the jobs that run in one of `apps`, or in its stack.
pub fn jobs<'a>(fleet: &'a Fleet, apps: &'a [String]) -> impl Iterator<Item = &'a JobSpec> {
    let is_affected = move |unit: Unit| apps.iter().any(|app| fleet.unit_of(app) == unit);
    let all = fleet.jobs.values().filter_map(|job| job.spec());
    all.filter(move |job| match &job.action {
        Action::Exec(exec) => apps.contains(&exec.app),
        Action::Container(_) => fleet.unit_of_job(job).is_some_and(is_affected),
    })
}

/// Says where clients reach an app with a service.
pub fn address(spec: &AppSpec) -> Option<String> {
    let (app, service) = (&spec.name, spec.service.as_ref()?);
    let mut ports = Vec::from_iter(service.ports.iter().map(|port| port.listen.to_string()));
    ports.dedup();
    Some(match service.address {
        Some(address) => format!("{address} ({app})"),
        None => format!("the member's port {} ({app})", ports.join(" and ")),
    })
}

/// Returns `heading: a, b.`, unless there is nothing to list.
pub fn list(heading: &str, items: impl IntoIterator<Item = String>) -> Option<String> {
    let items = Vec::from_iter(items);
    (!items.is_empty()).then(|| format!("{heading}: {}.", items.join(", ")))
}
