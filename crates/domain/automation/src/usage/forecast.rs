//! Warns before space or memory runs out. These findings are notes, so they change no exit code and block no reboot.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_protection::recovery::{Fate, Outlook};
use domain_spec::value::moment::Moment;

use super::{Fill, Usage, size};

/// Snapshots and restores need room, and ZFS gets slow in a fuller pool.
pub const MAX_USED_PERCENT: u64 = 85;
/// How long an out-of-memory kill is reported. Further kills within this time cause no new message.
const KILL_MEMORY: Duration = Duration::from_secs(24 * 60 * 60);

pub(super) const FREE_SPACE: &str = "Delete the rescue volumes and unused volumes that `homelabctl status` lists, move an app to another member, or enlarge the pool.";

pub fn notes(usage: &Usage) -> Vec<Finding> {
    let pools = usage.members.iter().flat_map(|(member, one)| {
        one.pool_bytes
            .iter()
            .filter_map(move |(pool, fill)| full_pool(pool, member, *fill))
    });
    let volumes = usage.volumes.iter().filter_map(|one| {
        let fill = Fill {
            used: one.used_bytes,
            total: one.size_bytes?,
        };
        nearly_full(
            format!("volume {}", one.name),
            fill,
            "Raise its `size` and run `tofu apply`, or delete files in it.",
        )
    });
    let kills = usage
        .workloads
        .values()
        .filter(|one| one.oom_kills > 0)
        .map(|one| out_of_memory("A process of app", &one.app));
    let mut notes = Vec::from_iter(pools.chain(volumes).chain(kills));
    notes.dedup();
    notes
}

pub(crate) fn full_pool(pool: &str, member: &str, fill: Fill) -> Option<Finding> {
    nearly_full(format!("pool {pool} on {member}"), fill, FREE_SPACE)
}

fn nearly_full(what: String, fill: Fill, help: &str) -> Option<Finding> {
    (fill.percent() >= MAX_USED_PERCENT).then(|| {
        Finding::new(format!("The {what} is {} % full", fill.percent()), help)
            .about(Object::Resource(what))
    })
}

/// Returns a note if the app was recently killed for lack of memory.
pub(crate) fn killed(app: &str, rollout_record: &RolloutRecord, now: Moment) -> Option<Finding> {
    let crash = rollout_record.crashes.last.as_ref()?;
    let is_current =
        now.since(crash.at) < KILL_MEMORY && rollout_record.by_name(&crash.workload).is_some();
    (crash.exit?.is_out_of_memory && is_current).then(|| out_of_memory("App", app).since(crash.at))
}

fn out_of_memory(subject: &str, app: &str) -> Finding {
    let help = "Raise `limits.memory` in its `workload.config`. If it has no limit, its member is full: `homelabctl ps` shows the largest apps.";
    Finding::new(
        format!("{subject} {app} was killed for lack of memory"),
        help,
    )
    .about(Object::Resource(format!("memory by app {app}")))
}

/// Returns a sentence for each member that lacks the memory for the workloads that it would take over.
pub fn memory_shortages(usage: &Usage, outlook: &Outlook) -> Vec<String> {
    let mut needs = BTreeMap::<&str, u64>::new();
    for (_, workload, fate) in &outlook.workloads {
        if let Fate::Restarts(to) | Fate::RestartsWhenFenced(to) | Fate::FailsOver { to, .. } = fate
        {
            *needs.entry(to).or_default() += usage
                .workloads
                .get(workload)
                .and_then(|one| one.memory_bytes)
                .unwrap_or(0);
        }
    }
    needs.into_iter().filter_map(|(member, needed)| {
        let memory = usage.members.get(member)?.memory_bytes;
        let free = memory.total.saturating_sub(memory.used);
        (memory.total > 0 && needed > free).then(|| format!("Member {member} lacks the memory: the workloads that it takes over use {}, and it has {} free.", size(needed), size(free)))
    }).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn usage(used: u64, oom_kills: u64) -> Usage {
        let (fill, workload) = (
            json!({ "used": used, "total": 100 }),
            json!({ "app": "web", "member": "m1", "memory_bytes": 8, "oom_kills": oom_kills }),
        );
        let member = json!({ "cpu_millicores": fill, "memory_bytes": fill, "pool_bytes": { "local": fill } });
        let volumes = json!([{ "name": "db-data", "used_bytes": used, "size_bytes": 100 }, { "name": "unlimited", "used_bytes": 900 }]);
        serde_json::from_value(json!({ "members": { "m2": member }, "workloads": { "a": workload, "b": workload }, "volumes": volumes })).expect("a usage")
    }

    #[test]
    fn a_note_comes_before_a_pool_or_a_volume_is_full_and_after_a_kill() {
        assert_eq!(notes(&usage(84, 0)), []);
        assert_eq!(
            Vec::from_iter(notes(&usage(85, 2)).into_iter().map(|note| note.summary)),
            [
                "The pool local on m2 is 85 % full",
                "The volume db-data is 85 % full",
                "A process of app web was killed for lack of memory"
            ]
        );
    }

    #[test]
    fn a_member_needs_the_memory_of_all_that_it_takes_over() {
        let workloads = ["a", "b"].map(|name| {
            (
                "web".to_owned(),
                name.to_owned(),
                Fate::Restarts("m2".to_owned()),
            )
        });
        let outlook = Outlook {
            keeps_quorum: true,
            workloads: workloads.into(),
        };
        assert_eq!(
            [84, 85].map(|used| memory_shortages(&usage(used, 0), &outlook).len()),
            [0, 1]
        );
    }
}
