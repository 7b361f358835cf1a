//! The invariants of volumes and stacks.

use std::collections::BTreeSet;

use domain_spec::app::key;
use serde_json::Value;

use super::{Judge, Judged, check};
use crate::act::WorkloadChange;
use crate::seen::{Instance, Volume};

/// Whether a request is addressed to this member.
fn targets(line: &str, member: &str) -> bool {
    line.contains(&format!("target={member}"))
}

impl Judge {
    /// No two running workloads have the same volume of the app attached.
    pub(super) fn a_volume_has_one_running_user(&self) -> Judged {
        let mut used = BTreeSet::new();
        let shared = self
            .running()
            .filter_map(Instance::volume)
            .find(|name| !used.insert(*name));
        check(shared.is_none(), "a_volume_has_one_running_user", || {
            format!("{shared:?}")
        })
    }

    /// Only a destroy with `delete_volumes` may retire volumes, and only those of the app `web`. Only a retired volume
    /// may be deleted.
    pub(super) fn a_volume_is_deleted_only_on_request(
        &self,
        who: char,
        line: &str,
        body: &Value,
    ) -> Judged {
        let is_retirement =
            (body["name"].as_str()).is_some_and(|name| name.starts_with("homelab.retired."));
        let holds = if is_retirement {
            self.may_delete_volumes.contains(&who) && line.contains("/custom/web-")
        } else {
            !line.starts_with("DELETE") || line.contains("/custom/homelab.retired.")
        };
        check(holds, "a_volume_is_deleted_only_on_request", || {
            format!("{who} sends {line}")
        })
    }

    /// If a replica already has a volume, no request creates a second one for it, on any member or under any name.
    pub(super) fn a_replica_gets_no_second_volume(&self, line: &str, body: &Value) -> Judged {
        let is_orphaned = |old: &&Volume| {
            let is_same = |key: &str| {
                old.config
                    .get(key)
                    .is_some_and(|value| body["config"][key] == *value)
            };
            let is_retry = body["name"] == old.name && targets(line, &old.location);
            line.starts_with("POST") && is_same(key::APP) && is_same(key::MEMBER) && !is_retry
        };
        let old = self.volumes.iter().find(is_orphaned);
        check(old.is_none(), "a_replica_gets_no_second_volume", || {
            format!("{line} beside {old:?}")
        })
    }

    /// A workload of a stack is created on the member that has the stack's volume.
    pub(super) fn a_stack_stays_on_one_member(&self, act: &WorkloadChange, line: &str) -> Judged {
        let shared = self
            .volumes
            .iter()
            .find(|one| one.name.starts_with("stack."));
        let holds = act.verb != "create" || shared.is_none_or(|one| targets(line, &one.location));
        check(holds, "a_stack_stays_on_one_member", || line.to_owned())
    }

    /// After a successful apply, each workload has its volume attached, on its own member. The volume may be larger
    /// than declared, because a rollout never shrinks the volume of a workload that it keeps.
    pub(crate) fn volumes_are_as_declared(&self, bytes: u64) -> Judged {
        let is_enough = |size: &String| size.parse().is_ok_and(|size: u64| size >= bytes);
        let has_volume = |one: &Instance| {
            self.volumes.iter().any(|volume| {
                one.volume() == Some(&volume.name)
                    && one.location == volume.location
                    && volume.config.get("size").is_some_and(is_enough)
            })
        };
        let wrong = self
            .running()
            .find(|one| !has_volume(one))
            .map(|one| &one.name);
        check(wrong.is_none(), "volumes_are_as_declared", || {
            format!("{wrong:?} needs {bytes} bytes: {:?}", self.volumes)
        })
    }
}
