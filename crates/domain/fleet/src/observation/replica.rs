//! Chooses the workload of each replica for `homelabctl logs` and `exec`.

use std::collections::BTreeMap;

use crate::observation::{Observation, Status, Workload};
use crate::store::{AppRecord, Progress};

/// Returns one workload per replica: the serving one, or else the newest running one, or else the newest.
pub fn current<'a>(observation: &'a Observation, record: &AppRecord) -> Vec<&'a Workload> {
    let mut workloads: Vec<&Workload> = observation.workloads.iter().collect();
    workloads.sort_by_key(|workload| {
        let runs = workload.status == Status::Running;
        let serves = runs && !is_being_checked(workload, record);
        (
            workload.status.is_reachable(),
            runs,
            serves,
            workload.generation,
        )
    });
    let mut best = BTreeMap::new();
    for workload in workloads {
        best.insert(&workload.place, workload);
    }
    best.into_values().collect()
}

/// Whether a rollout still checks the health of a workload that runs or is about to start.
///
/// `homelabctl logs` waits while this is true. Reading a running container's console log empties that log, and the
/// rollout needs the log for its error message if the health check fails.
pub fn is_being_checked(workload: &Workload, record: &AppRecord) -> bool {
    // A list that Incus builds during a start can show the new start time with the old status.
    let is_rolling_out = matches!(
        record.progress(),
        Progress::WithApply(_) | Progress::WithAgent
    );
    let has_ended = workload.status == Status::Stopped && workload.ever_started && !is_rolling_out;
    let is_unproven =
        workload.healthy_since.is_none() || record.rollout_record.is_on_trial(workload);
    let has_failed = matches!(record.progress(), Progress::Failed(_));
    is_unproven && !has_ended && !has_failed
}

#[cfg(test)]
mod tests {
    use domain_spec::app::place::Place;
    use domain_spec::value::moment::Moment;

    use super::*;

    fn workload(ordinal: u32, generation: u64, status: Status, is_healthy: bool) -> Workload {
        let name = format!("web-{ordinal}-g{generation}");
        Workload {
            generation,
            status,
            healthy_since: is_healthy.then_some(Moment(1)),
            ..Workload::running(&name, Place::Ordinal(ordinal), None)
        }
    }

    #[test]
    fn prefers_the_serving_workload() {
        use Status::{Lost, Running, Stopped};
        for (old, new, is_new_healthy, expected) in [
            (Running, Running, false, "web-0-g0"),
            (Running, Running, true, "web-0-g1"),
            (Running, Stopped, true, "web-0-g0"),
            (Stopped, Running, false, "web-0-g1"),
            (Stopped, Stopped, false, "web-0-g1"),
            (Stopped, Lost, true, "web-0-g0"),
        ] {
            let observation = Observation {
                workloads: vec![
                    workload(0, 0, old, true),
                    workload(0, 1, new, is_new_healthy),
                    workload(1, 0, Running, true),
                ],
                ..Observation::default()
            };
            let chosen = current(&observation, &AppRecord::default());
            let names: Vec<&str> = chosen.iter().map(|one| one.name.as_str()).collect();
            assert_eq!(names, [expected, "web-1-g0"], "{old:?}, then {new:?}");
        }
    }

    #[test]
    fn a_workload_is_being_checked_until_it_serves_or_stops() {
        let mut record = AppRecord::default();
        let mut new = workload(0, 1, Status::Stopped, false);
        new.ever_started = false;
        assert!(is_being_checked(&new, &record), "it is about to start");
        new.ever_started = true;
        assert!(!is_being_checked(&new, &record), "it has stopped");

        let new = workload(0, 1, Status::Running, true);
        record.rollout_record.begin_trial(&new, Moment(0));
        assert!(is_being_checked(&new, &record), "one check has passed");
        let slot = record
            .rollout_record
            .slots
            .get_mut(&new.place)
            .expect("its slot");
        slot.serving = Some(1);
        assert!(!is_being_checked(&new, &record), "it serves");
    }

    #[test]
    fn a_candidate_that_is_listed_as_stopped_during_its_start_keeps_its_output() {
        let entry = crate::store::entry::Entry {
            revision: 1,
            spec: None,
            unread: None,
            owner: String::new(),
            created: None,
            applied: None,
            executor: crate::store::entry::Executor::Provider,
            project: None,
            deleted: None,
            resume_info: Some(Box::default()),
        };
        let in_rollout = AppRecord {
            entry: Some(entry),
            ..AppRecord::default()
        };
        assert!(is_being_checked(
            &workload(0, 1, Status::Stopped, false),
            &in_rollout
        ));
        assert!(!is_being_checked(
            &workload(0, 0, Status::Stopped, true),
            &in_rollout
        ));
    }
}
