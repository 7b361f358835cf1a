//! Chooses the acting agent's tasks that protect data, such as standby copies, backups and restore tests. They have
//! their own task keys, separate from those of app repairs.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::Activity;
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::unit::Unit;
use domain_fleet::view::{self, FleetView};
use domain_protection::duty::{self, Duty};
use domain_protection::{autostart, collector, restore_test, snapshot, standby};
use domain_spec::value::moment::Moment;

use super::order::Task;
use super::schedule::TaskKey;
use super::{Agent, stagger};

/// A task's key, its version, and the work to start.
pub(super) type KeyedTask = (TaskKey, String, Option<Task>);

impl Agent {
    pub(super) fn protection_tasks(&mut self, view: &FleetView<'_>) -> Vec<KeyedTask> {
        let changes = duty::autostart_changes(view);
        let has_work = !changes.is_empty() || !autostart::record::updates(view).is_empty();
        let mut tasks = vec![(
            TaskKey::Autostart,
            String::new(),
            has_work.then_some(Task::SetAutostart(changes)),
        )];
        // Run one backup at a time in each repository. Two concurrent `restic init` calls would overwrite each other's
        // keys.
        let mut backups: BTreeMap<&String, Vec<(Moment, Unit)>> = BTreeMap::new();
        let mut units = view.fleet.protected_units();
        units.retain(|unit| duty::is_own(view, unit));
        let copy_begins = copy_begins(view, &units);
        for unit in &units {
            let task = |duty| Task::Protect {
                unit: unit.clone(),
                duty,
            };
            let record = view.fleet.data_of(unit);
            let has_returned =
                record.is_some_and(|record| record.returned(view.members).next().is_some());
            let may_rescue = || {
                operation::blocker(
                    view.fleet,
                    Kind::RescueOldData,
                    &[Target::Unit(unit)],
                    view.now,
                )
                .is_none()
            };
            tasks.push((
                TaskKey::RescueOldData(unit.clone()),
                String::new(),
                (has_returned && may_rescue()).then(|| task(Duty::RescueOldData)),
            ));
            let expired = record
                .and_then(|record| record.freeze.clone())
                .filter(|freeze| {
                    self.timers.has_lasted(
                        format!("the freeze {} is at {}", freeze.holder, freeze.counter),
                        snapshot::FREEZE_TIMEOUT,
                    )
                });
            let expired = expired.or_else(|| record?.late_freeze(view).cloned());
            tasks.push((
                TaskKey::Thaw(unit.clone()),
                String::new(),
                expired.map(|freeze| task(Duty::Thaw(freeze))),
            ));
            // The agent cancels a running copy round as soon as a pass has no order for it.
            let moving = view.fleet.moves.get(unit);
            let may_run = duty::check_in_place(view, unit).is_ok()
                || moving.is_some_and(|(_, moving)| moving.lets_round_finish(view.now));
            if view.fleet.standby(unit).is_some() && may_run {
                let is_due = copy_begins
                    .get(unit)
                    .filter(|_| !self.awaits_standby(view, unit))
                    .is_some_and(|at| self.timers.has_elapsed(at.since(view.now)));
                // Change the version to cancel a copy round whose target member has failed. Incus would let it hang for
                // minutes.
                let state = record
                    .and_then(|record| record.standby.as_ref())
                    .filter(|state| state.is_refreshing);
                let version = state
                    .is_some_and(|state| view::is_offline(view, &state.copy.to))
                    .to_string();
                tasks.push((
                    TaskKey::Copy(unit.clone()),
                    version,
                    is_due.then(|| task(Duty::Copy)),
                ));
            }
            // Poll, because the end of an apply sends no event, and the first copy should not wait for the next resync.
            if view
                .fleet
                .protection(unit)
                .is_some_and(|one| one.standby.is_some() || one.backup.is_some())
                && duty::is_being_applied(view, unit)
            {
                self.timers.wake_in(super::RETRY_INTERVAL);
            }
            if let Some(backup) = view.fleet.backup(unit) {
                let due = duty::next_backup(view, unit)
                    .filter(|at| self.timers.has_elapsed(at.since(view.now)));
                backups
                    .entry(&backup.repository)
                    .or_default()
                    .extend(due.map(|at| (at, unit.clone())));
            }
        }
        for (repository, due) in backups {
            let task = due.into_iter().min().map(|(_, unit)| Task::Protect {
                unit,
                duty: Duty::Backup,
            });
            tasks.push((TaskKey::Backup(repository.clone()), String::new(), task));
        }
        // The copies on a member are lost when it leaves the cluster, so any change in the members triggers the check
        // at once.
        let members = Vec::from_iter(
            view.members
                .iter()
                .map(|member| (&member.name, member.status)),
        );
        let has_copies = view
            .fleet
            .data
            .values()
            .any(|(_, record)| record.standby.is_some());
        tasks.push((
            TaskKey::CheckCopies,
            format!("{members:?}"),
            has_copies.then_some(Task::CheckCopies),
        ));
        // No record lists the retired volumes, so the collector runs periodically. A new acting agent waits one
        // interval, because it has more urgent work.
        let may_collect = view.outages.is_empty()
            && (self.timers).has_lasted("the collector waits".to_owned(), collector::INTERVAL);
        tasks.push((
            TaskKey::Collect,
            String::new(),
            may_collect.then_some(Task::Collect),
        ));
        tasks
    }

    /// Whether the next copy round would replace a standby member that may still be booting.
    fn awaits_standby(&self, view: &FleetView<'_>, unit: &Unit) -> bool {
        standby::absence(view, unit).is_some_and(|absence| {
            let member = &absence.member;
            absence.is_replaceable(view.now)
                && (self.booting.contains(member) || self.rebooting.contains(member))
        })
    }

    /// Returns the next restore test, and the next deletion of a *scratch*. A scratch is the temporary volumes, instances
    /// and bridge that a restore test or a command such as `homelabctl cp` has created.
    pub(super) fn scratch_tasks(&mut self, view: &FleetView<'_>) -> [KeyedTask; 2] {
        let (mut test, mut sweep) = (None, None);
        // A scratch may have a bridge, and Incus neither creates nor deletes one while a member is offline.
        if view.outages.is_empty() {
            let units = view
                .fleet
                .protected_units()
                .into_iter()
                .filter(|unit| duty::is_own(view, unit));
            let next = units
                .filter_map(|unit| Some((restore_test::next(view, &unit)?, unit)))
                .min();
            test = next
                .filter(|(at, _)| self.timers.has_elapsed(at.since(view.now)))
                .map(|(_, unit)| (unit, Duty::RestoreTest));
            for (id, scratch) in view
                .fleet
                .scratch
                .iter()
                .filter(|(_, one)| one.project == view.project)
            {
                let duty = Some((scratch.unit.clone(), Duty::Sweep(id.clone())));
                match &scratch.run {
                    // Use the restore test's task key, so that this cleanup can't start while this agent runs a test.
                    None => test = duty,
                    // The restore of an interrupted `homelabctl cp --replace` still needs the uploaded files.
                    Some(_)
                        if view
                            .fleet
                            .moves
                            .get(&scratch.unit)
                            .is_some_and(|(_, moving)| {
                                moving
                                    .restore
                                    .as_ref()
                                    .is_some_and(|restore| restore.point.is_left_behind())
                            }) => {}
                    Some(run) if self.has_ended(view, id, Some(run)) => sweep = duty,
                    Some(_) => {}
                }
            }
        }
        [(TaskKey::RestoreTest, test), (TaskKey::Sweep, sweep)].map(|(key, due)| {
            (
                key,
                String::new(),
                due.map(|(unit, duty)| Task::Protect { unit, duty }),
            )
        })
    }
}

/// Returns when the next copy of each unit begins.
fn copy_begins<'a>(view: &FleetView<'_>, units: &'a BTreeSet<Unit>) -> BTreeMap<&'a Unit, Moment> {
    let copy = |unit| {
        // Don't stagger failed copies: they keep their retry delay.
        let record = view.fleet.data_of(unit);
        let has_failed = record.is_some_and(|record| record.failures.contains_key(&Activity::Copy));
        let every = view.fleet.standby(unit)?.every();
        Some((unit, duty::next_copy(view, unit)?, every, has_failed))
    };
    let (failed, others): (Vec<_>, Vec<_>) = units.iter().filter_map(copy).partition(|one| one.3);
    let begins = stagger::begins(&Vec::from_iter(others.iter().map(|one| (one.1, one.2))));
    let others = others.iter().map(|one| one.0).zip(begins);
    others
        .chain(failed.iter().map(|one| (one.0, one.1)))
        .collect()
}
