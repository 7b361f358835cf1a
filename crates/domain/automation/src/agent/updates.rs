//! Chooses the acting agent's tasks for automatic updates: resolving the digests of images, and updating apps.

use std::collections::BTreeMap;

use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;

use super::Agent;
use super::order::Task;
use super::protection::KeyedTask;
use super::schedule::TaskKey;
use crate::update::{self, Step};

impl Agent {
    pub(super) fn update_tasks(&mut self, view: &FleetView<'_>) -> Vec<KeyedTask> {
        let fleet = view.fleet;
        let schedule = fleet.lookups.schedule(fleet, view.project).into_iter();
        let due = Vec::from_iter(
            schedule
                .filter(|(at, _)| self.timers.has_elapsed(at.since(view.now)))
                .map(|(_, lookup)| lookup),
        );
        // The apps of a stack share their data, so they update one at a time. Finishing an update takes precedence over
        // starting the next.
        let mut tasks: BTreeMap<Unit, Option<Task>> = BTreeMap::new();
        for (spec, record) in fleet.auto_updated() {
            let task = tasks.entry(Unit::of(spec)).or_default();
            if let Some(step) = update::next_step(view, spec, record)
                .filter(|step| task.is_none() || !matches!(step, Step::Begin { .. }))
            {
                *task = Some(Task::Update {
                    record: Box::new(record.clone()),
                    step,
                });
            }
        }
        let updates = tasks
            .into_iter()
            .map(|(unit, task)| (TaskKey::Update(unit), String::new(), task));
        updates
            .chain([(
                TaskKey::Lookups,
                String::new(),
                (!due.is_empty()).then_some(Task::LookUp(due)),
            )])
            .collect()
    }
}
