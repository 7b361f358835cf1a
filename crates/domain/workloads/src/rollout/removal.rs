//! Decides the steps that destroy an app: stop and delete its workloads, and leave all other instances alone. The
//! caller has already stored the app's tombstone, which keeps other processes from creating new workloads.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Observation, ObservedVolume};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;

use super::grace::grace_period;
use super::root_disk::DiskAction;
use crate::rollout::pass::recorded;
use crate::rollout::step::{DeleteReason, Step};
use crate::rollout::{Decision, Next, PROBE_INTERVAL};
use crate::service::routes;

/// Chooses the next steps: removes forwards, and then workloads. `may_come` means that
/// another process may be about to create a workload.
pub fn decide(
    spec: &AppSpec,
    observation: &Observation,
    rollout_record: &RolloutRecord,
    may_come: bool,
) -> Decision {
    let only = |next| Decision {
        rollout_record: rollout_record.clone(),
        steps: Vec::new(),
        next,
    };
    let workloads = observation.workloads.iter();
    let (live, unreachable): (Vec<_>, Vec<_>) =
        workloads.partition(|one| one.status.is_reachable());
    let mut record = recorded(rollout_record, observation);
    let routes = routes::removals(observation);
    let steps: Vec<Step> = if !routes.is_empty() {
        vec![Step::Forward { routes }]
    } else if let [only] = live[..]
        && spec.keeps_root_disk()
        && only.ever_started
        && !observation.kept.contains_key(&only.name)
        && !rollout_record.is_pending_delete(only)
    {
        // An interrupted apply has not marked the root disk as kept yet. Do that first, so that the disk survives.
        vec![DiskAction::claim(spec, only).of(only)]
    } else if !live.is_empty() {
        live.iter()
            .for_each(|workload| record.mark_pending_delete(workload));
        // Incus refuses to delete an instance while it unpacks the image.
        let ready = live.into_iter().filter(|one| !observation.is_creating(one));
        ready
            .map(|one| {
                Step::delete(
                    one,
                    DeleteReason::Destroyed,
                    grace_period(spec, observation, one),
                )
            })
            .collect()
    } else if !unreachable.is_empty() {
        return only(Next::OutOfReach(unreachable.into_iter().cloned().collect()));
    } else if may_come || !observation.pending.is_empty() {
        return only(Next::Wait(PROBE_INTERVAL));
    } else {
        return only(Next::Converged);
    };
    record.decided = steps.iter().map(ToString::to_string).collect();
    // If the steps repeat those of the last pass, Incus needs more time, so wait.
    let next = if steps.is_empty() || record.decided == rollout_record.decided {
        Next::Wait(PROBE_INTERVAL)
    } else {
        Next::Again
    };
    Decision {
        rollout_record: record,
        steps,
        next,
    }
}

/// Splits volumes into (originals, copies that a user made). A destroy retires only the originals. An original is in
/// its declared pool, which `pool_of` returns. If several volumes could be the same original, all count as copies.
pub fn split_off_copies(
    seen: Vec<ObservedVolume>,
    pool_of: impl Fn(&str) -> Option<String>,
) -> (Vec<ObservedVolume>, Vec<ObservedVolume>) {
    let mut counts: BTreeMap<(Place, String), usize> = BTreeMap::new();
    let is_in_pool =
        |one: &ObservedVolume| pool_of(&one.volume).is_none_or(|pool| pool == one.pool);
    for one in seen.iter().filter(|one| is_in_pool(one)) {
        let here = (one.place.clone(), one.volume.clone());
        *counts.entry(here).or_default() += 1;
    }
    seen.into_iter().partition(|one| {
        let here = (one.place.clone(), one.volume.clone());
        is_in_pool(one) && counts.get(&here) == Some(&1)
    })
}

/// Returns the instances on unreachable members that are named like workloads of `app` and that no other app's rollout
/// record lists. The rollout record of `app` is not consulted, because it may be incomplete.
pub fn unreachable_instances(
    app: &str,
    observation: &Observation,
    others: &[&RolloutRecord],
) -> Vec<String> {
    let is_others = |name: &str| {
        others
            .iter()
            .any(|rollout_record| rollout_record.by_name(name).is_some())
    };
    let unclear = observation.unclear.iter();
    unclear
        .filter(|name| may_be_workload(app, name) && !is_others(name))
        .cloned()
        .collect()
}

/// Removes the instances of other owners from `busy`, the instances with running operations. Otherwise a destroy of
/// `web` would wait for a shell in `web-api-g3`, which is named like its workloads but belongs to the app `web-api`.
pub fn pending(observation: &Observation, mut busy: BTreeSet<String>) -> BTreeSet<String> {
    busy.retain(|name| !observation.foreign.contains_key(name));
    busy
}

/// Whether a name has the form `APP-gN` or `APP-PLACE-gN`. The instance may still belong to another app.
pub fn may_be_workload(app: &str, name: &str) -> bool {
    let Some(rest) = name
        .strip_prefix(app)
        .and_then(|rest| rest.strip_prefix('-'))
    else {
        return false;
    };
    let last = rest.rsplit('-').next().unwrap_or(rest);
    let digits = last.strip_prefix('g').unwrap_or_default();
    !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use domain_fleet::store::rollout_record::{Slot, WorkloadRecord};

    use super::*;

    #[test]
    fn names_of_workloads_are_known_by_their_form() {
        for (name, expected) in [
            ("web-g0", true),
            ("web-3-g17", true),
            ("web-m1-g2", true),
            ("web-g", false),
            ("web-gx", false),
            ("web", false),
            ("web-1", false),
            ("webby-g0", false),
            ("other-g0", false),
        ] {
            assert_eq!(may_be_workload("web", name), expected, "{name}");
        }
    }

    /// A destroy keeps a volume's backup that has the same name in another pool or on another member. This also holds
    /// if an interrupted destroy has already deleted the original volume.
    #[test]
    fn copies_of_volumes_outlive_their_app() {
        let volume = |words: &str| {
            let words: Vec<&str> = words.split(' ').collect();
            ObservedVolume {
                name: format!("web-{}", words[0]),
                pool: words[1].to_owned(),
                member: words.get(2).map(|&member| member.to_owned()),
                place: Place::FIRST,
                volume: words[0].to_owned(),
                size: None,
                owner: None,
                is_new: false,
                is_detached: false,
                instance: None,
            }
        };
        let pool_of = |name: &str| (name == "data").then(|| "local".to_owned());
        for (seen, expected) in [
            (&["data local"][..], &["data local"][..]),
            (&["data local", "data backup"], &["data local"]),
            (&["data backup"], &[]),
            (&["data local m1", "data local m2"], &[]),
            // The volume `old` is no longer declared.
            (&["old local"], &["old local"]),
            (&["old local", "old backup"], &[]),
            (&["data local", "old backup"], &["data local", "old backup"]),
        ] {
            let seen: Vec<ObservedVolume> = seen.iter().map(|words| volume(words)).collect();
            let expected: Vec<ObservedVolume> =
                expected.iter().map(|words| volume(words)).collect();
            let (gone, left) = split_off_copies(seen.clone(), pool_of);
            assert_eq!(gone, expected);
            assert_eq!(gone.len() + left.len(), seen.len());
        }
    }

    /// Destroying `web` waits while Incus creates `web-g1`, but not for a shell in a workload of the app `web-api`.
    #[test]
    fn a_destroy_ignores_operations_of_other_apps() {
        let mut observation = Observation::default();
        let theirs = ("web-api-g3".to_owned(), Some("web-api".to_owned()));
        observation.foreign.extend([theirs]);
        let busy = ["web-api-g3", "web-g1"].map(str::to_owned).into();
        let ours = ["web-g1".to_owned()].into();
        assert_eq!(pending(&observation, busy), ours);
    }

    /// A destroy must not finish while an unreachable instance may belong to the app. The destroy ignores instances
    /// that another app's rollout record lists.
    #[test]
    fn instances_on_unreachable_members_may_belong_to_the_app() {
        let names = ["web-g0", "web-0-g1", "pet", "db-g0"];
        let observation = Observation {
            unclear: names.map(str::to_owned).into(),
            ..Observation::default()
        };
        assert_eq!(
            unreachable_instances("web", &observation, &[]),
            ["web-0-g1", "web-g0"]
        );
        let made = WorkloadRecord {
            name: "web-0-g1".to_owned(),
            member: None,
            generation: 1,
            trial: None,
            pending_delete: false,
            uuid: None,
            root_pool: None,
            stop: None,
            unknown: Default::default(),
        };
        let slot = Slot {
            workloads: vec![made],
            ..Slot::default()
        };
        let mut theirs = RolloutRecord::default();
        theirs.slots.insert(Place::FIRST, slot);
        assert_eq!(
            unreachable_instances("web", &observation, &[&theirs]),
            ["web-g0"]
        );
    }
}
