//! Records which workloads with a backup have their Incus autostart turned off.
//!
//! Incus lists the instances of an offline member without their config. So only a record from before the outage can
//! prove that the old workload stays off, and that a restore on another member won't create a second writer.

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::{AppRecord, Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_workloads::render::autostart::keys;

use crate::duty;

/// The content of `DataRecord::autostart_off`.
type Uuids = BTreeMap<String, String>;

/// Returns the units whose record is outdated, each with its new content.
pub fn updates(view: &FleetView<'_>) -> Vec<(Unit, Uuids)> {
    let (fleet, none) = (view.fleet, Uuids::new());
    // Add entries only once the agent's rollout is done. During an upgrade, an older agent may take over again and turn
    // the autostart back on without updating the record.
    let agent = fleet.agent().map(|(_, agent)| agent.progress());
    let update = |unit: Unit| {
        let before = fleet
            .data_of(&unit)
            .map_or(&none, |data| &data.autostart_off);
        let may_add = fleet.backup(&unit).is_some() && agent == Some(Progress::Done);
        if !may_add && before.is_empty()
            || !duty::is_own(view, &unit)
            || fleet.unreadable_of(&unit).is_some()
        {
            return None;
        }
        let apps = unit.apps(fleet);
        let apps = apps
            .iter()
            .filter_map(|app| fleet.apps.get(app).zip(view.apps.get(app.as_str())));
        let after: Uuids = apps
            .flat_map(|(record, seen)| of_app(record, seen, before, may_add))
            .collect();
        (after != *before).then_some((unit, after))
    };
    let units = fleet.protected_units().into_iter();
    units.filter_map(update).collect()
}

/// Returns the entries of one app. An unreachable workload keeps its entry, because nothing can change its config.
fn of_app(record: &AppRecord, observation: &Observation, before: &Uuids, may_add: bool) -> Uuids {
    let entry = |name: &String| {
        let old = before.get(name);
        let uuid = match observation
            .workload(name)
            .filter(|one| one.status.is_reachable())
        {
            None => old,
            Some(_) => observation.uuids.get(name).filter(|uuid| {
                observation.started_by_agent.contains(name)
                    && !observation.always_autostart.contains(name)
                    && (may_add && record.forbids_autostart || old == Some(*uuid))
            }),
        };
        Some((name.clone(), uuid?.clone()))
    };
    let workloads = record
        .rollout_record
        .slots
        .values()
        .flat_map(|slot| &slot.workloads);
    workloads.filter_map(|one| entry(&one.name)).collect()
}

/// Whether all workloads of `unit` stay off when the member `home` returns. `apps` are the unit's apps.
pub fn stays_off<'a>(
    fleet: &Fleet,
    unit: &Unit,
    home: &str,
    apps: impl IntoIterator<Item = (&'a String, &'a Observation)>,
) -> bool {
    // This requires an agent, because only the agent turns the old data into rescue volumes.
    let Some(data) = fleet.data_of(unit).filter(|_| fleet.agent().is_some()) else {
        return false;
    };
    let mut apps = apps.into_iter();
    apps.all(|(app, seen)| {
        let record = fleet.apps.get(app);
        record.is_some_and(|record| app_stays_off(record, seen, &data.autostart_off, home))
    })
}

fn app_stays_off(
    record: &AppRecord,
    observation: &Observation,
    recorded: &Uuids,
    home: &str,
) -> bool {
    let is_recorded = |one: &Workload| {
        let stored = record
            .rollout_record
            .workload_record(&one.place, one.generation);
        // Compare UUIDs, because an app that was destroyed and created again reuses its workload names.
        recorded.get(&one.name).is_some_and(|uuid| {
            let stored = stored.and_then(|stored| stored.uuid.as_ref());
            stored.map_or(record.rollout_record.serves(one), |stored| stored == uuid)
        })
    };
    // Check the last good spec too, because an apply during the outage changes only the current spec.
    let is_declared_off = [record.spec(), record.last_good()]
        .iter()
        .all(|spec| spec.is_some_and(|spec| keys(spec).is_empty()));
    let mut workloads = observation.workloads.iter().filter(|one| {
        one.member.as_deref() == Some(home) && !record.rollout_record.is_pending_delete(one)
    });
    // Without a rollout record, the workloads on an offline member are unknown.
    is_declared_off || !record.rollout_record.slots.is_empty() && workloads.all(is_recorded)
}

#[cfg(test)]
mod tests {
    use domain_fleet::observation::Status;
    use domain_spec::app::place::Place;
    use serde_json::json;

    use super::*;

    /// Returns an app whose workload `db-g0` on m1 has the UUID `new`. The `words` change its state.
    fn app(words: &str) -> (AppRecord, Observation) {
        let has = |word| words.split(' ').any(|one| one == word);
        let uuid = (!has("no-uuid")).then_some("new");
        let stored = json!({ "name": "db-g0", "member": "m1", "generation": 0, "uuid": uuid });
        let serving = (!has("candidate")).then_some(0);
        let slot = json!({ "generation": 0, "serving": serving, "workloads": [stored] });
        let mut record = AppRecord {
            forbids_autostart: !has("giving-back"),
            ..AppRecord::default()
        };
        let slot = (Place::FIRST, serde_json::from_value(slot).expect("a slot"));
        record
            .rollout_record
            .slots
            .extend((!has("no-record")).then_some(slot));
        let mut workload = Workload::running("db-g0", Place::FIRST, Some("m1"));
        if has("lost") {
            workload.status = Status::Lost;
        }
        let name = |is_listed: bool| is_listed.then(|| "db-g0".to_owned());
        let observation = Observation {
            workloads: Vec::from_iter((!has("unlisted")).then_some(workload)),
            uuids: uuids(Some("new")),
            started_by_agent: name(has("off")).into_iter().collect(),
            always_autostart: name(has("forced")).into_iter().collect(),
            ..Observation::default()
        };
        (record, observation)
    }

    fn uuids(uuid: Option<&str>) -> Uuids {
        Uuids::from_iter(uuid.map(|uuid| ("db-g0".to_owned(), uuid.to_owned())))
    }

    #[test]
    fn a_workload_is_on_record_only_if_its_autostart_was_seen_off() {
        for (words, before, may_add, after) in [
            ("off", None, true, Some("new")),
            ("off", Some("old"), true, Some("new")),
            ("off", None, false, None),
            ("off", Some("new"), false, Some("new")),
            ("off giving-back", None, true, None),
            ("off forced", Some("new"), true, None),
            ("", Some("new"), true, None),
            ("lost", None, true, None),
            ("lost", Some("new"), true, Some("new")),
            ("unlisted", Some("new"), true, Some("new")),
            ("unlisted no-record", Some("new"), true, None),
        ] {
            let (record, seen) = app(words);
            let found = of_app(&record, &seen, &uuids(before), may_add);
            assert_eq!(found, uuids(after), "{words} {before:?} {may_add}");
        }
    }

    #[test]
    fn only_the_record_of_the_same_instance_shows_that_it_stays_off() {
        for (words, recorded, expected) in [
            ("lost", Some("new"), true),
            ("lost", None, false),
            ("lost", Some("old"), false),
            ("lost no-uuid", Some("new"), true),
            ("lost no-uuid candidate", Some("old"), false),
            ("unlisted no-record", Some("new"), false),
        ] {
            let (record, seen) = app(words);
            let found = app_stays_off(&record, &seen, &uuids(recorded), "m1");
            assert_eq!(found, expected, "{words} {recorded:?}");
        }
    }
}
