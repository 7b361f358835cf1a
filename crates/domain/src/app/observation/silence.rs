//! Evacuated members that don't answer. Incus never lists them as Offline.
//!
//! Before: `sort.rs` has made an [`Observation`] of one look. After: of several looks, what none of them tells. Incus calls a
//! member Evacuated whether it is there or not, so one that was evacuated and then switched off would be waited for without
//! end. Only that its instances are listed without their keys shows it, look after look.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use super::{MemberStatus, Observation, Status};
use crate::value::moment::Moment;

/// An evacuated member that is silent for so long is as good as Offline. Incus's own time for that is 20 s; members are
/// evacuated to be started again, and a short boot is to cost nothing.
pub const SILENT_FOR: Duration = Duration::from_secs(60);

/// Since when evacuated members have been silent without a break, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SilentMembers {
    since: BTreeMap<String, Moment>,
}

impl SilentMembers {
    /// Marks members as Offline after [`SILENT_FOR`] without an answer, and their workloads as lost. An answer restarts the
    /// time.
    pub fn mark_lost(&mut self, observation: &mut Observation, now: Moment) {
        let is_unknown = |status: Status| status == Status::Unknown;
        let workloads = observation.workloads.iter();
        let unknown: BTreeSet<&String> = workloads
            .filter(|workload| is_unknown(workload.status))
            .filter_map(|workload| workload.member.as_ref())
            .collect();
        let members = observation.members.iter_mut();
        let silent: Vec<_> = members
            .filter(|member| member.status == MemberStatus::Evacuated)
            .filter(|member| unknown.contains(&member.name))
            .collect();
        let names: BTreeSet<String> = silent.iter().map(|member| member.name.clone()).collect();
        self.since.retain(|name, _| names.contains(name));
        let mut gone = BTreeSet::new();
        for member in silent {
            let since = *self.since.entry(member.name.clone()).or_insert(now);
            if now.since(since) >= SILENT_FOR {
                member.status = MemberStatus::Offline;
                gone.insert(member.name.clone());
            }
        }
        for workload in &mut observation.workloads {
            let is_gone = workload
                .member
                .as_ref()
                .is_some_and(|one| gone.contains(one));
            if is_gone && is_unknown(workload.status) {
                workload.status = Status::Lost;
            }
        }
    }
}
