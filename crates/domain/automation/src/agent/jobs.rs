//! Chooses the acting agent's task for each `homelab_job`. The agent starts scheduled runs, and takes over runs whose
//! process has ended.

use domain_fleet::job::{JobRecord, step};
use domain_fleet::view::FleetView;

use super::Agent;
use super::order::Task;
use super::protection::KeyedTask;
use super::schedule::TaskKey;
use crate::job::start;

impl Agent {
    pub(super) fn job_tasks(&mut self, view: &FleetView<'_>) -> Vec<KeyedTask> {
        let readable =
            view.fleet.jobs.iter().filter(|(name, job)| {
                view.jobs.contains_key(name.as_str()) && job.unread.is_none()
            });
        let order = |(name, job): (&String, &JobRecord)| {
            // The version changes whenever a run ends, which resets the task's backoff.
            let version = job.runs.last.as_ref().map_or(0, |run| run.number);
            let task = self
                .has_work(view, name, job)
                .then(|| Task::Run(name.clone()));
            (TaskKey::Run(name.clone()), version.to_string(), task)
        };
        readable.map(order).collect()
    }

    fn has_work(&mut self, view: &FleetView<'_>, name: &str, job: &JobRecord) -> bool {
        if let Some(run) = &job.runs.current {
            return self.has_ended(
                view,
                &format!("run {} of job {name}", run.number),
                run.process.as_deref(),
            );
        }
        let due = job
            .next_time(view.in_zone)
            .filter(|time| self.timers.has_elapsed(time.since(view.now)));
        due.is_some_and(|time| start::obstacle(view, name, time).is_none())
            || !step::leftovers(view, name).is_empty()
    }
}
